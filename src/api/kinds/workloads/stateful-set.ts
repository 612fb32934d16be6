/** StatefulSet: pods with stable names and volumes. */

import type { StatefulSet } from '../../../machinery/kinds/kind-types.ts';
import type { LabelSelector } from '../../../machinery/kinds/types.ts';
import { setPodSpecDefaults } from '../../../machinery/pods/pod-defaults.ts';
import type { KindDefinition } from '../../../machinery/resources/kind.ts';
import { isDns1123Label, isDns1123Subdomain } from '../../../machinery/values/names.ts';
import { sameJson } from '../../../machinery/values/same-json.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { numberIn } from '../../../machinery/workloads/amounts.ts';
import { type ClaimSpec, setClaimSpecDefaults, validateClaimSpec } from '../../objects/claim-spec.ts';
import { ageColumn, column, nameColumn, templateColumns } from '../../objects/columns.ts';
import { checkNotNegative, checkOneOf, invalidValue, invalidWhen, notPermitted, required } from '../../objects/field-errors.ts';
import { fromFirstWorkload, oldVersion } from '../old-versions.ts';
import { validatePodTemplate } from '../pods/pod-spec-validation.ts';
import { storageWarnings, workloadWarnings } from '../pods/pod-warnings.ts';
import { validateCountOrPercent, validateNotMoreThanAll } from './count-or-percent.ts';
import { notMoreThan, validateCollisions, validateWorkloadSelector } from './replica-set.ts';
import { replicasScale } from './scale.ts';

type Spec = NonNullable<StatefulSet['spec']>;

const changeable = [
  'replicas',
  'ordinals',
  'template',
  'updateStrategy',
  'revisionHistoryLimit',
  'persistentVolumeClaimRetentionPolicy',
  'minReadySeconds',
] as const;
const retentionPolicies = ['Retain', 'Delete'];

export const statefulSetKind: KindDefinition<StatefulSet> = {
  group: 'apps',
  kind: 'StatefulSet',
  plural: 'statefulsets',
  shortNames: ['sts'],
  categories: ['all'],
  namespaced: true,
  // The host names of a StatefulSet's pods contain its name. Existing StatefulSets with other names have no pods and must be deletable.
  nameCheck: (name, _, previous) => (previous ? isDns1123Subdomain(name) : isDns1123Label(name)),
  versions: [
    { name: 'v1', schema: 'apps.v1.StatefulSet' },
    oldVersion('apps/v1beta2 StatefulSet', ['1.9', '1.16']),
    oldVersion('apps/v1beta1 StatefulSet', ['1.8', '1.16'], {
      toStorage: (object) => fromFirstWorkload(object, { defaults: { updateStrategy: { type: 'OnDelete' } } }),
    }),
  ],
  hasStatus: true,
  initialStatus: { replicas: 0, availableReplicas: 0 },
  scale: replicasScale,

  setDefaults({ spec, status }) {
    if (status) status.replicas ??= 0;
    if (!spec) return;
    spec.replicas ??= 1;
    spec.revisionHistoryLimit ??= 10;
    spec.podManagementPolicy ||= 'OrderedReady';
    spec.updateStrategy ??= {};
    if (!spec.updateStrategy.type) spec.updateStrategy = { rollingUpdate: {}, ...spec.updateStrategy, type: 'RollingUpdate' };
    const { type, rollingUpdate } = spec.updateStrategy;
    if (type === 'RollingUpdate' && rollingUpdate) {
      rollingUpdate.partition ??= 0;
      rollingUpdate.maxUnavailable ??= 1;
    }
    spec.persistentVolumeClaimRetentionPolicy ??= {};
    spec.persistentVolumeClaimRetentionPolicy.whenDeleted ||= 'Retain';
    spec.persistentVolumeClaimRetentionPolicy.whenScaled ||= 'Retain';
    if (spec.template?.spec) setPodSpecDefaults(spec.template.spec);
    for (const claim of spec.volumeClaimTemplates ?? []) {
      claim.apiVersion = 'v1';
      claim.kind = 'PersistentVolumeClaim';
      if (claim.spec) setClaimSpecDefaults(claim.spec as ClaimSpec);
      claim.status ??= {};
      claim.status.phase ||= 'Pending';
    }
  },

  validate: ({ spec }) => (spec ? validateSpec(spec) : [required('spec.selector'), required('spec.template')]),

  validateCreate: ({ spec }) => (spec?.serviceName ? invalidWhen('spec.serviceName', spec.serviceName, isDns1123Label) : []),

  validateUpdate(next, previous) {
    const kept = { ...next.spec } as Record<string, unknown>;
    for (const field of changeable) kept[field] = previous.spec?.[field];
    if (sameJson(kept, previous.spec)) return [];
    const names = changeable.map((field) => `'${field}'`);
    const list = `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`;
    return [notPermitted('spec', `updates to statefulset spec for fields other than ${list} are forbidden`)];
  },

  validateStatusUpdate({ status }, previous) {
    const counts = [
      ...(['replicas', 'readyReplicas', 'currentReplicas', 'updatedReplicas', 'availableReplicas'] as const),
      ...(['observedGeneration', 'collisionCount'] as const),
    ];
    return [
      ...counts.flatMap((name) => checkNotNegative(`status.${name}`, status?.[name])),
      ...notMoreThan(status, ['readyReplicas', 'currentReplicas', 'updatedReplicas', 'availableReplicas'], 'replicas'),
      ...notMoreThan(status, ['availableReplicas'], 'readyReplicas'),
      ...validateCollisions(status, previous.status),
    ];
  },

  warnings: (next, previous) => [
    ...workloadWarnings(next, previous, next.spec?.template),
    // The two paths are Kubernetes'.
    ...(next.spec?.volumeClaimTemplates ?? []).flatMap(({ spec }, index) =>
      storageWarnings(spec, `spec.volumeClaimTemplates[${index}]${previous ? '.Spec' : ''}`),
    ),
    ...((next.spec?.revisionHistoryLimit ?? 0) < 0
      ? ['spec.revisionHistoryLimit: a negative value retains all historical revisions; a value >= 0 is recommended']
      : []),
  ],

  columns: [
    nameColumn,
    column('Ready', ({ spec, status }) => `${status?.readyReplicas ?? 0}/${spec?.replicas ?? 0}`, 'Ready and desired replicas.'),
    ageColumn,
    ...templateColumns,
  ],
};

function validateSpec(spec: Spec): FieldError[] {
  const selector = spec.selector as LabelSelector | undefined;
  const policy = spec.podManagementPolicy ?? '';
  const errors: FieldError[] = [];
  if (policy !== 'OrderedReady' && policy !== 'Parallel') {
    errors.push(invalidValue('spec.podManagementPolicy', policy, "must be 'OrderedReady' or 'Parallel'"));
  }
  const retention = 'spec.persistentVolumeClaimRetentionPolicy';
  return [
    ...errors,
    ...validateStrategy(spec),
    ...checkOneOf(`${retention}.whenDeleted`, spec.persistentVolumeClaimRetentionPolicy?.whenDeleted, retentionPolicies),
    ...checkOneOf(`${retention}.whenScaled`, spec.persistentVolumeClaimRetentionPolicy?.whenScaled, retentionPolicies),
    ...checkNotNegative('spec.replicas', spec.replicas),
    ...checkNotNegative('spec.minReadySeconds', spec.minReadySeconds),
    ...checkNotNegative('spec.ordinals.start', spec.ordinals?.start),
    ...(spec.volumeClaimTemplates ?? []).flatMap((claim, index) =>
      validateClaimSpec((claim.spec ?? {}) as ClaimSpec, `spec.volumeClaimTemplates[${index}].spec`),
    ),
    ...validateWorkloadSelector(selector, 'statefulset'),
    ...validatePodTemplate(withClaims(spec), selector, 'StatefulSet', 'spec.template'),
  ];
}

function validateStrategy({ updateStrategy }: Spec): FieldError[] {
  const path = 'spec.updateStrategy';
  const rolling = updateStrategy?.rollingUpdate;
  switch (updateStrategy?.type) {
    case 'OnDelete':
      if (!rolling) return [];
      return [invalidValue(`${path}.rollingUpdate`, rolling, "only allowed for updateStrategy 'RollingUpdate'")];
    case 'RollingUpdate':
      return [
        ...checkNotNegative(`${path}.rollingUpdate.partition`, rolling?.partition),
        ...validateUnavailable(rolling?.maxUnavailable, `${path}.rollingUpdate.maxUnavailable`),
      ];
    default:
      return [invalidValue(path, updateStrategy, "must be 'RollingUpdate' or 'OnDelete'")];
  }
}

function validateUnavailable(amount: string | number | undefined, path: string): FieldError[] {
  if (amount == null) return [];
  const errors = validateCountOrPercent(amount, path);
  if (numberIn(amount) === 0) errors.push(invalidValue(path, amount, 'cannot be 0'));
  return [...errors, ...validateNotMoreThanAll(amount, path)];
}

/** The template as its pods will have it: with a volume for each claim, which containers can mount, and with a host name of their own. */
function withClaims({ template, volumeClaimTemplates = [] }: Spec): Spec['template'] {
  if (!template?.spec) return template;
  const names = new Set(volumeClaimTemplates.map(({ metadata }) => metadata?.name ?? ''));
  const given = (template.spec.volumes ?? []).filter(({ name }) => !names.has(name));
  const claimed = [...names].map((name) => ({ name, persistentVolumeClaim: { claimName: name } }));
  return { ...template, spec: { ...template.spec, hostname: undefined, subdomain: undefined, volumes: [...given, ...claimed] } };
}

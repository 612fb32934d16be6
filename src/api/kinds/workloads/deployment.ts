/** Deployment: replaces the pods of one ReplicaSet by those of the next, a few at a time. */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { Deployment, KubeObject, LabelSelector } from '../../../machinery/kinds/types.ts';
import { setPodSpecDefaults } from '../../../machinery/pods/pod-defaults.ts';
import type { KindDefinition } from '../../../machinery/resources/kind.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { numberIn } from '../../../machinery/workloads/amounts.ts';
import { ageColumn, column, nameColumn, selectorColumn, templateColumns } from '../../objects/columns.ts';
import {
  checkImmutable,
  checkNotNegative,
  invalidValue,
  notPermitted,
  required,
  unsupported,
} from '../../objects/field-errors.ts';
import { fromFirstWorkload, oldVersion } from '../old-versions.ts';
import { validatePodTemplate } from '../pods/pod-spec-validation.ts';
import { workloadWarnings } from '../pods/pod-warnings.ts';
import { validateCountOrPercent, validateNotMoreThanAll } from './count-or-percent.ts';
import { notMoreThan, validateCollisions, validateWorkloadSelector } from './replica-set.ts';
import { replicasScale } from './scale.ts';

type DeploymentSpec = NonNullable<Deployment['spec']>;

const counts = [
  'observedGeneration',
  'replicas',
  'updatedReplicas',
  'readyReplicas',
  'availableReplicas',
  'unavailableReplicas',
  'terminatingReplicas',
  'collisionCount',
] as const;

const unlimited = 2 ** 31 - 1;

export const deploymentKind: KindDefinition<Deployment> = {
  group: 'apps',
  kind: 'Deployment',
  plural: 'deployments',
  shortNames: ['deploy'],
  categories: ['all'],
  namespaced: true,
  versions: [
    { name: 'v1', schema: 'apps.v1.Deployment' },
    oldVersion('apps/v1beta2 Deployment', ['1.9', '1.16']),
    oldVersion('apps/v1beta1 Deployment', ['1.8', '1.16'], {
      toStorage: (object) => fromFirstWorkload(object, { dropped: ['rollbackTo'], defaults: { revisionHistoryLimit: 2 } }),
    }),
    oldVersion('extensions/v1beta1 Deployment', ['1.8', '1.16'], { use: 'apps/v1 Deployment', toStorage: fromExtensions }),
  ],
  hasStatus: true,
  initialStatus: {},
  statusKeeps: ['labels'],
  generationFields: ['spec', 'metadata.annotations'],
  scale: replicasScale,

  setDefaults({ spec }) {
    if (!spec) return;
    spec.replicas ??= 1;
    spec.strategy ??= {};
    spec.strategy.type ||= 'RollingUpdate';
    if (spec.strategy.type === 'RollingUpdate') {
      spec.strategy.rollingUpdate ??= {};
      spec.strategy.rollingUpdate.maxUnavailable ??= '25%';
      spec.strategy.rollingUpdate.maxSurge ??= '25%';
    }
    spec.revisionHistoryLimit ??= 10;
    spec.progressDeadlineSeconds ??= 600;
    if (spec.template?.spec) setPodSpecDefaults(spec.template.spec);
  },

  validate({ spec }) {
    const selector = spec?.selector as LabelSelector | undefined;
    return [
      ...checkNotNegative('spec.replicas', spec?.replicas),
      ...validateWorkloadSelector(selector),
      ...validatePodTemplate(spec?.template, selector, 'ReplicaSet', 'spec.template'),
      ...(spec ? [...validateStrategy(spec), ...validateTimes(spec)] : []),
    ];
  },

  validateUpdate: (next, previous) => checkImmutable('spec.selector', next.spec?.selector, previous.spec?.selector),

  validateStatusUpdate({ status }, previous) {
    const errors = counts.flatMap((name) => checkNotNegative(`status.${name}`, status?.[name]));
    pushAll(errors, notMoreThan(status, ['updatedReplicas', 'readyReplicas', 'availableReplicas'], 'replicas'));
    pushAll(errors, notMoreThan(status, ['availableReplicas'], 'readyReplicas', 'readyReplicas'));
    return [...errors, ...validateCollisions(status, previous.status)];
  },

  warnings: (next, previous) => workloadWarnings(next, previous, next.spec?.template),

  columns: [
    nameColumn,
    column('Ready', ({ spec, status }) => `${status?.readyReplicas ?? 0}/${spec?.replicas ?? 0}`, 'Ready and desired replicas.'),
    column('Up-to-date', ({ status }) => status?.updatedReplicas ?? 0, 'Pods created from the current template.'),
    column('Available', ({ status }) => status?.availableReplicas ?? 0, 'Pods that have been ready for long enough.'),
    ageColumn,
    ...templateColumns,
    selectorColumn,
  ],
};

function validateStrategy({ strategy }: DeploymentSpec): FieldError[] {
  const path = 'spec.strategy';
  const rolling = strategy?.rollingUpdate;
  switch (strategy?.type) {
    case 'Recreate':
      if (!rolling) return [];
      return [notPermitted(`${path}.rollingUpdate`, "may not be specified when strategy `type` is 'Recreate'")];
    case 'RollingUpdate':
      if (!rolling) return [required(`${path}.rollingUpdate`, 'this should be defaulted and never be nil')];
      return validateRollingUpdate(rolling, `${path}.rollingUpdate`);
    default:
      return [unsupported(path, strategy, ['Recreate', 'RollingUpdate'])];
  }
}

function validateRollingUpdate(
  rolling: { maxUnavailable?: number | string; maxSurge?: number | string },
  path: string,
): FieldError[] {
  const { maxUnavailable = 0, maxSurge = 0 } = rolling;
  const errors = [
    ...validateCountOrPercent(maxUnavailable, `${path}.maxUnavailable`),
    ...validateCountOrPercent(maxSurge, `${path}.maxSurge`),
  ];
  if (numberIn(maxUnavailable) === 0 && numberIn(maxSurge) === 0) {
    errors.push(invalidValue(`${path}.maxUnavailable`, maxUnavailable, 'may not be 0 when `maxSurge` is 0'));
  }
  return [...errors, ...validateNotMoreThanAll(maxUnavailable, `${path}.maxUnavailable`)];
}

function validateTimes(spec: DeploymentSpec): FieldError[] {
  const { minReadySeconds = 0, progressDeadlineSeconds } = spec;
  const errors = [
    ...checkNotNegative('spec.minReadySeconds', minReadySeconds),
    ...checkNotNegative('spec.revisionHistoryLimit', spec.revisionHistoryLimit),
    ...checkNotNegative('spec.progressDeadlineSeconds', progressDeadlineSeconds),
  ];
  if (progressDeadlineSeconds != null && progressDeadlineSeconds <= minReadySeconds) {
    errors.push(invalidValue('spec.progressDeadlineSeconds', progressDeadlineSeconds, 'must be greater than minReadySeconds'));
  }
  return errors;
}

/** Defaults of the first version: it replaced pods one at a time and kept every old ReplicaSet. */
function fromExtensions(object: KubeObject): KubeObject {
  const { spec } = fromFirstWorkload(object, {
    dropped: ['rollbackTo'],
    defaults: { revisionHistoryLimit: unlimited, progressDeadlineSeconds: unlimited },
  }) as Deployment;
  if (spec && (spec.strategy?.type || 'RollingUpdate') === 'RollingUpdate') {
    const rollingUpdate = { maxUnavailable: 1, maxSurge: 1, ...spec.strategy?.rollingUpdate };
    spec.strategy = { type: 'RollingUpdate', rollingUpdate };
  }
  return object;
}

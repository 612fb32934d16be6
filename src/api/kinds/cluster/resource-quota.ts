/** ResourceQuota: limits on the total of all objects in a namespace. */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { ResourceQuota } from '../../../machinery/kinds/kind-types.ts';
import { canonicalizeQuantities } from '../../../machinery/pods/pod-defaults.ts';
import type { Amounts } from '../../../machinery/pods/pod-resources.ts';
import { stateBytesQuota } from '../../../machinery/pods/quota-usage.ts';
import type { KindDefinition } from '../../../machinery/resources/kind.ts';
import { sameJson } from '../../../machinery/values/same-json.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { ageColumn, column, nameColumn } from '../../objects/columns.ts';
import { invalidValue, required } from '../../objects/field-errors.ts';
import { checkAmount, isStandardResource, validateResourceName } from '../pods/resource-validation.ts';

type Spec = NonNullable<ResourceQuota['spec']>;
type Requirement = NonNullable<NonNullable<Spec['scopeSelector']>['matchExpressions']>[number];

const podNames = ['pods', 'cpu', 'memory', 'limits.cpu', 'limits.memory', 'requests.cpu', 'requests.memory'];
/** The scopes, with the resources that each can be combined with. */
const scopes = new Map([
  ['Terminating', podNames],
  ['NotTerminating', podNames],
  ['BestEffort', ['pods']],
  ['NotBestEffort', podNames],
  ['PriorityClass', podNames],
  ['CrossNamespacePodAffinity', podNames],
  ['VolumeAttributesClass', ['persistentvolumeclaims', 'requests.storage']],
]);
/** The scopes that match by name; the others are boolean. */
const named = ['PriorityClass', 'VolumeAttributesClass'];
const exclusive = [
  ['BestEffort', 'NotBestEffort'],
  ['Terminating', 'NotTerminating'],
] as const;

export const resourceQuotaKind: KindDefinition<ResourceQuota> = {
  group: '',
  kind: 'ResourceQuota',
  plural: 'resourcequotas',
  shortNames: ['quota'],
  namespaced: true,
  versions: [{ name: 'v1', schema: 'core.v1.ResourceQuota' }],
  hasStatus: true,
  initialStatus: {},
  generationFields: [],

  setDefaults({ spec, status }) {
    canonicalizeQuantities(spec?.hard);
    canonicalizeQuantities(status?.hard);
    canonicalizeQuantities(status?.used);
  },

  validate: ({ spec }) => [...validateAmounts(spec?.hard, 'spec.hard'), ...validateScopes(spec ?? {})],

  validateUpdate(next, previous) {
    const sorted = (quota: ResourceQuota) => [...(quota.spec?.scopes ?? [])].sort();
    return sameJson(sorted(next), sorted(previous))
      ? []
      : [invalidValue('spec.scopes', next.spec?.scopes ?? [], 'field is immutable')];
  },

  validateStatusUpdate: ({ status }) => [
    ...validateAmounts(status?.hard, 'status.hard'),
    ...validateAmounts(status?.used, 'status.used'),
  ],

  columns: [
    nameColumn,
    column('Request', (quota) => usage(quota, (name) => !name.startsWith('limits.')), 'Resource requests: used and hard limit.'),
    column('Limit', (quota) => usage(quota, (name) => name.startsWith('limits.')), 'Resource limits: used and hard limit.'),
    ageColumn,
  ],
};

function usage({ status }: ResourceQuota, chosen: (name: string) => boolean): string {
  const names = Object.keys(status?.hard ?? {}).filter(chosen);
  return names
    .sort()
    .map((name) => `${name}: ${status?.used?.[name] ?? '0'}/${status?.hard?.[name]}`)
    .join(', ');
}

function validateAmounts(amounts: Amounts | undefined, path: string): FieldError[] {
  return Object.entries(amounts ?? {}).flatMap(([name, amount]) => {
    const at = `${path}[${name}]`;
    const errors = validateResourceName(name, at);
    if (!name.includes('/') && !isCounted(name)) errors.push(invalidValue(at, name, 'must be a standard resource for quota'));
    return [...errors, ...checkAmount(name, amount, at)];
  });
}

/** Storage quota always counts PVC requests. */
const isCounted = (name: string) => isStandardResource(name) && name !== 'storage';

function validateScopes({ hard = {}, scopes: given = [], scopeSelector }: Spec): FieldError[] {
  const errors: FieldError[] = [];
  const names = Object.keys(hard).filter((name) => isCounted(name) || name === stateBytesQuota);
  // Errors that contain a whole list are reported once.
  const misfit = (scope: string) => unfit(scope, names).length > 0;
  if (!given.every((scope) => scopes.has(scope))) errors.push(invalidValue('spec.scopes', given, 'unsupported scope'));
  if (given.some(misfit)) errors.push(invalidValue('spec.scopes', given, 'unsupported scope applied to resource'));
  if (contradict(given)) errors.push(invalidValue('spec.scopes', given, 'conflicting scopes'));
  const path = 'spec.scopeSelector.matchExpressions';
  const requirements = scopeSelector?.matchExpressions ?? [];
  for (const requirement of requirements) {
    const { scopeName } = requirement;
    if (!scopes.has(scopeName)) errors.push(invalidValue(`${path}.scopeName`, scopeName ?? '', 'unsupported scope'));
    pushAll(errors, validateRequirement(requirement, path));
  }
  if (requirements.some(({ scopeName }) => misfit(scopeName))) {
    errors.push(invalidValue(path, { MatchExpressions: requirements.map(asShown) }, 'unsupported scope applied to resource'));
  }
  const selected = requirements.map(({ scopeName }) => scopeName);
  if (contradict(selected)) errors.push(invalidValue(path, scopesOrNull(given), 'conflicting scopes'));
  return errors;
}

const contradict = (given: readonly string[]) => exclusive.some(([a, b]) => given.includes(a) && given.includes(b));
const scopesOrNull = (given: readonly string[]) => (given.length > 0 ? given : null);
/** Kubernetes shows these fields by their names in its Go code. */
const asShown = ({ scopeName, operator, values }: Requirement) => ({
  ScopeName: scopeName,
  Operator: operator,
  Values: values ?? null,
});

/** The resources to which this scope does not apply. */
function unfit(scope: string, names: readonly string[]): string[] {
  const fitting = scopes.get(scope);
  return fitting ? names.filter((name) => !fitting.includes(name)) : [];
}

function validateRequirement({ scopeName, operator, values = [] }: Requirement, path: string): FieldError[] {
  const errors: FieldError[] = [];
  if (scopes.has(scopeName) && !named.includes(scopeName) && operator !== 'Exists') {
    const listed =
      'ResourceQuotaScopeTerminating, ResourceQuotaScopeNotTerminating, ResourceQuotaScopeBestEffort, ResourceQuotaScopeNotBestEffort or ResourceQuotaScopeCrossNamespacePodAffinity';
    errors.push(invalidValue(`${path}.operator`, operator ?? '', `must be 'Exists' when scope is any of ${listed}`));
  }
  if (operator === 'In' || operator === 'NotIn') {
    const detail = "must be at least one value when `operator` is 'In' or 'NotIn' for scope selector";
    if (values.length === 0) errors.push(required(`${path}.values`, detail));
  } else if (operator === 'Exists' || operator === 'DoesNotExist') {
    const detail = "must be no value when `operator` is 'Exist' or 'DoesNotExist' for scope selector";
    if (values.length > 0) errors.push(invalidValue(`${path}.values`, values, detail));
  } else errors.push(invalidValue(`${path}.operator`, operator ?? '', 'not a valid selector operator'));
  return errors;
}

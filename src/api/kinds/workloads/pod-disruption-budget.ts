/** PodDisruptionBudget: how many pods of an application may be disrupted at the same time. */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { PodDisruptionBudget } from '../../../machinery/kinds/kind-types.ts';
import type { KubeObject, LabelSelector } from '../../../machinery/kinds/types.ts';
import type { KindDefinition } from '../../../machinery/resources/kind.ts';
import { copyJson } from '../../../machinery/values/copy.ts';
import { isPathSegment } from '../../../machinery/values/names.ts';
import { sameJson } from '../../../machinery/values/same-json.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { ageColumn, column, integerColumn, nameColumn } from '../../objects/columns.ts';
import { validateConditions } from '../../objects/conditions.ts';
import { checkNotNegative, checkOptional, invalidValue } from '../../objects/field-errors.ts';
import { validateLabelSelector } from '../../objects/metadata-validation.ts';
import { oldVersion } from '../old-versions.ts';
import { validateCountOrPercent, validateNotMoreThanAll } from './count-or-percent.ts';

type Spec = NonNullable<PodDisruptionBudget['spec']>;

const none = { currentHealthy: 0, desiredHealthy: 0, disruptionsAllowed: 0, expectedPods: 0 };
/** An empty selector matched nothing in v1beta1; now it matches everything. */
const emptyKey = 'pdb.kubernetes.io/deprecated-v1beta1-empty-selector-match';
const nothing = { matchExpressions: [{ key: emptyKey, operator: 'Exists' }] };
const everything = { matchExpressions: [{ key: emptyKey, operator: 'DoesNotExist' }] };

export const podDisruptionBudgetKind: KindDefinition<PodDisruptionBudget> = {
  group: 'policy',
  kind: 'PodDisruptionBudget',
  plural: 'poddisruptionbudgets',
  shortNames: ['pdb'],
  namespaced: true,
  anyFinalizers: true,
  nameCheck: isPathSegment,
  versions: [
    { name: 'v1', schema: 'policy.v1.PodDisruptionBudget' },
    oldVersion('policy/v1beta1 PodDisruptionBudget', ['1.21', '1.25'], {
      toStorage: (object) => withSelector(object, { from: {}, to: nothing }, { from: everything, to: {} }),
      fromStorage: (object) => withSelector(object, { from: {}, to: everything }, { from: nothing, to: {} }),
    }),
  ],
  hasStatus: true,
  initialStatus: none,
  needsVersion: true,

  setDefaults({ status }) {
    if (status) Object.assign(status, { ...none, ...status });
  },

  validate: ({ spec }) => validateSpec(spec ?? {}),

  validateStatusUpdate: ({ status }) => [
    ...validateConditions(status?.conditions, 'status.conditions'),
    ...(['disruptionsAllowed', 'currentHealthy', 'desiredHealthy', 'expectedPods'] as const).flatMap((name) =>
      checkNotNegative(`status.${name}`, status?.[name]),
    ),
  ],

  columns: [
    nameColumn,
    column('Min Available', ({ spec }) => String(spec?.minAvailable ?? 'N/A'), 'The minimum number of available pods.'),
    column('Max Unavailable', ({ spec }) => String(spec?.maxUnavailable ?? 'N/A'), 'The maximum number of unavailable pods.'),
    integerColumn('Allowed Disruptions', ({ status }) => status?.disruptionsAllowed ?? 0, 'Pods that may be evicted now.'),
    ageColumn,
  ],
};

interface Swap {
  from: object;
  to: object;
}

function withSelector(object: KubeObject, ...swaps: Swap[]): KubeObject {
  const { spec } = object as PodDisruptionBudget;
  const swap = swaps.find(({ from }) => spec?.selector && sameJson(spec.selector, from));
  if (spec && swap) spec.selector = copyJson(swap.to) as Spec['selector'];
  return object;
}

function validateSpec(spec: Spec): FieldError[] {
  const { minAvailable, maxUnavailable, unhealthyPodEvictionPolicy: policy } = spec;
  const errors: FieldError[] = [];
  if (minAvailable != null && maxUnavailable != null) {
    errors.push(invalidValue('spec', spec, 'minAvailable and maxUnavailable cannot be both set'));
  }
  if (minAvailable != null) pushAll(errors, validateShare(minAvailable, 'spec.minAvailable'));
  if (maxUnavailable != null) pushAll(errors, validateShare(maxUnavailable, 'spec.maxUnavailable'));
  pushAll(errors, validateLabelSelector(spec.selector as LabelSelector | undefined, 'spec.selector'));
  errors.push(...checkOptional('spec.unhealthyPodEvictionPolicy', policy, ['AlwaysAllow', 'IfHealthyBudget']));
  return errors;
}

function validateShare(value: number | string, path: string): FieldError[] {
  return [...validateCountOrPercent(value, path), ...validateNotMoreThanAll(value, path)];
}

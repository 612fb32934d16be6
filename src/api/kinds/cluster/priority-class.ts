/** PriorityClass: which pods can preempt others. Admission allows only one default (admission/pods/priority.ts). */

import type { PriorityClass } from '../../../machinery/kinds/kind-types.ts';
import type { KindDefinition } from '../../../machinery/resources/kind.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { ageColumn, booleanColumn, column, integerColumn, nameColumn } from '../../objects/columns.ts';
import { checkImmutable, checkOneOf, notPermitted } from '../../objects/field-errors.ts';
import { oldVersion } from '../old-versions.ts';

const userValueMax = 1_000_000_000;
const systemPrefix = 'system-';
export const systemClasses: Record<string, number> = {
  'system-cluster-critical': 2_000_000_000,
  'system-node-critical': 2_000_001_000,
};

export const priorityClassKind: KindDefinition<PriorityClass> = {
  group: 'scheduling.k8s.io',
  kind: 'PriorityClass',
  plural: 'priorityclasses',
  shortNames: ['pc'],
  namespaced: false,
  versions: [
    { name: 'v1', schema: 'scheduling.v1.PriorityClass' },
    oldVersion('scheduling.k8s.io/v1beta1 PriorityClass', ['1.14', '1.22']),
  ],
  // The generation stays 1, since neither field can change.
  generationFields: ['value', 'preemptionPolicy'],

  setDefaults(priorityClass) {
    priorityClass.value ??= 0;
    priorityClass.preemptionPolicy ??= 'PreemptLowerPriority';
    if (priorityClass.globalDefault === false) delete priorityClass.globalDefault;
  },

  validate: (priorityClass) => [
    ...validateValue(priorityClass),
    ...checkOneOf('preemptionPolicy', priorityClass.preemptionPolicy, ['PreemptLowerPriority', 'Never']),
  ],

  validateUpdate(next, previous) {
    const errors: FieldError[] = [];
    if (next.value !== previous.value) errors.push(notPermitted('value', 'may not be changed in an update.'));
    return [...errors, ...checkImmutable('preemptionPolicy', next.preemptionPolicy, previous.preemptionPolicy)];
  },

  columns: [
    nameColumn,
    integerColumn('Value', ({ value }) => value ?? 0, 'The priority of its pods.'),
    booleanColumn(
      'Global-Default',
      ({ globalDefault }) => globalDefault ?? false,
      'Whether it is the default for pods without a PriorityClass.',
    ),
    ageColumn,
    column('PreemptionPolicy', ({ preemptionPolicy }) => preemptionPolicy ?? '', 'Whether its pods preempt lower-priority pods.'),
  ],
};

function validateValue({ metadata, value = 0 }: PriorityClass): FieldError[] {
  const { name } = metadata;
  if (name.startsWith(systemPrefix)) {
    const known = systemClasses[name];
    if (known === value) return [];
    const why =
      known === undefined ? `${name} is not a known system priority class` : `value of ${name} PriorityClass must be ${known}`;
    const detail = `priority class names with '${systemPrefix}' prefix are reserved for system use only. error: ${why}`;
    return [notPermitted('metadata.name', detail)];
  }
  if (value <= userValueMax) return [];
  return [notPermitted('value', `maximum allowed value of a user defined priority is ${userValueMax}`)];
}

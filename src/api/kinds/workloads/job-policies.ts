/**
 * Validates policies for when a Job has failed or succeeded early. Source: API reference, "PodFailurePolicy v1 batch", "SuccessPolicy v1
 * batch".
 */
import { pushAll } from '../../../lib/collections/push-all.ts';
import type { JobSpec } from '../../../machinery/kinds/kind-types.ts';
import { isQualifiedName } from '../../../machinery/values/names.ts';
import { type FieldError, omitted } from '../../../machinery/values/status.ts';
import { countIndexes } from '../../../machinery/workloads/job-indexes.ts';
import {
  checkCount,
  checkNotNegative,
  duplicate,
  duplicateDetector,
  invalidValue,
  invalidWhen,
  required,
  unsupported,
} from '../../objects/field-errors.ts';

type FailureRule = NonNullable<JobSpec['podFailurePolicy']>['rules'][number];
type ExitCodes = NonNullable<FailureRule['onExitCodes']>;
type PodConditions = NonNullable<FailureRule['onPodConditions']>;
type SuccessRule = NonNullable<JobSpec['successPolicy']>['rules'][number];

const actions = ['Count', 'FailIndex', 'FailJob', 'Ignore'];
const operators = ['In', 'NotIn'];
const statuses = ['False', 'True', 'Unknown'];
const rulesMax = 20;
const conditionsMax = 20;
const exitCodesMax = 255;

function checkChoice(path: string, value: string | undefined, choices: string[]): FieldError[] {
  const list = choices.map((choice) => JSON.stringify(choice)).join(' ');
  if (!value) return [required(path, `valid values: [${list}]`)];
  return choices.includes(value) ? [] : [unsupported(path, value, choices)];
}

export function validateFailurePolicy(spec: JobSpec, path: string): FieldError[] {
  const { rules = [] } = spec.podFailurePolicy ?? {};
  const { containers = [], initContainers = [] } = spec.template?.spec ?? {};
  const names = new Set([...containers, ...initContainers].map(({ name }) => name));
  const errors = checkCount(`${path}.rules`, rules.length, rulesMax);
  for (const [index, rule] of rules.entries()) {
    const at = `${path}.rules[${index}]`;
    if (rule.action === 'FailIndex' && spec.backoffLimitPerIndex == null) {
      errors.push(invalidValue(`${at}.action`, rule.action, 'requires the backoffLimitPerIndex to be set'));
    }
    pushAll(errors, checkChoice(`${at}.action`, rule.action, actions));
    const { onExitCodes, onPodConditions = [] } = rule;
    if (onExitCodes) pushAll(errors, validateExitCodes(onExitCodes, names, `${at}.onExitCodes`));
    pushAll(errors, validateConditions(onPodConditions, `${at}.onPodConditions`));
    if (onExitCodes && onPodConditions.length > 0) {
      errors.push(invalidValue(at, omitted, 'specifying both OnExitCodes and OnPodConditions is not supported'));
    } else if (!onExitCodes && onPodConditions.length === 0) {
      errors.push(invalidValue(at, omitted, 'specifying one of OnExitCodes and OnPodConditions is required'));
    }
  }
  return errors;
}

function validateExitCodes(
  { operator, containerName, values = [] }: ExitCodes,
  names: ReadonlySet<string>,
  path: string,
): FieldError[] {
  const errors = checkChoice(`${path}.operator`, operator, operators);
  if (containerName != null && !names.has(containerName)) {
    const detail = 'must be one of the container or initContainer names in the pod template';
    errors.push(invalidValue(`${path}.containerName`, containerName, detail));
  }
  const at = `${path}.values`;
  if (values.length === 0) errors.push(invalidValue(at, values, 'at least one value is required'));
  errors.push(...checkCount(at, values.length, exitCodesMax));
  const isRepeated = duplicateDetector<number>();
  for (const [index, value] of values.entries()) {
    if (operator === 'In' && value === 0) {
      errors.push(invalidValue(`${at}[${index}]`, value, 'must not be 0 for the In operator'));
    }
    if (isRepeated(value)) errors.push(duplicate(`${at}[${index}]`, value));
  }
  if (values.some((value, index) => value < (values[index - 1] ?? value))) {
    errors.push(invalidValue(at, values, 'must be ordered'));
  }
  return errors;
}

function validateConditions(conditions: PodConditions, path: string): FieldError[] {
  return [
    ...checkCount(path, conditions.length, conditionsMax),
    ...conditions.flatMap(({ type, status }, index) => [
      ...invalidWhen(`${path}[${index}].type`, type ?? '', isQualifiedName),
      ...checkChoice(`${path}[${index}].status`, status, statuses),
    ]),
  ];
}

export function validateSuccessPolicy(spec: JobSpec, path: string): FieldError[] {
  const { rules = [] } = spec.successPolicy ?? {};
  const errors = checkCount(`${path}.rules`, rules.length, rulesMax);
  if (rules.length === 0) {
    errors.push(required(`${path}.rules`, 'at least one rules must be specified when the successPolicy is specified'));
  }
  return [
    ...errors,
    ...rules.flatMap((rule, index) => validateSuccessRule(rule, spec.completions ?? 0, `${path}.rules[${index}]`)),
  ];
}

function validateSuccessRule(rule: SuccessRule, completions: number, path: string): FieldError[] {
  const { succeededCount: count, succeededIndexes: indexes } = rule;
  if (count == null && indexes == null) {
    return [required(path, 'at least one of succeededCount or succeededIndexes must be specified')];
  }
  const errors: FieldError[] = [];
  const total = indexes == null ? undefined : countIndexes(indexes, completions);
  if (typeof total === 'string') {
    errors.push(invalidValue(`${path}.succeededIndexes`, indexes, `error parsing succeededIndexes: ${total}`));
  }
  if (count == null) return errors;
  const at = `${path}.succeededCount`;
  errors.push(...checkNotNegative(at, count));
  const within = (max: number, what: string) => {
    if (count > max) errors.push(invalidValue(at, count, `must be less than or equal to ${max} (the number of ${what})`));
  };
  within(completions, 'specified completions');
  if (total !== undefined) {
    within(typeof total === 'number' ? total : 0, 'indexes in the specified succeededIndexes field');
  }
  return errors;
}

/** Defaults, validation and warnings for the spec of Jobs, also in CronJobs. Source: API reference, "JobSpec v1 batch". */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { JobSpec } from '../../../machinery/kinds/kind-types.ts';
import type { KubeObject } from '../../../machinery/kinds/types.ts';
import { setPodSpecDefaults } from '../../../machinery/pods/pod-defaults.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import {
  checkDomainPath,
  checkNotNegative,
  checkOptional,
  invalidValue,
  required,
  tooLong,
  unsupported,
} from '../../objects/field-errors.ts';
import { validateTemplateParts } from '../pods/pod-spec-validation.ts';
import { workloadWarnings } from '../pods/pod-warnings.ts';
import { validateFailurePolicy, validateSuccessPolicy } from './job-policies.ts';

const completionModes = ['NonIndexed', 'Indexed'];
const replacementPolicies = ['Failed', 'TerminatingOrFailed'];
const indexesMax = 100_000;
/** The highest parallelism for a Job with more completions than this. */
const atOnceMax = 10_000;
const managerLengthMax = 63;

/** The defaults that a template gets, too. */
export function setJobSpecDefaults({ podFailurePolicy, template }: JobSpec): void {
  for (const { onPodConditions = [] } of podFailurePolicy?.rules ?? []) {
    for (const condition of onPodConditions) condition.status ||= 'True';
  }
  if (template?.spec) setPodSpecDefaults(template.spec);
}

export function jobWarnings(
  next: KubeObject,
  previous: KubeObject | undefined,
  spec: JobSpec | undefined,
  path: string,
): string[] {
  const warnings = workloadWarnings(next, previous, spec?.template, `${path}.template`);
  const { completionMode, completions = 0, parallelism = 0 } = spec ?? {};
  const isHuge = completionMode === 'Indexed' && completions > indexesMax && parallelism > atOnceMax;
  if (!isHuge || next.metadata.generation === previous?.metadata.generation) return warnings;
  const sizes = 'a number of completions higher than 10^5 and a parallelism higher than 10^4';
  return [
    ...warnings,
    `${path}: In Indexed Jobs with ${sizes}, Kubernetes might not be able to track completedIndexes when a big number of indexes fail`,
  ];
}

/** `path` is that of the spec: `spec`, or `spec.jobTemplate.spec`. */
export function validateJobSpec(spec: JobSpec, path: string): FieldError[] {
  const numbers = [
    'parallelism',
    'completions',
    'activeDeadlineSeconds',
    'backoffLimit',
    'ttlSecondsAfterFinished',
    'backoffLimitPerIndex',
    'maxFailedIndexes',
  ] as const;
  const errors = numbers.flatMap((name) => checkNotNegative(`${path}.${name}`, spec[name]));
  if (spec.maxFailedIndexes != null && spec.backoffLimitPerIndex == null) {
    errors.push(required(`${path}.backoffLimitPerIndex`, 'when maxFailedIndexes is specified'));
  }
  if (spec.managedBy != null) pushAll(errors, validateManager(spec.managedBy, `${path}.managedBy`));
  const { completionMode: mode } = spec;
  errors.push(...checkOptional(`${path}.completionMode`, mode, completionModes));
  const indexed = mode === 'Indexed';
  pushAll(errors, indexed ? validateIndexed(spec, path) : validateUnindexed(spec, path));
  if (spec.podFailurePolicy) pushAll(errors, validateFailurePolicy(spec, `${path}.podFailurePolicy`));
  if (spec.successPolicy && indexed) pushAll(errors, validateSuccessPolicy(spec, `${path}.successPolicy`));
  const { podReplacementPolicy: replacement } = spec;
  const known = spec.podFailurePolicy ? ['Failed'] : replacementPolicies;
  errors.push(...checkOptional(`${path}.podReplacementPolicy`, replacement, known));
  pushAll(errors, validateTemplateParts(spec.template ?? {}, `${path}.template`));
  return [...errors, ...validateRestart(spec, `${path}.template.spec.restartPolicy`)];
}

function validateManager(name: string, path: string): FieldError[] {
  return [...checkDomainPath(path, name), ...(name.length > managerLengthMax ? [tooLong(path, managerLengthMax)] : [])];
}

function validateIndexed(spec: JobSpec, path: string): FieldError[] {
  const { completions, parallelism = 0, backoffLimitPerIndex, maxFailedIndexes: failures } = spec;
  const errors: FieldError[] = [];
  const bound = (name: 'parallelism' | 'maxFailedIndexes', max: number, why = '') => {
    const value = spec[name] ?? 0;
    if (value > max) errors.push(invalidValue(`${path}.${name}`, value, `must be less than or equal to ${max}${why}`));
  };
  if (completions == null) errors.push(required(`${path}.completions`, 'when completion mode is Indexed'));
  bound('parallelism', indexesMax, ' when completion mode is Indexed');
  if (completions != null && (failures ?? 0) > completions) {
    errors.push(invalidValue(`${path}.maxFailedIndexes`, failures, 'must be less than or equal to completions'));
  }
  bound('maxFailedIndexes', indexesMax);
  if ((completions ?? 0) <= indexesMax || backoffLimitPerIndex == null) return errors;
  if (failures == null) {
    errors.push(required(`${path}.maxFailedIndexes`, `must be specified when completions is above ${indexesMax}`));
  }
  const why = ` when completions are above ${indexesMax} and used with backoff limit per index`;
  if (parallelism > atOnceMax) bound('parallelism', atOnceMax, why);
  bound('maxFailedIndexes', atOnceMax, why);
  return errors;
}

function validateUnindexed(spec: JobSpec, path: string): FieldError[] {
  return (['backoffLimitPerIndex', 'maxFailedIndexes', 'successPolicy'] as const)
    .filter((name) => spec[name] != null)
    .map((name) => invalidValue(`${path}.${name}`, spec[name], 'requires indexed completion mode'));
}

function validateRestart({ template, podFailurePolicy }: JobSpec, path: string): FieldError[] {
  const policy = template?.spec?.restartPolicy ?? '';
  if (policy === '' || policy === 'Always') return [required(path, 'valid values: "OnFailure", "Never"')];
  if (policy !== 'OnFailure' && policy !== 'Never') return [unsupported(path, policy, ['OnFailure', 'Never'])];
  if (!podFailurePolicy || policy === 'Never') return [];
  return [invalidValue(path, policy, 'only "Never" is supported when podFailurePolicy is specified')];
}

/**
 * Validates a Job's status and how it changes. Clients wait for the end of a Job, whichever controller reports it (`managedBy`). Source:
 * Kubernetes documentation, "Jobs", and the API reference, "JobStatus v1 batch".
 */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { Job } from '../../../machinery/kinds/kind-types.ts';
import { sameJson } from '../../../machinery/values/same-json.ts';
import { type FieldError, omitted } from '../../../machinery/values/status.ts';
import { countIndexes, firstShared } from '../../../machinery/workloads/job-indexes.ts';
import {
  checkNotNegative,
  duplicate,
  duplicateDetector,
  externalOnly,
  invalidValue,
  required,
} from '../../objects/field-errors.ts';

type Status = NonNullable<Job['status']>;

function factsOf({ conditions = [], ...status }: Status) {
  const holds = (wanted: string) => conditions.some(({ type, status: is }) => type === wanted && is === 'True');
  const [complete, failed] = [holds('Complete'), holds('Failed')];
  return {
    complete,
    failed,
    finished: complete || failed,
    failureTarget: holds('FailureTarget'),
    criteriaMet: holds('SuccessCriteriaMet'),
    suspended: holds('Suspended'),
    active: status.active ?? 0,
    ready: status.ready,
    terminating: status.terminating,
    startTime: status.startTime,
    completionTime: status.completionTime,
    uncounted: status.uncountedTerminatedPods,
    completedIndexes: status.completedIndexes ?? '',
    failedIndexes: status.failedIndexes,
  };
}

type Facts = ReturnType<typeof factsOf>;

const ofConditions = (detail: string) => invalidValue('status.conditions', omitted, detail);

export function validateJobStatus(next: Job, previous: Job): FieldError[] {
  const [status, before] = [next.status ?? {}, previous.status ?? {}];
  const [now, old] = [factsOf(status), factsOf(before)];
  const counts = ['active', 'succeeded', 'failed', 'ready', 'terminating'] as const;
  return [
    ...counts.flatMap((name) => checkNotNegative(`status.${name}`, status[name])),
    ...validateUncounted(status.uncountedTerminatedPods),
    ...contradictions(next, now, old),
    ...validateConditions(next, now),
    ...validateProgress(next, previous, now, old),
  ];
}

function validateUncounted(pods: Status['uncountedTerminatedPods']): FieldError[] {
  const isRepeated = duplicateDetector<string>();
  return (['succeeded', 'failed'] as const).flatMap((list) =>
    (pods?.[list] ?? []).flatMap((uid, index) => {
      const path = `status.uncountedTerminatedPods.${list}[${index}]`;
      if (uid === '') return [invalidValue(path, uid, 'must not be empty')];
      return isRepeated(uid) ? [duplicate(path, uid)] : [];
    }),
  );
}

/**
 * Each rule applies only if one of its fields has changed: a change of the spec can make the status invalid, and it must be possible to
 * correct that step by step.
 */
function contradictions({ spec }: Job, now: Facts, old: Facts): FieldError[] {
  const { completions, backoffLimitPerIndex, completionMode, suspend } = spec ?? {};
  const { complete, failed, finished, completionTime, startTime, completedIndexes, failedIndexes, uncounted } = now;
  const errors: FieldError[] = [];
  const check = (about: (keyof Facts)[], wrong: boolean, error: FieldError) => {
    if (wrong && about.some((fact) => !sameJson(now[fact], old[fact]))) errors.push(error);
  };
  const at = (field: string, value: unknown, detail: string) => invalidValue(`status.${field}`, value, detail);
  const both = (other: string) => ofConditions(`cannot set Complete=True and ${other}=true conditions`);
  const without = (condition: string, other: string) =>
    ofConditions(`cannot set ${condition}=True condition without the ${other}=true condition`);
  const ended = (field: 'active' | 'terminating') => at(field, now[field], `${field}>0 is invalid for finished job`);

  check(['complete', 'failed'], complete && failed, both('Failed'));
  check(['complete', 'failureTarget'], complete && now.failureTarget, both('FailureTarget'));
  const early = 'cannot set completionTime when there is no Complete=True condition';
  check(['complete', 'completionTime'], !!completionTime && !complete, at('completionTime', completionTime, early));
  const missing = required('status.completionTime', 'completionTime is required for Complete jobs');
  check(['complete', 'completionTime'], !completionTime && complete, missing);
  const reversed = !!startTime && !!completionTime && Date.parse(completionTime) < Date.parse(startTime);
  const order = 'must be equal to or after `startTime`';
  check(['startTime', 'completionTime'], reversed, at('completionTime', completionTime, order));
  check(['failed', 'failedIndexes'], failed && !now.failureTarget, without('Failed', 'FailureTarget'));
  check(['complete', 'criteriaMet'], complete && !now.criteriaMet, without('Complete', 'SuccessCriteriaMet'));
  check(['finished', 'active'], finished && now.active > 0, ended('active'));
  // A suspended Job that needs no pods ends without having started.
  const started = !!startTime || (suspend === true && completions === 0);
  check(['finished', 'startTime'], finished && !started, required('status.startTime', 'startTime is required for finished job'));
  const waiting = (uncounted?.succeeded?.length ?? 0) + (uncounted?.failed?.length ?? 0) > 0;
  // Kubernetes shows these fields by their names in its Go code.
  const shown = { Succeeded: uncounted?.succeeded ?? null, Failed: uncounted?.failed ?? null };
  const uncountedDetail = 'must be empty for finished job';
  check(['finished', 'uncounted'], finished && waiting, at('uncountedTerminatedPods', shown, uncountedDetail));

  const problem = (text: string | undefined) => (completions == null ? undefined : countIndexes(text ?? '', completions));
  const checkFormat = (field: 'completedIndexes' | 'failedIndexes') => {
    const found = problem(now[field]);
    check([field], typeof found === 'string', at(field, now[field], `error parsing ${field}: ${found}`));
  };
  checkFormat('completedIndexes');
  if (backoffLimitPerIndex != null) checkFormat('failedIndexes');
  const plain = 'cannot set non-empty completedIndexes when non-indexed completion mode';
  const isPlain = completionMode !== 'Indexed' && completedIndexes !== '';
  check(['completedIndexes'], isPlain, at('completedIndexes', completedIndexes, plain));
  const unlimited = 'cannot set non-null failedIndexes when backoffLimitPerIndex is null';
  check(['failedIndexes'], backoffLimitPerIndex == null && failedIndexes != null, at('failedIndexes', failedIndexes, unlimited));
  const shared = completions == null ? undefined : firstShared(completedIndexes, failedIndexes ?? '', completions);
  const overlap = `failedIndexes and completedIndexes overlap at index: ${shared}`;
  check(['failedIndexes', 'completedIndexes'], shared !== undefined, at('failedIndexes', failedIndexes, overlap));
  check(['finished', 'terminating'], finished && (now.terminating ?? 0) > 0, ended('terminating'));
  check(['ready', 'active'], (now.ready ?? 0) > now.active, at('ready', now.ready, 'cannot set more ready pods than active'));
  return errors;
}

function validateConditions({ spec }: Job, { criteriaMet, failed, failureTarget, complete }: Facts): FieldError[] {
  const errors: FieldError[] = [];
  const both = (other: string) => ofConditions(`cannot set SuccessCriteriaMet=True and ${other}=true conditions`);
  if (criteriaMet && failed) errors.push(both('Failed'));
  if (criteriaMet && failureTarget) errors.push(both('FailureTarget'));
  if (spec?.successPolicy && complete && !criteriaMet) {
    errors.push(ofConditions('cannot set Complete=True for Job with SuccessPolicy unless SuccessCriteriaMet=True'));
  }
  return errors;
}

/** Terminal conditions, times and counts must not be reverted. */
function validateProgress({ spec, status }: Job, { status: before }: Job, now: Facts, old: Facts): FieldError[] {
  const errors: FieldError[] = [];
  for (const [condition, fact] of [
    ['Failed', 'failed'],
    ['Complete', 'complete'],
    ['FailureTarget', 'failureTarget'],
  ] as const) {
    if (old[fact] && !now[fact]) errors.push(ofConditions(`cannot disable the terminal ${condition}=True condition`));
  }
  // When an indexed Job shrinks, the indexes beyond its new size are dropped.
  const shrinks = spec?.completionMode === 'Indexed' && spec.completions === spec.parallelism;
  for (const name of shrinks ? (['failed'] as const) : (['failed', 'succeeded'] as const)) {
    const count = status?.[name] ?? 0;
    if (count < (before?.[name] ?? 0)) errors.push(invalidValue(`status.${name}`, count, `cannot decrease the ${name} counter`));
  }
  if (now.completionTime && old.completionTime && now.completionTime !== old.completionTime) {
    errors.push(invalidValue('status.completionTime', now.completionTime, 'field is immutable'));
  }
  const resumes = old.suspended && !now.suspended;
  // Kontiki's Job controller moves it back when a skewed clock has set it in the future.
  const isEarlier = !!now.startTime && Date.parse(now.startTime) < Date.parse(old.startTime ?? '');
  if (old.startTime && now.startTime !== old.startTime && !spec?.suspend && !resumes) {
    const changed = [required('status.startTime', 'startTime cannot be removed for unsuspended job')];
    pushAll(errors, isEarlier ? externalOnly(changed) : changed);
  }
  if (old.criteriaMet && !now.criteriaMet) errors.push(ofConditions('cannot disable the SuccessCriteriaMet=True condition'));
  if (old.complete && !old.criteriaMet && now.criteriaMet) {
    errors.push(ofConditions('cannot set SuccessCriteriaMet=True for Job already has Complete=true conditions'));
  }
  return errors;
}

/**
 * Counts each finished pod exactly once, even if controllers fail in between. Each pod has a finalizer. When the pod has finished, its uid
 * is added to `uncountedTerminatedPods`. Once that is stored, the finalizer is removed; after that, one write removes the uid and increases
 * the count. For succeeded pods of indexed jobs the list of completed indexes takes the place of the uids. Pure.
 */
import { isConditionTrue } from '../../machinery/conditions.ts';
import type { Job } from '../../machinery/kind-types.ts';
import type { Pod } from '../../machinery/types.ts';
import { formatIndexes, parseIndexes } from './indexes.ts';
import { failuresBefore, hasFailed, indexOf, isIndexed, isTracked } from './pods.ts';
import { type FailureVerdict, judgeFailure } from './policies.ts';

type Status = NonNullable<Job['status']>;

/** The most uids in a status; other pods wait. */
const uncountedMax = 500;

/** The result is known, and the job only waits for its pods. */
export const isEnding = (job: Job) => isConditionTrue(job, 'FailureTarget') || isConditionTrue(job, 'SuccessCriteriaMet');
export const isEnded = (job: Job) => isConditionTrue(job, 'Complete') || isConditionTrue(job, 'Failed');

export interface Tally {
  succeeded: number;
  failed: number;
  completed: Set<number>;
  /** Only for jobs with a limit per index. */
  failedIndexes: Set<number>;
  /** The number of failures by index, for the next pod. */
  failures: Map<number, number>;
  /** The reason if a failure ends the whole job. */
  failJob: string | undefined;
  /** The pods whose finalizer can be removed now. */
  release: Pod[];
  fields: Pick<Status, 'succeeded' | 'failed' | 'completedIndexes' | 'failedIndexes' | 'uncountedTerminatedPods'>;
}

export function tally(job: Job, pods: readonly Pod[]): Tally {
  const { spec, status = {} } = job;
  const end = spec?.completions ?? 0;
  const indexed = isIndexed(job);
  const ending = isEnding(job);
  const perIndex = spec?.backoffLimitPerIndex ?? undefined;
  const stored = {
    succeeded: new Set(status.uncountedTerminatedPods?.succeeded),
    failed: new Set(status.uncountedTerminatedPods?.failed),
  };
  const completed = parseIndexes(status.completedIndexes, end);
  const storedCompleted = new Set(completed);
  const failedIndexes = parseIndexes(status.failedIndexes, end);
  const tracked = new Map(pods.filter(isTracked).map((pod) => [pod.metadata.uid ?? '', pod]));
  const failures = failuresByIndex(job, pods);
  const latest = latestByIndex(job, pods);
  const release: Pod[] = [];
  let failJob: string | undefined;

  // These pods' uids are stored and their finalizers gone, so they can be counted.
  const settled = (uids: ReadonlySet<string>) => [...uids].filter((uid) => !tracked.has(uid)).length;
  let succeeded = (status.succeeded ?? 0) + settled(stored.succeeded);
  const failed = (status.failed ?? 0) + settled(stored.failed);
  const next = {
    succeeded: [...stored.succeeded].filter((uid) => tracked.has(uid)),
    failed: [...stored.failed].filter((uid) => tracked.has(uid)),
  };
  /** Pods that do not fit into the status yet. */
  const more = { succeeded: 0, failed: 0 };
  const note = (end: 'succeeded' | 'failed', uid: string) => {
    if (next.succeeded.length + next.failed.length < uncountedMax) next[end].push(uid);
    else more[end]++;
  };
  for (const [uid, pod] of tracked) {
    const index = indexed ? indexOf(job, pod) : undefined;
    if (stored.succeeded.has(uid) || stored.failed.has(uid)) {
      release.push(pod);
    } else if (pod.status?.phase === 'Succeeded') {
      if (!indexed) {
        note('succeeded', uid);
      } else if (index === undefined || storedCompleted.has(index) || failedIndexes.has(index)) release.push(pod);
      else completed.add(index);
    } else if (hasFailed(job, pod)) {
      const verdict = judgeFailure(job, pod);
      if (verdict.action === 'FailJob') failJob ??= verdict.message;
      if (verdict.action === 'Ignore') {
        release.push(pod);
        continue;
      }
      if (perIndex !== undefined && index !== undefined) {
        // An index ends only once, even if two of its pods ran for a while.
        if (endsIndex(verdict, failuresBefore(pod) + 1, perIndex)) {
          if (!completed.has(index)) failedIndexes.add(index);
        }
        // Only this pod carries its index's failure count until its successor exists.
        else if (failuresBefore(pod) + 1 === failures.get(index) && failuresBefore(pod) === latest.get(index) && !ending)
          continue;
      }
      note('failed', uid);
    }
  }
  if (indexed) succeeded = completed.size;
  const waiting = next.succeeded.length + next.failed.length > 0;
  return {
    completed,
    failedIndexes,
    failures,
    failJob,
    release,
    succeeded: indexed ? succeeded : succeeded + next.succeeded.length + more.succeeded,
    failed: failed + next.failed.length + more.failed,
    fields: {
      succeeded,
      failed,
      ...(indexed ? { completedIndexes: formatIndexes(completed) } : {}),
      ...(perIndex === undefined ? {} : { failedIndexes: formatIndexes(failedIndexes) }),
      uncountedTerminatedPods: waiting
        ? {
            ...(next.succeeded.length ? { succeeded: next.succeeded } : {}),
            ...(next.failed.length ? { failed: next.failed } : {}),
          }
        : {},
    },
  };
}

function failuresByIndex(job: Job, pods: readonly Pod[]): Map<number, number> {
  const failures = new Map<number, number>();
  for (const pod of isIndexed(job) ? pods : []) {
    const index = indexOf(job, pod);
    if (index === undefined) continue;
    const counted = hasFailed(job, pod) && judgeFailure(job, pod).action !== 'Ignore';
    failures.set(index, Math.max(failures.get(index) ?? 0, failuresBefore(pod) + (counted ? 1 : 0)));
  }
  return failures;
}

const endsIndex = ({ action }: FailureVerdict, failures: number, limit: number) => action === 'FailIndex' || failures > limit;

/** The prior failure count on the latest pod of each index. */
function latestByIndex(job: Job, pods: readonly Pod[]): Map<number, number> {
  const latest = new Map<number, number>();
  for (const pod of pods) {
    const index = indexOf(job, pod);
    if (index !== undefined) latest.set(index, Math.max(latest.get(index) ?? 0, failuresBefore(pod)));
  }
  return latest;
}

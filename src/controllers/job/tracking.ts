/**
 * Counts each finished pod exactly once, even if controllers fail in between. Each pod has a finalizer. When the pod has finished, its uid
 * is added to `uncountedTerminatedPods`. Once that is stored, the finalizer is removed; after that, one write removes the uid and increases
 * the count. For succeeded pods of indexed jobs the list of completed indexes takes the place of the uids. Pure.
 */

import type { Job } from '../../machinery/kinds/kind-types.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { isConditionTrue } from '../../machinery/objects/conditions.ts';
import { IndexSet } from '../../machinery/workloads/job-indexes.ts';
import { isActive, oldestFirst } from '../pod-state.ts';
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
  completed: IndexSet;
  /** Only for jobs with a limit per index. */
  failedIndexes: IndexSet;
  /** The number of failures by index, for the next pod. */
  failures: Map<number, number>;
  /** The reason if a failure ends the whole job. */
  failJob: string | undefined;
  /** The pods whose finalizer can be removed now. */
  release: Pod[];
  /** The number of failed pods that keep their finalizer until they have a successor. */
  held: number;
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
  const completed = new IndexSet(status.completedIndexes, end);
  const storedCompleted = new IndexSet(status.completedIndexes, end);
  const failedIndexes = new IndexSet(status.failedIndexes, end);
  const tracked = new Map(pods.filter(isTracked).map((pod) => [pod.metadata.uid ?? '', pod]));
  const failures = failuresByIndex(job, pods);
  const isFailing = isConditionTrue(job, 'FailureTarget');
  const createsPods = !ending && !job.metadata.deletionTimestamp;
  const latest = latestByIndex(job, [...tracked.values()]);
  let held = 0;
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
  /** Pods that are not in the status yet. */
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
    } else if (job.metadata.deletionTimestamp && pod.metadata.deletionTimestamp) {
      // A pod that is deleted with its job has not failed.
      release.push(pod);
    } else if (hasFailed(job, pod) || isFailing) {
      noteFailure(uid, pod, index);
    } else if (ending) {
      release.push(pod);
    }
  }

  function noteFailure(uid: string, pod: Pod, index: number | undefined): void {
    const verdict = judgeFailure(job, pod);
    const counts = verdict.action !== 'Ignore' && (!indexed || index !== undefined);
    if (verdict.action === 'FailJob') failJob ??= verdict.message;

    // An index ends only once, even if two of its pods ran for a while.
    const isOpen = createsPods && perIndex !== undefined && index !== undefined && !completed.has(index);
    if (isOpen && counts && endsIndex(verdict, failuresBefore(pod) + 1, perIndex)) failedIndexes.add(index);

    // Only the latest pod carries its index's failure count.
    if (isOpen && !failedIndexes.has(index) && latest.get(index) === pod) {
      held++;
      if (counts) more.failed++;
    } else if (counts) note('failed', uid);
    else release.push(pod);
  }

  if (indexed) succeeded = completed.size;
  const waiting = next.succeeded.length + next.failed.length > 0;
  return {
    completed,
    failedIndexes,
    failures,
    failJob,
    release,
    held,
    succeeded: indexed ? succeeded : succeeded + next.succeeded.length + more.succeeded,
    failed: failed + next.failed.length + more.failed,
    fields: {
      succeeded,
      failed,
      ...(indexed ? { completedIndexes: completed.toString() } : {}),
      ...(perIndex === undefined ? {} : { failedIndexes: failedIndexes.toString() }),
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
    failures.set(index, Math.max(failures.get(index) ?? 0, failuresWith(job, pod)));
  }
  return failures;
}

const endsIndex = ({ action }: FailureVerdict, failures: number, limit: number) => action === 'FailIndex' || failures > limit;

/** Creation times have whole seconds, so they decide last. */
function latestByIndex(job: Job, pods: readonly Pod[]): Map<number | undefined, Pod> {
  if (job.spec?.backoffLimitPerIndex == null) return new Map();

  const rank = (pod: Pod) => 2 * failuresWith(job, pod) + Number(isActive(pod));
  const ordered = pods.toSorted((a, b) => rank(a) - rank(b) || oldestFirst(a, b));
  return new Map(ordered.map((pod) => [indexOf(job, pod), pod]));
}

/** The failures of the pod's index, including its own. */
function failuresWith(job: Job, pod: Pod): number {
  return failuresBefore(pod) + Number(hasFailed(job, pod) && judgeFailure(job, pod).action !== 'Ignore');
}

/**
 * Plans the next step for a Job: pods to create and delete, finalizers to remove, and its status. Pure. Source: Kubernetes documentation,
 * "Jobs", and the API reference, "JobSpec v1 batch".
 */

import { backoffMs } from '../../lib/time/backoff.ts';
import { isInFuture, periodLeftMs } from '../../lib/time/stored-time.ts';
import type { Job } from '../../machinery/kinds/kind-types.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { isConditionTrue, isReady, withCondition } from '../../machinery/objects/conditions.ts';
import { timestamp } from '../../machinery/values/timestamps.ts';
import type { PlannedEvent } from '../context.ts';
import { isActive, isFinished, timeMs } from '../pod-state.ts';
import { endedMs, hasFailed, indexOf, isIndexed, isTracked, type NextPod } from './pods.ts';
import { earlySuccess } from './policies.ts';
import { type Tally, tally } from './tracking.ts';

type Status = NonNullable<Job['status']>;

export interface JobInput {
  job: Job;
  /** The Job's own pods, including finished ones and those being deleted. */
  pods: readonly Pod[];
  nowMs: number;
}

export interface JobPlan {
  create: NextPod[];
  /** Deleted because the job has failed; they count as failed. */
  delete: Pod[];
  /** Surplus pods, which are deleted without being counted. */
  withdraw: Pod[];
  release: Pod[];
  status: Status;
  events: PlannedEvent[];
  againMs?: number;
}

/** The most pods created at once. */
const burstMax = 500;
const firstDelayMs = 10_000;
const longestDelayMs = 600_000;

interface End {
  reason: string;
  message: string;
}

export function planJob(input: JobInput): JobPlan {
  const { job, pods, nowMs } = input;
  const { spec } = job;
  const counts = tally(job, pods);
  const active = pods.filter((pod) => isActive(pod) && isTracked(pod));
  // Surplus pods lose their finalizer first. If the leader dies before deleting them, they keep running untracked.
  const letGo = pods.filter((pod) => isActive(pod) && !isTracked(pod));
  const terminating = [...letGo, ...pods.filter((pod) => pod.metadata.deletionTimestamp && !isFinished(pod))];
  const status: Status = { ...job.status, ...counts.fields, conditions: job.status?.conditions };
  const plan: JobPlan = { create: [], delete: [], withdraw: letGo, release: counts.release, status, events: [] };
  const suspended = spec?.suspend === true;
  updateSuspension(input, plan);
  // A future start time comes from a wrong clock: restart the deadline.
  if (!suspended && isInFuture(timeMs(status.startTime) ?? Number.POSITIVE_INFINITY, nowMs)) status.startTime = timestamp(nowMs);

  const failure = failureOf(input, counts, plan);
  const success = failure ? undefined : successOf(job, counts, active.length);
  if (failure || success) {
    (failure ? plan.delete : plan.withdraw).push(...active);
    end(plan, { failure, success, pods: active.length + terminating.length + counts.held, nowMs });
  } else if (suspended) {
    plan.withdraw.push(...active);
  } else if (!job.metadata.deletionTimestamp) {
    planPods(input, { counts, active, terminating }, plan);
  }
  const toDelete = new Set([...plan.delete, ...plan.withdraw]);
  const left = active.filter((pod) => !toDelete.has(pod));
  status.active = left.length;
  status.ready = left.filter(isReady).length;
  status.terminating = new Set([...terminating, ...toDelete]).size;
  return plan;
}

function updateSuspension({ job: { spec, status: before }, nowMs }: JobInput, { status, events }: JobPlan): void {
  const was = before?.conditions?.find(({ type }) => type === 'Suspended')?.status === 'True';
  const is = spec?.suspend === true;
  if (was === is) return;
  const [reason, message] = is ? ['JobSuspended', 'Job suspended'] : ['JobResumed', 'Job resumed'];
  const condition = { type: 'Suspended', status: is ? 'True' : 'False', reason, message };
  status.conditions = withCondition(status.conditions, condition, nowMs);
  // The deadline starts again when the job resumes.
  if (is) delete status.startTime;
  else status.startTime = timestamp(nowMs);
  events.push({ type: 'Normal', reason: is ? 'Suspended' : 'Resumed', message });
}

function failureOf({ job, pods, nowMs }: JobInput, counts: Tally, plan: JobPlan): End | undefined {
  const { spec, status } = job;
  const decided = status?.conditions?.find(({ type, status: is }) => type === 'FailureTarget' && is === 'True');
  if (decided) return { reason: decided.reason ?? '', message: decided.message ?? '' };
  if (isConditionTrue(job, 'SuccessCriteriaMet')) return undefined;
  if (counts.failJob) return { reason: 'PodFailurePolicy', message: counts.failJob };
  const backoffLimit = spec?.backoffLimit ?? 6;
  if (counts.failed > backoffLimit || restartsSpent(job, pods, backoffLimit)) {
    return { reason: 'BackoffLimitExceeded', message: 'Job has reached the specified backoff limit' };
  }
  const startedMs = timeMs(plan.status.startTime);
  if (spec?.activeDeadlineSeconds != null && startedMs !== undefined && !spec.suspend) {
    const leftMs = startedMs + Number(spec.activeDeadlineSeconds) * 1000 - nowMs;
    if (leftMs <= 0) return { reason: 'DeadlineExceeded', message: 'Job was active longer than specified deadline' };
    again(plan, leftMs);
  }
  if (spec?.backoffLimitPerIndex == null) return undefined;
  if (spec.maxFailedIndexes != null && counts.failedIndexes.size > spec.maxFailedIndexes) {
    const message = 'Job has exceeded the specified maximal number of failed indexes';
    return { reason: 'MaxFailedIndexesExceeded', message };
  }
  const allEnded = counts.failedIndexes.size + counts.completed.size >= (spec.completions ?? 0);
  return allEnded && counts.failedIndexes.size > 0 ? { reason: 'FailedIndexes', message: 'Job has failed indexes' } : undefined;
}

/** Pods with the restart policy OnFailure do not fail, so their containers' restarts count. */
function restartsSpent({ spec }: Job, pods: readonly Pod[], limit: number): boolean {
  if (spec?.template?.spec?.restartPolicy !== 'OnFailure') return false;
  let restarts = 0;
  for (const { status } of pods) {
    if (status?.phase !== 'Running' && status?.phase !== 'Pending') continue;
    for (const { restartCount } of [...(status.initContainerStatuses ?? []), ...(status.containerStatuses ?? [])])
      restarts += restartCount;
  }
  return limit === 0 ? restarts > 0 : restarts >= limit;
}

function successOf(job: Job, counts: Tally, active: number): End | undefined {
  const { spec, status } = job;
  const decided = status?.conditions?.find(({ type, status: is }) => type === 'SuccessCriteriaMet' && is === 'True');
  if (decided) return { reason: decided.reason ?? '', message: decided.message ?? '' };
  const early = earlySuccess(job, counts.completed);
  if (early) return { reason: 'SuccessPolicy', message: early };
  // Without `completions` the job is done after the first success, but the other pods may finish.
  const done = spec?.completions == null ? counts.succeeded > 0 && active === 0 : counts.succeeded >= spec.completions;
  return done ? { reason: 'CompletionsReached', message: 'Reached expected number of succeeded pods' } : undefined;
}

/** Sets the reason for the end, and the final condition once all pods are gone and counted. */
function end(
  { status, events }: JobPlan,
  { failure, success, pods, nowMs }: { failure: End | undefined; success: End | undefined; pods: number; nowMs: number },
): void {
  const add = (type: string, { reason, message }: End) => {
    status.conditions = withCondition(status.conditions, { type, status: 'True', reason, message }, nowMs);
  };
  const uncounted = Object.keys(status.uncountedTerminatedPods ?? {}).length > 0;
  if (failure) add('FailureTarget', failure);
  if (success) add('SuccessCriteriaMet', success);
  if (pods > 0 || uncounted) return;
  // The API requires a start time, which a suspended job does not have.
  status.startTime ??= timestamp(nowMs);
  if (failure) {
    add('Failed', failure);
    events.push({ type: 'Warning', ...failure });
  }
  if (success) {
    add('Complete', success);
    status.completionTime = timestamp(Math.max(nowMs, timeMs(status.startTime) ?? 0));
    events.push({ type: 'Normal', reason: 'Completed', message: 'Job completed' });
  }
}

interface Present {
  counts: Tally;
  active: readonly Pod[];
  terminating: readonly Pod[];
}

function planPods(input: JobInput, present: Present, plan: JobPlan): void {
  const { job } = input;
  const { counts, active, terminating } = present;
  const { parallelism = 1, completions, podReplacementPolicy } = job.spec ?? {};
  const ended = counts.succeeded + counts.failedIndexes.size;
  const open = completions == null ? (counts.succeeded > 0 ? active.length : parallelism) : Math.max(0, completions - ended);
  const wanted = Math.min(parallelism, open);
  const taken = isIndexed(job) ? planIndexes(present, job, plan) : new Set<number>();
  const staying = active.filter((pod) => !plan.withdraw.includes(pod));
  if (staying.length > wanted) {
    plan.withdraw.push(...staying.toSorted(leastUsefulFirst).slice(0, staying.length - wanted));
    return;
  }
  const there = staying.length + (podReplacementPolicy === 'Failed' ? terminating.length : 0);
  const missing = Math.min(wanted - there, burstMax);
  if (missing <= 0) return;
  const perIndex = job.spec?.backoffLimitPerIndex != null;
  // Computed once for all indexes: a job may have thousands of them, and as many pods.
  const waitMs = perIndex ? 0 : delayMs(input, input.pods);
  if (waitMs > 0) {
    again(plan, waitMs);
    return;
  }
  if (!isIndexed(job)) {
    plan.create.push(...Array.from({ length: missing }, () => ({})));
    return;
  }
  const byIndex = perIndex ? Map.groupBy(input.pods, (pod) => indexOf(job, pod)) : undefined;
  // An index that backs off keeps its place, so that indexes start in order.
  let places = missing;
  for (let index = firstOpen(counts, 0); index < (completions ?? 0) && places > 0; index = firstOpen(counts, index + 1)) {
    if (taken.has(index)) continue;
    places--;
    const waitMs = delayMs(input, byIndex?.get(index) ?? []);
    if (waitMs > 0) again(plan, waitMs);
    else plan.create.push({ index, ...(perIndex ? { failures: counts.failures.get(index) ?? 0 } : {}) });
  }
}

/** The first index from `start` on that has neither succeeded nor failed. */
function firstOpen({ completed, failedIndexes }: Present['counts'], start: number): number {
  let index = completed.firstMissingFrom(start);
  while (failedIndexes.has(index)) index = completed.firstMissingFrom(failedIndexes.firstMissingFrom(index));
  return index;
}

/** Returns the indexes with a pod. Deletes duplicates, and pods whose index needs none. */
function planIndexes({ counts, active, terminating }: Present, job: Job, plan: JobPlan): Set<number> {
  const taken = new Set<number>();
  for (const pod of active) {
    const index = indexOf(job, pod);
    const useless = index === undefined || taken.has(index) || counts.completed.has(index) || counts.failedIndexes.has(index);
    if (useless) plan.withdraw.push(pod);
    else taken.add(index);
  }
  if (job.spec?.podReplacementPolicy === 'Failed') {
    for (const pod of terminating) taken.add(indexOf(job, pod) ?? -1);
  }
  return taken;
}

/** Milliseconds until a failed pod may be replaced: 10 s, doubled with each failure since the last success. */
function delayMs({ job, nowMs }: JobInput, pods: readonly Pod[]): number {
  const ends = pods
    .filter((pod) => pod.status?.phase === 'Succeeded' || hasFailed(job, pod))
    .map((pod) => ({ atMs: endedMs(pod), failed: hasFailed(job, pod) }))
    .sort((a, b) => b.atMs - a.atMs);
  const success = ends.findIndex(({ failed }) => !failed);
  const failures = success < 0 ? ends.length : success;
  if (failures === 0) return 0;
  const delay = backoffMs(failures - 1, firstDelayMs, longestDelayMs);
  return periodLeftMs(ends[0]?.atMs ?? 0, delay, nowMs);
}

function again(plan: JobPlan, ms: number): void {
  plan.againMs = Math.min(plan.againMs ?? ms, ms);
}

const usefulness = (pod: Pod) => [pod.spec?.nodeName, pod.status?.phase === 'Running', isReady(pod)].filter(Boolean).length;
const leastUsefulFirst = (a: Pod, b: Pod) =>
  usefulness(a) - usefulness(b) || (timeMs(b.metadata.creationTimestamp) ?? 0) - (timeMs(a.metadata.creationTimestamp) ?? 0);

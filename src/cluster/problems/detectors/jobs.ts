/** Jobs and CronJobs that have failed, or whose pods are failing, and CronJobs that cannot create their Jobs. */
import { lastScheduledMs } from '../../../controllers/cronjob/plan.ts';
import { dueBetween, parseSchedule } from '../../../controllers/cronjob/schedule.ts';
import { timeMs } from '../../../controllers/pod-state.ts';
import { explainedObject, type Problem } from '../../../machinery/diagnosis/problems.ts';
import type { CronJob, Job } from '../../../machinery/kinds/kind-types.ts';
import { conditionOf } from '../../../machinery/objects/conditions.ts';
import * as r from '../../../machinery/resources/resources.ts';
import { creationMs } from '../../../why/workloads/jobs.ts';
import type { Detector } from '../detector.ts';
import type { Facts } from '../facts.ts';
import { belongsToOrder, failingPods, type Owner, ownerOf } from '../failing-pods.ts';
import { podProblem } from './workloads.ts';

/** Older failures of Jobs without a CronJob are ignored. */
const failedJobMs = 86_400_000;
/** A CronJob that runs every minute may fail once. */
const failedRunMs = 2 * 60_000;

/** Runs may outlast a short interval on purpose. */
const overrunMs = 3_600_000;

interface Run extends Owner {
  atMs: number;
}

export const jobDetector: Detector = {
  name: 'jobs',
  area: 'workloads',
  resources: [r.jobs, r.cronJobs],
  async detect(facts) {
    const stuck = [...(await facts.once(failingPods)).values()].flatMap((failing) => {
      if (failing.resource === r.cronJobs) return { ...podProblem(failing), name: 'CronJobFailed' };
      return failing.resource === r.jobs ? podProblem(failing) : [];
    });

    const unsuccessful = await facts.derive(r.cronJobs, unsuccessfulRun);
    const failures = [
      ...(await facts.derive(r.jobs, failureOf, ['"Failed"'])),
      ...unsuccessful.flatMap((run) => deletedFailure(run, facts)),
    ];
    const unstarted = (await facts.derive(r.cronJobs, nextRun)).flatMap((run) => unstartedRun(run, facts));
    const newestFirst = failures.filter((failure) => isCurrent(failure, facts)).sort((a, b) => b.atMs - a.atMs);

    // The last problem of each object wins: a Job that is missing now, or else its earliest failure.
    const all = [...stuck, ...newestFirst.map(problemOf), ...unstarted];
    const byObject = new Map(all.map((problem) => [problem.about, problem]));
    const overruns = (await facts.derive(r.cronJobs, overtakingRun)).filter(({ atMs }) => atMs <= facts.nowMs).map(overrunOf);
    return [...byObject.values(), ...overruns.filter(({ about }) => !byObject.has(about))];
  },
};

function failureOf(job: Job): Run[] {
  const { namespace = '', name } = job.metadata;
  const failed = conditionOf(job, 'Failed');
  const atMs = timeMs(failed?.lastTransitionTime);
  if (failed?.status !== 'True' || atMs === undefined || belongsToOrder(job)) return [];

  const owner = ownerOf(job);
  return [owner?.resource === r.cronJobs ? { ...owner, atMs } : { resource: r.jobs, namespace, name, atMs }];
}

/** If a CronJob keeps no failed Jobs, only its status shows that its last run has not succeeded. */
function unsuccessfulRun({ metadata: { namespace = '', name }, spec, status }: CronJob): (Run & { isActive: boolean })[] {
  if (spec?.failedJobsHistoryLimit !== 0 && spec?.jobTemplate?.spec?.ttlSecondsAfterFinished == null) return [];

  const atMs = timeMs(status?.lastScheduleTime);
  if (atMs === undefined || (timeMs(status?.lastSuccessfulTime) ?? 0) >= atMs) return [];
  return [{ resource: r.cronJobs, namespace, name, atMs, isActive: Boolean(status?.active?.length) }];
}

/** While the next run is active, only the leader's record still shows the failure. */
function deletedFailure(run: Run & { isActive: boolean }, facts: Facts): Run[] {
  const atMs = run.isActive ? recordedSinceMs(run, facts) : run.atMs;
  return atMs !== undefined && atMs <= run.atMs ? [{ ...run, atMs }] : [];
}

/** Since when the CronJob's alert has been pending or firing. */
function recordedSinceMs(run: Run, facts: Facts): number | undefined {
  const { alerts, waiting = [] } = facts.once(facts.node.alerts);
  const { id } = explainedObject('workloads', r.cronJobs, run);
  return [...alerts.filter(({ endedMs }) => endedMs === undefined), ...waiting].find((one) => one.id === id)?.sinceMs;
}

const scheduleOf = (cronJob: CronJob) =>
  parseSchedule(cronJob.spec?.schedule ?? '', cronJob.spec?.timeZone, lastScheduledMs(cronJob));

/** None while the CronJob skips its runs on purpose. */
function nextRun(cronJob: CronJob): Run[] {
  const { metadata, spec, status } = cronJob;
  if (metadata.deletionTimestamp || spec?.suspend || (spec?.concurrencyPolicy === 'Forbid' && status?.active?.length)) return [];

  const lastMs = lastScheduledMs(cronJob);
  const atMs = lastMs && scheduleOf(cronJob).next(lastMs);
  return atMs ? [{ resource: r.cronJobs, namespace: metadata.namespace ?? '', name: metadata.name, atMs }] : [];
}

function unstartedRun(run: Run, facts: Facts): Problem[] {
  const dueMs = facts.nowMs - creationMs;
  const cronJob = run.atMs <= dueMs && facts.get(r.cronJobs, `${run.namespace}/${run.name}`);
  if (!cronJob) return [];

  // A run that was due while the CronJob was suspended is skipped after its deadline, and that is no failure.
  const deadline = cronJob.spec?.startingDeadlineSeconds;
  const isSkipped = deadline != null && !dueBetween(scheduleOf(cronJob), facts.nowMs - Number(deadline) * 1_000, dueMs);
  if (isSkipped && recordedSinceMs(run, facts) === undefined) return [];

  const problem = problemOf(run);
  return [{ ...problem, cause: `${problem.about} could not create the Job of its last run` }];
}

/** When a further run is due although the active one, or one before it, has not succeeded. `graceMs`: how long that is normal. */
function overtakingRun(cronJob: CronJob): (Run & { graceMs: number })[] {
  const { metadata, spec, status } = cronJob;
  const lastMs = timeMs(status?.lastScheduleTime);
  if (lastMs === undefined || !status?.active?.length || spec?.suspend || metadata.deletionTimestamp) return [];

  const { next } = scheduleOf(cronJob);
  const run = { resource: r.cronJobs, namespace: metadata.namespace ?? '', name: metadata.name };
  const nextMs = next(lastMs);
  if (nextMs === undefined) return [];

  // A Job with a deadline fails by itself, unless the next run replaces it first.
  const deadlineMs = Number(spec?.jobTemplate?.spec?.activeDeadlineSeconds ?? 0) * 1_000;
  if (deadlineMs > 0 && spec?.concurrencyPolicy !== 'Replace') return [];
  if (spec?.concurrencyPolicy === 'Forbid') return [{ ...run, atMs: nextMs, graceMs: overrunMs }];

  // The earlier runs may have been suspended, so the active one gets its whole interval.
  const firstMs = next(timeMs(status.lastSuccessfulTime) ?? timeMs(metadata.creationTimestamp) ?? lastMs);
  const atMs = firstMs && next(firstMs);
  return atMs ? [{ ...run, atMs, graceMs: Math.max(overrunMs, nextMs - lastMs) }] : [];
}

function overrunOf(run: Run & { graceMs: number }): Problem {
  const subject = explainedObject('workloads', r.cronJobs, run);
  return {
    ...subject,
    // `recordedSinceMs` must not take it for a failed run.
    id: `${subject.id}/overrun`,
    name: 'CronJobFailed',
    severity: 'critical',
    cause: `the runs of ${subject.about} do not finish before the next ones are due`,
    afterMs: run.graceMs,
    isTentative: true,
  };
}

function isCurrent({ resource, namespace, name, atMs }: Run, facts: Facts): boolean {
  if (resource === r.jobs) return facts.nowMs - atMs < failedJobMs;

  const cronJob = facts.get(r.cronJobs, `${namespace}/${name}`);
  if (!cronJob || cronJob.spec?.suspend) return false;
  return (timeMs(cronJob.status?.lastSuccessfulTime) ?? 0) < atMs;
}

function problemOf(failure: Run): Problem {
  const subject = {
    ...explainedObject('workloads', failure.resource, failure),
    severity: 'critical',
    sinceMs: failure.atMs,
  } as const;
  // A Job's failure is final, and its TTL may soon delete it.
  if (failure.resource === r.jobs) return { ...subject, name: 'JobFailed', cause: `${subject.about} has failed`, afterMs: 0 };
  return { ...subject, name: 'CronJobFailed', cause: `the last run of ${subject.about} has failed`, afterMs: failedRunMs };
}

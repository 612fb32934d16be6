/** Why a Job is not done, or has failed; when a CronJob runs next, and why it does not. */

import { lastScheduledMs } from '../../controllers/cronjob/plan.ts';
import { parseSchedule, type Schedule } from '../../controllers/cronjob/schedule.ts';
import { timeMs } from '../../controllers/pod-state.ts';
import { remedy } from '../../machinery/diagnosis/advice.ts';
import type { CronJob, Job } from '../../machinery/kinds/kind-types.ts';
import type { LabelSelector, Pod } from '../../machinery/kinds/types.ts';
import { isConditionTrue } from '../../machinery/objects/conditions.ts';
import { formatLabelSelector } from '../../machinery/objects/selectors.ts';
import * as r from '../../machinery/resources/resources.ts';
import { counted, durationText, listed, sinceText, withoutPeriod } from '../../machinery/values/words.ts';
import { errorsIn } from '../diagnosis/symptoms.ts';
import {
  type Cause,
  cause,
  type Diagnosis,
  type Explanation,
  fixesOf,
  joinDiagnoses,
  type Suggestion,
  withFindings,
} from '../explanation.ts';
import { excerptLinesMax, logExcerpt } from '../log-excerpt.ts';
import { unreadyPods, whyNotCreated, workloadDiagnosis, workloadPods } from '../pods/missing-pods.ts';
import type { Sources } from '../sources.ts';

/** The `managedBy` value of the built-in controller. */
const clusterOwn = 'kubernetes.io/job-controller';
/** The policy Allow lets one run overlap the next. */
const piledUpMin = 3;
/** The controller has created a run's Job by then. */
export const creationMs = 10_000;

export async function explainJob(job: Job, sources: Sources): Promise<Explanation> {
  const { spec, status } = job;
  const { succeeded = 0, failed = 0, active = 0, conditions = [] } = status ?? {};
  const holds = (type: string) => conditions.find((condition) => condition.type === type && condition.status === 'True');
  const wanted = spec?.completions ?? 1;
  const allowed = spec?.backoffLimitPerIndex == null ? ` (backoffLimit allows ${spec?.backoffLimit ?? 6})` : '';
  const tries = `${counted(failed, 'failure')}${allowed}`;
  const complete = holds('Complete');
  if (complete) {
    const why = [`${succeeded} of ${counted(wanted, 'pod')} succeeded`];
    return { ...(await hiddenErrors(job, sources)), state: 'complete', why, fixes: [] };
  }
  const over = holds('Failed') ?? holds('FailureTarget');
  if (over) {
    const why = [over.reason, withoutPeriod(over.message ?? '')].filter(Boolean).join(': ');
    const diagnosis = spec?.selector ? await lastFailure(job, sources) : {};
    if (over.reason === 'DeadlineExceeded' && spec?.activeDeadlineSeconds && !diagnosis.causes?.length) {
      const late = `it did not finish within its activeDeadlineSeconds of ${spec.activeDeadlineSeconds}`;
      diagnosis.causes = [
        cause('deadline-exceeded', late, remedy('raise-deadline', 'raise activeDeadlineSeconds if the work takes longer')),
      ];
    }

    const fixes = fixesOf(diagnosis.causes ?? []).map(thenRecreate);
    return {
      ...diagnosis,
      state: 'failed',
      why: [why, tries],
      fixes: fixes.length > 0 ? fixes : ['recreate it: a failed Job is not restarted'],
    };
  }
  if (spec?.managedBy && spec.managedBy !== clusterOwn) {
    const why = `it is managed by the controller ${spec.managedBy}, which is not built into Kontiki`;
    return { state: 'running', why: [why], fixes: ['start that controller'] };
  }
  if (spec?.suspend) return { state: 'suspended', why: ['it is suspended (spec.suspend): no pods are created'], fixes: [] };
  const pods = (await podsOf(job, sources))?.filter((pod) => pod.status?.phase !== 'Failed');
  const unready = await workloadPods(pods, sources);
  const earlier = failed > 0 ? await lastFailure(job, sources) : {};
  const why = `${succeeded} of ${counted(wanted, 'pod')} succeeded, ${active} running, ${tries}`;
  const unmade = active < Math.min(spec?.parallelism ?? 1, wanted - succeeded) ? await whyNotCreated(job, sources) : undefined;
  const pause =
    active === 0 && failed > 0 && !unmade ? ['the next retry is in back-off; the delay doubles with each failure'] : [];
  return {
    ...workloadDiagnosis(joinDiagnoses([unready, earlier]), unmade),
    state: 'running',
    why: [why, ...(unmade ? [unmade.why] : []), ...unready.why, ...pause],
    fixes: [...(unmade ? fixesOf([unmade]) : []), ...new Set([...unready.fixes, ...fixesOf(earlier.causes ?? [])])],
  };
}

export async function explainCronJob(job: CronJob, sources: Sources): Promise<Explanation> {
  const { schedule = '', timeZone, suspend, concurrencyPolicy = 'Allow' } = job.spec ?? {};
  const { lastScheduleTime, active = [] } = job.status ?? {};
  const { nowMs } = sources;
  const last = lastRunText(job, nowMs);
  if (suspend) return { state: 'suspended', why: ['it is suspended (spec.suspend)', last], fixes: [] };
  const times = parseSchedule(schedule, timeZone, lastScheduledMs(job));
  if (times.problem) return { state: 'waiting', why: [times.problem.message, last], fixes: ['correct its schedule or timeZone'] };
  const nextMs = times.next(nowMs);
  const next =
    nextMs === undefined
      ? `its schedule "${schedule}" never fires again`
      : `its next run is in ${durationText((nextMs - nowMs) / 1_000)} (schedule "${schedule}", time zone ${timeZone ?? 'UTC'})`;
  const busy = active.length > 0 && concurrencyPolicy !== 'Allow';
  const names = listed(active.map(({ name = '' }) => name));
  const rule = concurrencyPolicy === 'Forbid' ? 'the next run is skipped while it is running' : 'the next run replaces it';
  const runMs = times.next(lastScheduledMs(job) ?? nowMs) ?? nowMs;
  const isLate = nowMs - runMs >= creationMs && !(busy && concurrencyPolicy === 'Forbid');
  const unmade = (isLate && fullDiskCause(sources)) || (await whyNotCreated(job, sources, 'jobs'));
  // A run that has missed its deadline may have been skipped on purpose.
  const lacksJob = isLate && (unmade || job.spec?.startingDeadlineSeconds == null);
  const latest = await latestRun(job, sources);
  const explanation = {
    ...workloadDiagnosis(latest, unmade),
    state: active.length > 0 ? 'running' : lacksJob ? 'cannot create its Job' : (latest.state ?? 'waiting'),
    why: [
      ...(unmade ? [unmade.why] : []),
      ...latest.why,
      ...(lacksJob ? [`the run that was due ${sinceText(runMs, nowMs)} ago has no Job`] : []),
      next,
      last,
      ...(busy ? [`${names}: ${rule} (concurrencyPolicy ${concurrencyPolicy})`] : []),
    ],
    fixes: [...(unmade ? fixesOf([unmade]) : []), ...latest.fixes],
  };
  const dueMs = times.next(Date.parse((lastScheduleTime as string) ?? '') || nowMs);
  return withFindings(explanation, await overlaps(job, times, dueMs !== undefined && dueMs < nowMs, sources));
}

/** Only a scheduled run sets lastScheduleTime, but a manual one also sets lastSuccessfulTime. */
function lastRunText({ status }: CronJob, nowMs: number): string {
  const [scheduled, succeeded] = [status?.lastScheduleTime, status?.lastSuccessfulTime].map(
    (time) => time && sinceText(time as string, nowMs),
  );
  if (!scheduled) return `it has had no scheduled run yet${succeeded ? `; a manual run succeeded ${succeeded} ago` : ''}`;
  return `its last scheduled run was ${scheduled} ago${succeeded ? `; its last success was ${succeeded} ago` : ''}`;
}

function thenRecreate(fix: Suggestion): Suggestion {
  const then = '; then recreate the Job';
  return typeof fix === 'string' ? fix + then : { ...fix, text: fix.text + then };
}

/** A full disk also refuses the Event that would report it. */
function fullDiskCause(sources: Sources): Cause | undefined {
  const refusal = sources.diskPressure();
  if (!refusal) return undefined;
  return cause(
    'pods-refused',
    `jobs cannot be created: ${refusal}`,
    'free disk space; kontiki why node/NAME names the largest users',
  );
}

/** Runs that outlast the schedule's interval. `isOverdue`: the next run should have started. */
async function overlaps(job: CronJob, { next }: Schedule, isOverdue: boolean, sources: Sources): Promise<Diagnosis> {
  const { concurrencyPolicy, startingDeadlineSeconds } = job.spec ?? {};
  const { active = [], lastSuccessfulTime } = job.status ?? {};
  const found = (why: string, fix: string) => ({ causes: [cause('runs-overlap', why, fix)] });

  if (concurrencyPolicy === 'Forbid' && active.length > 0 && isOverdue) {
    const why = `runs are being skipped, because Job ${active[0]?.name} has not finished (concurrencyPolicy Forbid)`;
    return found(why, 'delete that Job if it hangs, and set activeDeadlineSeconds in the jobTemplate');
  }
  if (active.length > 1) {
    const why = `${active.length} of its Jobs run at the same time`;
    if (active.length < piledUpMin) return { notes: [why] };
    return found(why, 'set concurrencyPolicy to Forbid, or activeDeadlineSeconds in the jobTemplate');
  }
  const succeededMs = timeMs(lastSuccessfulTime);
  const hasLostRun = succeededMs === undefined || (next(succeededMs) ?? 0) < (lastScheduledMs(job) ?? 0);
  if (concurrencyPolicy === 'Replace' && hasLostRun) {
    const reasons = (await sources.events(job)).map(({ reason }) => reason);
    const why = `no run has finished${succeededMs ? ' lately' : ''}: each is deleted when the next one is due (concurrencyPolicy Replace)`;
    if (reasons.includes('SuccessfulDelete') && !reasons.includes('SawCompletedJob'))
      return found(why, 'run it less often, or use Forbid');
  }

  const isMissed = isOverdue && startingDeadlineSeconds !== undefined;
  return isMissed
    ? { notes: [`a run is overdue, and is skipped after its startingDeadlineSeconds of ${startingDeadlineSeconds}`] }
    : {};
}

/** What the pods of its latest run wait for, or why that run failed. */
async function latestRun(
  { metadata, status }: CronJob,
  sources: Sources,
): Promise<Omit<Explanation, 'state'> & { state?: string }> {
  const { namespace = '', uid } = metadata;
  const jobs = (await sources.list(r.jobs, { namespace }))?.filter(({ metadata: { ownerReferences = [] } }) =>
    ownerReferences.some((owner) => owner.uid === uid),
  );
  const startMs = (job: Job) => Date.parse(job.metadata.creationTimestamp ?? '');
  const [last] = (jobs ?? []).sort((a, b) => startMs(b) - startMs(a));
  if (!last) return { why: [], fixes: [] };
  const name = last.metadata.name;
  if (isConditionTrue(last, 'Failed')) {
    // The Job of a later run may have been deleted.
    if (Date.parse((status?.lastSuccessfulTime as string) ?? '') > startMs(last)) return { why: [], fixes: [] };
    const run = await explainJob(last, sources);
    const fixes = run.causes?.length ? fixesOf(run.causes) : [`fix the failing container: kubectl logs job/${name}`];
    return { ...joinDiagnoses([run]), state: 'last run failed', why: [`its last run ${name} failed: ${run.why[0]}`], fixes };
  }
  if (isConditionTrue(last, 'Complete')) return { ...(await hiddenErrors(last, sources)), why: [], fixes: [] };
  return workloadPods(await podsOf(last, sources), sources);
}

/** A script exits with 0 if its last command does, whatever has failed before. */
async function hiddenErrors(job: Job, sources: Sources): Promise<Diagnosis> {
  const pods = sources.nodeEvidence.isAvailable ? await podsOf(job, sources) : [];
  const pod = pods?.find(({ status }) => status?.phase === 'Succeeded');
  const container = pod?.spec?.containers[0]?.name;
  if (!pod || !container) return {};

  const { log = [] } = await sources.nodeEvidence.of(pod, { container, ended: true, log: true });
  if (errorsIn(log.slice(-excerptLinesMax)).length === 0) return {};
  const notes = [`pod ${pod.metadata.name} exited with 0, but its log ends with errors`];
  return { notes, log: logExcerpt(pod.metadata.name, container, log) };
}

async function lastFailure(job: Job, sources: Sources): Promise<Diagnosis> {
  const createdMs = ({ metadata }: Pod) => Date.parse(metadata.creationTimestamp ?? '');
  const failed = (await podsOf(job, sources))?.filter(({ status }) => status?.phase === 'Failed');
  const latest = failed?.sort((a, b) => createdMs(b) - createdMs(a)).slice(0, 1);
  return joinDiagnoses([await unreadyPods(latest, sources)]);
}

function podsOf({ metadata, spec }: Job, sources: Sources) {
  const labelSelector = formatLabelSelector(spec?.selector as LabelSelector);
  return sources.list(r.pods, { namespace: metadata.namespace ?? '', labelSelector });
}

/** Adds the causes that a node's evidence shows to the explanation of a pod's state. */

import type { RefusedRequest } from '../../machinery/diagnosis/decisions.ts';
import type { Container, ContainerStatus, Pod } from '../../machinery/kinds/types.ts';
import { afterExit } from '../../machinery/pods/after-exit.ts';
import type { Evidence } from '../../machinery/pods/evidence.ts';
import { quantityValue } from '../../machinery/values/quantity.ts';
import { counted, listed } from '../../machinery/values/words.ts';
import { refusedText } from '../decision-text.ts';
import { type Cause, cause, type Diagnosis, type Explanation, fixesOf, joinDiagnoses, withFindings } from '../explanation.ts';
import { logExcerpt } from '../log-excerpt.ts';
import type { Sources } from '../sources.ts';
import { endedRunCause, runningCause } from './container.ts';
import { limitFindings } from './limits.ts';
import { logFindings } from './log-errors.ts';
import { allContainers, allStatuses, type Termination } from './subject.ts';
import { sigtermText, terminationFindings } from './termination.ts';

/** Further containers of a pod are not examined. */
const containersMax = 4;
/** A container that has run this long since its restart has recovered. */
const recoveredMs = 300_000;
const repeatedRestartsMin = 3;
const repeatsWithinMs = 86_400_000;
/** No container starts with less. */
const memoryBytesMin = 1 << 20;
const restartReasons = ['CrashLoopBackOff', 'RunContainerError', 'PostStartHookError'];

export async function withDiagnosis(explanation: Explanation, pod: Pod, sources: Sources): Promise<Explanation> {
  const { metadata, spec, status } = pod;
  if (spec?.nodeName && metadata.deletionTimestamp) return withFindings(explanation, await terminationFindings(pod, sources));
  // With a reason, the node itself has ended the pod.
  if (!spec?.nodeName || status?.phase === 'Succeeded' || status?.reason) return explanation;

  const units = allContainers(pod).flatMap((container) => memoryUnitCause(container) ?? []);
  if (units.length > 0) return { ...explanation, causes: units, fixes: fixesOf(units) };
  if (!sources.nodeEvidence.isAvailable) return explanation;

  const statuses = allStatuses(pod).sort((a, b) => Number(a.ready) - Number(b.ready));
  const examined = statuses.filter((one) => one.state?.running || failedRun(pod, one, sources.nowMs)).slice(0, containersMax);
  const found = joinDiagnoses(
    await Promise.all([...examined.map((one) => diagnose(pod, one, sources)), limitFindings(pod, sources)]),
  );
  const refusals = forbiddenCause(pod, await sources.refusedRequests(pod));
  const causes = [...(found.causes ?? []), ...(explanation.causes ?? []), ...refusals];

  const hasFailure = found.checked !== undefined && status?.phase !== 'Failed';
  return { ...explanation, ...found, causes, fixes: causes.length > 0 || hasFailure ? fixesOf(causes) : explanation.fixes };
}

async function diagnose(pod: Pod, status: ContainerStatus, sources: Sources): Promise<Diagnosis> {
  const container = allContainers(pod).find(({ name }) => name === status.name);
  if (!container) return {};
  const events = await sources.events(pod);
  const subjectOf = async (end: Termination | undefined) => {
    const request = { container: container.name, ended: end !== undefined, log: true, listeners: true, process: true };
    return { pod, container, end, events, sources, evidence: await sources.nodeEvidence.of(pod, request) };
  };

  const end = failedRun(pod, status, sources.nowMs);
  const subject = await subjectOf(end);
  let found = end ? await endedRunCause(subject, end) : await runningCause(subject, status);
  if (!found && end && status.state?.running) found = await runningCause(await subjectOf(undefined), status);

  const causes = found ? [{ ...found, container: container.name }] : [];
  const { evidence } = subject;
  if (status.ready && !end) {
    const notes = evidence.ignoresSigterm ? [sigtermText(pod, container.name)] : [];
    return joinDiagnoses([{ causes, notes, unchecked: evidence.unchecked }, logFindings(subject)]);
  }

  const log = logExcerpt(pod.metadata.name, container.name, evidence.log ?? []);
  return { causes, log, health: 'suspect', checked: checkedIn(evidence), unchecked: evidence.unchecked };
}

export const keepsRestarting = (pod: Pod, nowMs: number): boolean =>
  allStatuses(pod).some((status) => status.restartCount >= repeatedRestartsMin && failedRun(pod, status, nowMs));

/** The end of the run that needs an explanation, if any. */
function failedRun(
  pod: Pod,
  { name, state, lastState, ready, restartCount }: ContainerStatus,
  nowMs: number,
): Termination | undefined {
  if (state?.waiting) return restartReasons.includes(state.waiting.reason ?? '') ? lastState?.terminated : undefined;
  if (state?.terminated) return state.terminated.exitCode === 0 && isMeantToEnd(pod, name) ? undefined : state.terminated;

  // A clean exit, as at a reboot, is a failure only if it repeats quickly.
  const { exitCode, reason, startedAt, finishedAt } = lastState?.terminated ?? {};
  const ranMs = Date.parse(finishedAt ?? '') - Date.parse(startedAt ?? '');
  const wasClean = exitCode === 0 && (ranMs > recoveredMs || (ready && restartCount === 1));

  // A leak ends each run after about the same time.
  const repeats =
    restartCount >= repeatedRestartsMin && ranMs < repeatsWithinMs && (reason === 'OOMKilled' || reason === 'Error');
  const hasRecovered = nowMs - Date.parse(state?.running?.startedAt ?? '') > Math.max(recoveredMs, repeats ? 2 * ranMs : 0);
  return hasRecovered || wasClean ? undefined : lastState?.terminated;
}

/** An init container that succeeds is done, whatever the pod's restart policy. A sidecar is not. */
function isMeantToEnd(pod: Pod, name: string): boolean {
  const container = allContainers(pod).find((one) => one.name === name);
  if (!container) return false;

  const isInit = pod.spec?.initContainers?.includes(container) && container.restartPolicy !== 'Always';
  return isInit || afterExit(pod.spec!, container, 0) === 'stays ended';
}

function checkedIn({ log, listeners, process }: Evidence): string[] {
  const parts = { log, program: process?.program, variables: process?.env, 'listening ports': listeners };
  return ['status', ...Object.entries(parts).flatMap(([name, facts]) => (facts ? name : []))];
}

function memoryUnitCause({ name, resources }: Container): Cause | undefined {
  const limit = resources?.limits?.memory;
  const bytes = limit ? quantityValue(limit) : 0;
  if (bytes === 0 || bytes >= memoryBytesMin) return undefined;
  const why = `the memory limit ${limit} of container ${name} means ${counted(bytes, 'byte')}`;
  return cause('memory-unit', why, 'write the memory limit with the unit Mi or Gi, such as 128Mi');
}

function forbiddenCause({ spec }: Pod, refused: readonly RefusedRequest[]): Cause[] {
  if (refused.length === 0) return [];
  const account = spec?.serviceAccountName ?? 'default';
  const binding = refused.every(({ namespace }) => namespace) ? 'Role and a RoleBinding' : 'ClusterRole and a ClusterRoleBinding';
  const why = `the API has refused its requests to ${listed([...new Set(refused.map(refusedText))])}`;
  return [cause('request-forbidden', why, `allow this for the ServiceAccount ${account} with a ${binding}, if it needs it`)];
}

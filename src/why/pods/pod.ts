/** Explains a pod's state: scheduling, waiting and terminated containers, and why it gets no traffic. */

import { remedy } from '../../machinery/diagnosis/advice.ts';
import { findingOn } from '../../machinery/diagnosis/findings.ts';
import type { ContainerStatus, Event, Pod } from '../../machinery/kinds/types.ts';
import { afterExit } from '../../machinery/pods/after-exit.ts';
import * as r from '../../machinery/resources/resources.ts';
import { counted, listed, sinceText, withoutPeriod } from '../../machinery/values/words.ts';
import { exitText } from '../decision-text.ts';
import { misnamedImage } from '../diagnosis/imported-images.ts';
import { withDiagnosis } from '../diagnosis/pod.ts';
import { isStarting } from '../diagnosis/runs.ts';
import type { Explanation } from '../explanation.ts';
import { cause, causedBy } from '../explanation.ts';
import { findingCode, findingFix } from '../finding-fixes.ts';
import { withMissingObjects } from '../missing-objects.ts';
import type { Sources } from '../sources.ts';
import { withWarning } from '../warnings.ts';
import { restartText, stuckContainer, warningOf } from './containers.ts';
import { currentPull, unusedPullSecrets } from './images.ts';
import { memoryGrowthText, memoryKillOf, windowOf } from './memory-kill.ts';
import { hasUnreadyNode, withOutsideWait } from './outside-storage.ts';
import { ended, leaving } from './pod-end.ts';
import { uncheckedTagNotes } from './unchecked-tags.ts';
import { pendingClaim, waiting } from './unplaced-pod.ts';
import { withVolumeFaults } from './volume-faults.ts';

export async function explainPod(pod: Pod, sources: Sources): Promise<Explanation> {
  const present = await presentState(pod, sources);
  const diagnosed = present.state === 'unknown' ? present : await withDiagnosis(present, pod, sources);
  const waits = await withOutsideWait(await withVolumeFaults(diagnosed, pod, sources), pod, sources);
  // What a lost node has reported last is outdated.
  const observed = present.state === 'unknown' || hasUnreadyNode(pod) ? waits : await withWarning(waits, pod, sources);
  const found = await withMissingObjects(observed, pod.metadata.namespace ?? '', sources);
  const tags = pod.spec?.nodeName ? uncheckedTagNotes(await sources.events(pod)) : [];
  const explanation = tags.length > 0 ? { ...found, notes: [...tags, ...(found.notes ?? [])] } : found;
  const killedMs = memoryKillOf(pod);
  const words = killedMs && memoryGrowthText(pod, killedMs, await sources.usage(pod, windowOf(killedMs).fromMs));
  return words ? { ...explanation, why: [...explanation.why, words] } : explanation;
}

async function presentState(pod: Pod, sources: Sources): Promise<Explanation> {
  const { spec, status, metadata } = pod;
  const phase = status?.phase ?? 'Pending';
  const loss = spec?.nodeName ? await sources.lossOf(spec.nodeName) : undefined;
  const lost = loss?.state === 'unreachable';
  if (metadata.deletionTimestamp) return leaving(pod, lost, sources.nowMs);
  if (!spec?.nodeName) return phase === 'Failed' ? ended(pod) : await waiting(pod, sources);
  if (phase === 'Succeeded' || phase === 'Failed') return ended(pod);
  if (loss?.state === 'removed' && phase === 'Running')
    return { state: 'unknown', why: [`its node ${spec.nodeName} is no longer in the cluster`], fixes: [] };
  if (lost) {
    const since = sinceText(loss.since, sources.nowMs);
    const isDaemon = metadata.ownerReferences?.some(({ kind, controller }) => controller && kind === 'DaemonSet');
    return {
      state: 'unknown',
      why: [`its node ${spec.nodeName} has been unreachable for ${since}`],
      fixes: [
        `bring the node back online${isDaemon ? '' : '; otherwise its controller, if it has one, recreates the pod on another node'}`,
      ],
    };
  }
  const events = await sources.events(pod);
  const containers = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])];
  const stuck = containers.filter(({ state }) => state?.waiting && !['PodInitializing'].includes(state.waiting.reason ?? ''));
  const restarted = containers.filter(({ restartCount }) => restartCount > 0);
  const sidecars = new Set(spec.initContainers?.flatMap(({ name, restartPolicy }) => (restartPolicy === 'Always' ? [name] : [])));
  const initializing = status?.initContainerStatuses?.find(({ name, state }) => state?.running && !sidecars.has(name));
  if (initializing) {
    const since = sinceText(initializing.state?.running?.startedAt, sources.nowMs);
    return {
      state: phase,
      why: [`its init container ${initializing.name} has been running for ${since}`],
      fixes: [`wait for that container to complete: kubectl logs ${metadata.name} -c ${initializing.name} shows its progress`],
    };
  }
  const isBeingCreated = containers.length === 0 || stuck.some(({ state }) => state?.waiting?.reason === 'ContainerCreating');
  const claim = isBeingCreated ? await pendingClaim(pod, sources) : undefined;
  if (claim) return { ...claim, state: phase };
  const pull = containers.some(({ state }) => state?.waiting) && currentPull(events);
  if (pull) return { state: 'starting', why: [pull.why], fixes: [pull.fix], isStuck: false };
  if (stuck.length > 0) {
    const node = await sources.find(r.nodes, undefined, spec.nodeName);
    const images = node?.status?.images?.flatMap(({ names }) => names ?? []) ?? [];
    const unusedSecrets = await unusedPullSecrets(pod, events, sources);
    const found = await Promise.all(
      stuck.map(async (container) => ({
        ...stuckContainer(pod, container, { events, images, unusedSecrets, nowMs: sources.nowMs }),
        ...(await misnamedImage(pod, container.name, sources)),
      })),
    );
    return {
      state: found[0]?.state ?? phase,
      why: found.map(({ why }) => why),
      fixes: [...new Set(found.flatMap(({ fix }) => fix ?? []))],
      causes: found.flatMap(({ code, why, fix }) => (code ? cause(code, why, fix) : [])),
    };
  }
  if (containers.every(({ state }) => state?.waiting)) {
    const event = warningOf(events);
    const why = event ? withoutPeriod(event.message ?? '') : `${spec.nodeName} has not started it yet`;
    if (!event) return { state: phase, why: [why], fixes: [] };
    const code = findingCode(findingOn(event));
    const fix = findingFix(findingOn(event), metadata.namespace ?? '');
    return code ? causedBy(phase, cause(code, why, fix)) : { state: phase, why: [why], fixes: fix ? [fix] : [] };
  }
  const restarts = restarted.map((container) => `container ${restartText(container, events, sources.nowMs)}`);
  const failedInit = status?.initContainerStatuses?.find(({ name, state }) => state?.terminated?.exitCode && !sidecars.has(name));
  if (failedInit) return { state: phase, why: [`its init container ${failedInit.name} has failed`, ...restarts], fixes: [] };
  const isOver = ({ name, state }: ContainerStatus) => {
    const container = [...(spec.initContainers ?? []), ...spec.containers].find((each) => each.name === name);
    return container && state?.terminated && afterExit(spec, container, state.terminated.exitCode) === 'stays ended';
  };
  const kept = containers.filter((each) => sidecars.has(each.name) || status?.containerStatuses?.includes(each));
  const unready = kept.filter((each) => !each.ready && !isOver(each) && each.state?.waiting?.reason !== 'PodInitializing');
  if (unready.length > 0) {
    const { event, probe } = failedCheck(events) ?? {};
    const names = listed(unready.map(({ name }) => name));
    const detail = probe
      ? `its ${probe.probe} probe failed: ${withoutPeriod(probe.answer)}`
      : withoutPeriod(event?.message ?? '');
    const why = event
      ? `${counted(unready.length, 'container')} not ready (${names}): ${detail}`
      : `${counted(unready.length, 'container')} not ready yet: ${names}`;
    if (isStarting(pod, sources.nowMs))
      return { state: 'running, not ready', why: [why], fixes: ['wait until its program has started'] };

    return { state: 'running, not ready', why: [why, ...restarts], fixes: [] };
  }
  const over = kept.filter(isOver);
  const left = listed(kept.flatMap((each) => (each.state?.running && !sidecars.has(each.name) ? [each.name] : [])));
  if (over.length > 0 && left) {
    const ends = over.map(
      ({ name, state }) => `${name} has terminated with ${exitText(state?.terminated?.exitCode ?? 0, undefined)}`,
    );
    const why = `${listed(ends)}, but the pod is still running ${left}`;
    const fix = remedy('make-sidecar', `make ${left} a sidecar: an init container with restartPolicy: Always`);
    return { ...causedBy('running', cause('sidecar-keeps-running', why, fix)), why: [why, ...restarts] };
  }
  const notReady = status?.conditions?.find(({ type, status }) => type === 'Ready' && status !== 'True');
  if (notReady) {
    const why = withoutPeriod(notReady.message ?? notReady.reason ?? 'its Ready condition is not True');
    return { state: 'running, not ready', why: [why, ...restarts], fixes: [] };
  }
  const since = sinceText(status?.startTime, sources.nowMs);
  return { state: 'running and ready', why: [`it has been on ${spec.nodeName} for ${since}`, ...restarts], fixes: [] };
}

/** The latest startup or readiness probe failure. A third-party kubelet's Events have only a message. */
function failedCheck(events: readonly Event[]): { event: Event; probe?: { probe: string; answer: string } } | undefined {
  for (const event of events) {
    const finding = findingOn(event);
    const probe = finding?.type === 'probe-failed' ? finding : undefined;
    if (event.reason === 'Unhealthy' && probe?.probe !== 'liveness') return { event, ...(probe && { probe }) };
  }
  return undefined;
}

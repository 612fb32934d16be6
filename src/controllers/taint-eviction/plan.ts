/** Computes when a pod must leave its node because of NoExecute taints. Pure. */

import { isInFuture } from '../../lib/time/stored-time.ts';
import type { Pod, Taint } from '../../machinery/kinds/types.ts';
import type { NodeHealthView } from '../../machinery/nodes/node-health.ts';
import { conditionOf } from '../../machinery/objects/conditions.ts';
import { kubernetesLagMs, secondsInKubernetes, toleratedSeconds } from '../../machinery/pods/tolerations.ts';
import { timeMs } from '../pod-state.ts';

/**
 * When the pod must be evicted (wall time in milliseconds); undefined when it can stay. That is at once if a taint is not tolerated,
 * otherwise after the shortest tolerationSeconds, counted from when the taint was added or the pod was assigned, whichever is later.
 */
export function evictionTimeMs(pod: Pod, taints: readonly Taint[], nowMs: number): number | undefined {
  if (pod.metadata.deletionTimestamp) return undefined;
  let soonestMs: number | undefined;
  for (const taint of taints) {
    if (taint.effect !== 'NoExecute') continue;
    const seconds = toleratedSeconds(pod.spec?.tolerations, taint);
    if (seconds === undefined) return nowMs;
    if (seconds === Number.POSITIVE_INFINITY) continue;
    const assigned = assignedMs(pod);
    const sinceMs = Math.max(timeMs(taint.timeAdded) ?? nowMs, isInFuture(assigned, nowMs) ? 0 : assigned);
    const atMs = sinceMs + seconds * 1000;
    soonestMs = Math.min(soonestMs ?? atMs, atMs);
  }
  return soonestMs;
}

/** The taint `unreachable`, dated so that the pod's toleration ends when it would in Kubernetes. */
export function withKubernetesTiming(taint: Taint, pod: Pod, nowMs: number): Taint {
  const ownSeconds = toleratedSeconds(pod.spec?.tolerations, taint) ?? 0;
  if (ownSeconds === Number.POSITIVE_INFINITY) return taint;

  const laterMs = kubernetesLagMs + (secondsInKubernetes(pod) - ownSeconds) * 1_000;
  return { ...taint, timeAdded: new Date((timeMs(taint.timeAdded) ?? nowMs) + laterMs).toISOString() };
}

/** Upper bound, even under load, for removing the taints of a node whose heartbeats have resumed. */
export const untaintMs = 2_000;

/** Extra grace for a flapping node, which was lost twice within minutes and recovered each time. */
const flappingGraceMs = 3_000;

/**
 * Adjusts the eviction time `atMs` for the node's current health: a node that just recovered keeps its pods, and a flapping one
 * is expected to recover.
 */
export function adjustedEvictionMs(
  atMs: number,
  health: Pick<NodeHealthView, 'verdict' | 'agentReady'> | undefined,
  isUnsteady = false,
): number {
  const latestMs = isUnsteady ? atMs + flappingGraceMs : atMs;
  return health?.verdict === 'alive' && health.agentReady ? latestMs + untaintMs : latestMs;
}

/**
 * A node's taints, each with the time it was added. Taints without a time (`kubectl taint`) or with a future one count from when
 * they were first seen. Timestamps have whole seconds, which could cost half of a 2 s toleration, so the time first seen is used
 * if it falls in the same second. `known`: the node's previous result.
 */
export function datedTaints(taints: readonly Taint[], known: readonly Taint[], nowMs: number): Taint[] {
  return taints.map((taint) => {
    const addedMs = timeMs(taint.timeAdded);
    const isDated = addedMs !== undefined && !isInFuture(addedMs, nowMs);
    const isSame = ({ key, value, effect, timeAdded }: Taint) => {
      if (key !== taint.key || value !== taint.value || effect !== taint.effect) return false;
      return !isDated || isWithinSecond(timeMs(timeAdded) ?? 0, addedMs);
    };
    const seen = known.find(isSame);
    if (seen) return seen;
    return isDated && !isWithinSecond(nowMs, addedMs) ? taint : { ...taint, timeAdded: new Date(nowMs).toISOString() };
  });
}

const isWithinSecond = (atMs: number, secondMs: number) => atMs >= secondMs && atMs < secondMs + 1_000;

/** When the pod was assigned to its node (wall time in milliseconds); it may have been created with one. */
function assignedMs(pod: Pod): number {
  const scheduled = conditionOf(pod, 'PodScheduled');
  const since = scheduled?.status === 'True' ? scheduled.lastTransitionTime : pod.metadata.creationTimestamp;
  return timeMs(since) ?? 0;
}

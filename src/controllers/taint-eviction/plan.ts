/** Computes when a pod must leave its node because of NoExecute taints. Pure. */

import { isInFuture } from '../../lib/stored-time.ts';
import { conditionOf } from '../../machinery/conditions.ts';
import type { NodeHealthView } from '../../machinery/node-health.ts';
import { toleratedSeconds } from '../../machinery/pods/tolerations.ts';
import type { Pod, Taint } from '../../machinery/types.ts';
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

/** The longest time that it takes, also on a busy machine, until the taints of a machine that is heard again are taken away. */
const untaintMs = 2_000;

/** A machine that was lost twice within minutes has come back each time, and gets this much longer for it. */
const unsteadyMs = 3_000;

/**
 * When the pod that is to go at `atMs` has to go with what is known of its machine now: one that has just come back keeps its pods, and one that
 * does so again and again is expected to.
 */
export function evictionWith(
  atMs: number,
  health: Pick<NodeHealthView, 'verdict' | 'agentReady'> | undefined,
  isUnsteady = false,
): number {
  const latestMs = isUnsteady ? atMs + unsteadyMs : atMs;
  return health?.verdict === 'alive' && health.agentReady ? latestMs + untaintMs : latestMs;
}

/**
 * The taints of a node, each with the time when it was added. `kubectl taint` writes none, so these count from when they were first seen, as do
 * those that a wrong clock has dated in the future. The others tell the second in which they were added. Of a toleration of two seconds up to one
 * would be lost, so the moment counts in which they were seen, if that was in the same second. `known`: the result for the node before.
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

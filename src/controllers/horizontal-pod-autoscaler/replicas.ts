/**
 * Computes the number of replicas for a measured load. Pure. Source: Kubernetes documentation, "Horizontal Pod Autoscaling", "Algorithm
 * details". All amounts are thousandths.
 */

import { periodLeftMs } from '../../lib/time/stored-time.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { conditionOf, isReady } from '../../machinery/objects/conditions.ts';
import { timeMs } from '../pod-state.ts';

/** The usage of a pod, measured over the `windowMs` that ended at `atMs` (wall time). */
export interface Sample {
  amount: number;
  atMs: number;
  windowMs: number;
}

/** The relative deviation from the target that causes no scaling. */
export interface Tolerance {
  up: number;
  down: number;
}

export interface PodLoad {
  /** Pods that are neither finished nor being deleted. */
  pods: readonly Pod[];
  samples: ReadonlyMap<string, Sample>;
  /** The desired replicas now. */
  current: number;
  tolerance: Tolerance;
  /** The ratio of the pods' load to the target. */
  ratioOf(amounts: ReadonlyMap<string, number>): number;
  /** The assumed amount of a pod without a measurement, when the load seems to allow fewer pods. */
  fullAmountOf(podName: string): number;
  /** CPU usage during startup is not load. */
  isCpu: boolean;
  nowMs: number;
}

const startingMs = 300_000;
const firstReadinessMs = 30_000;
/** Results that are this close to an integer are integers, apart from rounding. */
const roundingError = 1e-9;

/** `measured`: the amounts of the pods that were counted. Throws when there are none. */
export function replicasForPods(load: PodLoad): { replicas: number; measured: ReadonlyMap<string, number> } {
  const { pods, samples, current, tolerance, ratioOf, fullAmountOf, isCpu, nowMs } = load;
  const measured = new Map<string, number>();
  const missing: string[] = [];
  const starting: string[] = [];
  for (const pod of pods) {
    const { name } = pod.metadata;
    const sample = samples.get(name);
    if (pod.status?.phase === 'Pending') starting.push(name);
    else if (!sample) missing.push(name);
    else if (isCpu && isStarting(pod, sample, nowMs)) starting.push(name);
    else measured.set(name, sample.amount);
  }
  if (measured.size === 0) throw new Error('did not receive metrics for any ready pods');
  const ratio = ratioOf(measured);
  // Pods without a measurement count against a change.
  const all = new Map(measured);
  if (ratio > 1) for (const name of [...missing, ...starting]) all.set(name, 0);
  if (ratio < 1) for (const name of missing) all.set(name, fullAmountOf(name));
  const cautious = ratioOf(all);
  const turned = cautious > 1 !== ratio > 1;
  return { replicas: turned ? current : replicasForRatio(cautious, { count: all.size, current, tolerance }), measured };
}

/**
 * The number of pods for a load that `count` pods share. During a rollout there are more pods than desired, which must not increase the number. A load above
 * the target never removes pods, and one below never adds any.
 */
export function replicasForRatio(
  ratio: number,
  { count, current, tolerance }: { count: number; current: number; tolerance: Tolerance },
): number {
  // There are no pods yet that could share the load.
  if (current === 0) return roundUp(ratio);
  if (isTolerated(ratio, tolerance)) return current;
  if (ratio > 1) return Math.max(current, roundUp(ratio * Math.min(count, current)));
  return Math.min(current, roundUp(ratio * count));
}

/** The number of pods for an amount that all share, with `each` as the target for a pod. `running`: the number of pods that share it now. */
export function replicasForShares(
  amount: number,
  each: number,
  { running, current, tolerance }: { running: number; current: number; tolerance: Tolerance },
): number {
  return isTolerated(amount / (each * running), tolerance) ? current : roundUp(amount / each);
}

export function countReady(pods: readonly Pod[]): number {
  return pods.filter((pod) => pod.status?.phase === 'Running' && isReady(pod)).length;
}

function roundUp(value: number): number {
  return Math.ceil(value - roundingError);
}

function isTolerated(ratio: number, { up, down }: Tolerance): boolean {
  return ratio >= 1 - down - roundingError && ratio <= 1 + up + roundingError;
}

/** A restart does not count: overload causes restarts, and it is what an autoscaler is for. */
function isStarting(pod: Pod, { atMs, windowMs }: Sample, nowMs: number): boolean {
  const ready = conditionOf(pod, 'Ready');
  const startedMs = timeMs(pod.status?.startTime);
  if (!ready || startedMs === undefined) return true;
  const isUnready = ready.status === 'False';
  const changedMs = timeMs(ready.lastTransitionTime) ?? 0;
  if (periodLeftMs(startedMs, startingMs, nowMs) > 0) return isUnready || atMs < changedMs + windowMs;
  // It has not been ready since its start.
  return isUnready && startedMs + firstReadinessMs > changedMs;
}

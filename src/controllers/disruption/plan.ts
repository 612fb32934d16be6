/** What the status of a PodDisruptionBudget says. Pure. Source: Kubernetes documentation, "Specifying a Disruption Budget". */

import { periodLeftMs } from '../../lib/stored-time.ts';
import { isReady } from '../../machinery/conditions.ts';
import type { PodDisruptionBudget } from '../../machinery/kind-types.ts';
import { disruptionConditions } from '../../machinery/pods/disruption-budget.ts';
import { timestamp } from '../../machinery/timestamps.ts';
import type { Pod } from '../../machinery/types.ts';
import { amountOf } from '../amounts.ts';
import { timeMs } from '../pod-state.ts';

type Status = NonNullable<PodDisruptionBudget['status']>;

/** A pod that was to be evicted and still lives after that was not. */
export const evictionMs = 120_000;

export interface DisruptionPlan {
  status: Status;
  /** When an eviction counts as one that never came. */
  recountInMs: number | undefined;
  /** Names of pods whose eviction never came. */
  notDeleted: string[];
}

/** Whether the wanted number follows from the size of what controls the pods, and not from their number. */
export function needsScale({ spec }: PodDisruptionBudget): boolean {
  return spec?.maxUnavailable != null || typeof spec?.minAvailable === 'string';
}

/** `pods`: those that the selector chooses. `scale`: how many there should be. */
export function planDisruptions(budget: PodDisruptionBudget, pods: readonly Pod[], scale: number, nowMs: number): DisruptionPlan {
  const { metadata, spec = {} } = budget;
  const expectedPods = needsScale(budget) ? scale : pods.length;
  const staying = pods.filter((pod) => !pod.metadata.deletionTimestamp);
  const evicted = Object.entries((budget.status?.disruptedPods ?? {}) as unknown as Record<string, string>).filter(
    ([name, since]) => staying.some((pod) => isEvicted(pod, name, since)),
  );
  const leftMs = ([, since]: [string, string]) => periodLeftMs(timeMs(since) ?? 0, evictionMs, nowMs);
  const isUnderWay = (each: [string, string]) => leftMs(each) > 0;
  const underWay = evicted.filter(isUnderWay);
  const disruptedPods = Object.fromEntries(underWay);
  const currentHealthy = staying.filter((pod) => isReady(pod) && disruptedPods[pod.metadata.name] === undefined).length;
  const desiredHealthy = wanted(spec, expectedPods);
  const disruptionsAllowed = expectedPods > 0 ? Math.max(0, currentHealthy - desiredHealthy) : 0;
  const ends = underWay.map(leftMs);
  return {
    status: {
      currentHealthy,
      desiredHealthy,
      disruptionsAllowed,
      expectedPods,
      observedGeneration: metadata.generation,
      ...(underWay.length > 0 && { disruptedPods: disruptedPods as never }),
      conditions: disruptionConditions(budget, disruptionsAllowed, timestamp(nowMs)),
    },
    recountInMs: ends.length > 0 ? Math.min(...ends) : undefined,
    notDeleted: evicted.filter((each) => !isUnderWay(each)).map(([name]) => name),
  };
}

/** A pod that came after the eviction is another one of the same name, as StatefulSets make them. */
function isEvicted({ metadata }: Pod, name: string, since: string): boolean {
  return metadata.name === name && (timeMs(metadata.creationTimestamp) ?? 0) <= (timeMs(since) ?? 0);
}

/** Shares are rounded up, also that of those which may be missing. */
function wanted({ minAvailable, maxUnavailable }: NonNullable<PodDisruptionBudget['spec']>, expected: number): number {
  if (maxUnavailable != null) return Math.max(0, expected - amountOf(maxUnavailable, expected, Math.ceil));
  return minAvailable == null ? 0 : amountOf(minAvailable, expected, Math.ceil);
}

/** When nobody can tell how many pods there should be, none may go. */
export function failedStatus(budget: PodDisruptionBudget, why: string, nowMs: number): Status {
  const conditions = disruptionConditions(budget, 0, timestamp(nowMs), why);
  const none = { currentHealthy: 0, desiredHealthy: 0, expectedPods: 0 };
  return { ...none, ...budget.status, observedGeneration: budget.metadata.generation, disruptionsAllowed: 0, conditions };
}

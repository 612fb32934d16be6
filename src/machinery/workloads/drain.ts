/** Drains a cordoned node through the Eviction API, so PodDisruptionBudgets and last in-sync replicas hold it up. */
import type { Client } from '../client/client.ts';
import { keyOf } from '../client/informer-cache.ts';
import type { Pod } from '../kinds/types.ts';
import { conditionOf, isReady } from '../objects/conditions.ts';
import { controllerOf, isOver, podsLeft, podsToEvict } from '../pods/drain-pods.ts';
import { evictionRefusal } from '../pods/evictions.ts';
import { pods } from '../resources/resources.ts';

export interface RemainingPod {
  /** NAMESPACE/NAME. */
  pod: string;
  /** Why its eviction was refused. Missing while it terminates. */
  refusal?: string;
}

/** A pod that is not ready at this age no longer holds up the eviction of its workload's last ready pod. */
const startMs = 5 * 60_000;

/** Identifies the pod's ReplicaSet, StatefulSet or other controller. */
export const controllerKeyOf = (pod: Pod): string | undefined => controllerOf(pod)?.uid;

/** It is meant to run, and is not ready. */
export const isUnready = (pod: Pod): boolean => !pod.metadata.deletionTimestamp && !isOver(pod) && !isReady(pod);

export interface Drain {
  node: string;
  /** From `beginDrain`. */
  uids: readonly string[];
  /** Wall time. */
  nowMs: number;
}

const podsOn = async (client: Client, node: string, signal?: AbortSignal) =>
  (await client.list(pods, { fieldSelector: `spec.nodeName=${node}`, signal })).items;

/** Call it after the cordon. Resolves with the uids of the pods to evict. */
export async function beginDrain(client: Client, node: string, signal?: AbortSignal): Promise<string[]> {
  return podsToEvict(await podsOn(client, node, signal)).flatMap(({ metadata }) => metadata.uid ?? []);
}

/** Evicts what may leave now, and returns the pods that were still there. Repeat it until it returns none. */
export async function drainOnce(client: Client, { node, uids, nowMs }: Drain, signal?: AbortSignal): Promise<RemainingPod[]> {
  const leaving = podsLeft(await podsOn(client, node, signal), uids);
  const remaining: RemainingPod[] = [];

  for (const [namespace, own] of Map.groupBy(leaving, ({ metadata }) => metadata.namespace)) {
    const workloads = Map.groupBy((await client.list(pods, { namespace, signal })).items, controllerKeyOf);
    const evicted = new Set<string>();
    for (const pod of own) {
      const workload = controllerKeyOf(pod);
      const others = workload ? (workloads.get(workload) ?? []).filter((other) => keyOf(other) !== keyOf(pod)) : [];
      let refusal: string | undefined;
      if (!pod.metadata.deletionTimestamp) {
        const isHeld = awaitsReplacement(pod, others, evicted, nowMs);
        refusal = isHeld
          ? 'it is the last ready pod of its workload, and another is starting'
          : await evictionRefusal(client, pod, signal);
      }
      if (!refusal) evicted.add(keyOf(pod));
      remaining.push({ pod: keyOf(pod), ...(refusal && { refusal }) });
    }
  }
  return remaining;
}

/** Keeps a workload without a PodDisruptionBudget available. `evicted`: the `others` that are leaving this node. */
function awaitsReplacement(pod: Pod, others: readonly Pod[], evicted: ReadonlySet<string>, nowMs: number): boolean {
  const isLeaving = (other: Pod) => evicted.has(keyOf(other)) || other.metadata.deletionTimestamp !== undefined;
  if (!isReady(pod) || others.some((other) => isReady(other) && !isLeaving(other))) return false;

  return others.some((other) => {
    if (other.spec?.nodeName === pod.spec?.nodeName) return isLeaving(other) && !isOver(other);
    const isYoung = Math.abs(nowMs - Date.parse(other.metadata.creationTimestamp ?? '')) < startMs;
    return isUnready(other) && isYoung && conditionOf(other, 'PodScheduled')?.status !== 'False';
  });
}

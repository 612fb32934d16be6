/** Drains a cordoned node through the Eviction API, so PodDisruptionBudgets and last in-sync replicas hold it up. */
import type { Client, ListOptions } from '../client/client.ts';
import { keyOf } from '../client/informer-cache.ts';
import type { Pod } from '../kinds/types.ts';
import { conditionOf, isReady } from '../objects/conditions.ts';
import { evictionRefusal } from '../pods/evictions.ts';
import { isMirrorPod } from '../pods/mirror-pods.ts';
import { pods } from '../resources/resources.ts';
import { isGuardPod } from '../volumes/last-replica.ts';

export interface RemainingPod {
  /** NAMESPACE/NAME. */
  pod: string;
  /** Why its eviction was refused. Missing while it terminates. */
  refusal?: string;
}

/** A pod that is not ready at this age no longer holds up the eviction of its workload's last ready pod. */
const startMs = 5 * 60_000;

const controllerOf = ({ metadata }: Pod) => metadata.ownerReferences?.find(({ controller }) => controller);
const isFinished = ({ status }: Pod) => status?.phase === 'Succeeded' || status?.phase === 'Failed';

/** Identifies the pod's ReplicaSet, StatefulSet or other controller. */
export const controllerKeyOf = (pod: Pod): string | undefined => controllerOf(pod)?.uid;

/** It is meant to run, and is not ready. */
export const isUnready = (pod: Pod): boolean => !pod.metadata.deletionTimestamp && !isFinished(pod) && !isReady(pod);

/** DaemonSet pods and static pods stay. So do finished ones, for their logs, except the placeholder of a last in-sync replica. */
export function leavesInDrain(pod: Pod): boolean {
  const isOfDaemonSet = controllerOf(pod)?.kind === 'DaemonSet';
  return isGuardPod(pod) || !(isOfDaemonSet || isMirrorPod(pod) || isFinished(pod));
}

/** Evicts what may leave now, and returns the pods that were still there. It keeps no state: repeat it until it returns none. */
export async function drainOnce(client: Client, node: string, signal?: AbortSignal, nowMs = Date.now()): Promise<RemainingPod[]> {
  const list = async (options: ListOptions) => (await client.list(pods, { ...options, ...(signal && { signal }) })).items;
  const leaving = (await list({ fieldSelector: `spec.nodeName=${node}` })).filter(leavesInDrain);
  const remaining: RemainingPod[] = [];

  for (const [namespace, own] of Map.groupBy(leaving, ({ metadata }) => metadata.namespace)) {
    const workloads = Map.groupBy(await list({ namespace }), controllerKeyOf);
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
    if (other.spec?.nodeName === pod.spec?.nodeName) return isLeaving(other) && !isFinished(other);
    const isYoung = Math.abs(nowMs - Date.parse(other.metadata.creationTimestamp ?? '')) < startMs;
    return isUnready(other) && isYoung && conditionOf(other, 'PodScheduled')?.status !== 'False';
  });
}

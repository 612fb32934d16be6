/** Drains a cordoned node through the Eviction API, so PodDisruptionBudgets and last in-sync replicas hold it up. */
import type { Client } from '../client/client.ts';
import { keyOf } from '../client/informer-cache.ts';
import type { Pod } from '../kinds/types.ts';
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

/** DaemonSet pods and static pods stay. So do finished ones, for their logs, except the placeholder of a last in-sync replica. */
export function leavesInDrain(pod: Pod): boolean {
  const isOfDaemonSet = pod.metadata.ownerReferences?.some(({ controller, kind }) => controller && kind === 'DaemonSet');
  const isFinished = pod.status?.phase === 'Succeeded' || pod.status?.phase === 'Failed';
  return isGuardPod(pod) || !(isOfDaemonSet || isMirrorPod(pod) || isFinished);
}

/** Evicts what may leave now, and returns the pods that were still there. It keeps no state: repeat it until it returns none. */
export async function drainOnce(client: Client, node: string, signal?: AbortSignal): Promise<RemainingPod[]> {
  const { items } = await client.list(pods, { fieldSelector: `spec.nodeName=${node}`, ...(signal && { signal }) });
  const remaining: RemainingPod[] = [];

  for (const pod of items.filter(leavesInDrain)) {
    const refusal = pod.metadata.deletionTimestamp ? undefined : await evictionRefusal(client, pod, signal);
    remaining.push({ pod: keyOf(pod), ...(refusal && { refusal }) });
  }
  return remaining;
}

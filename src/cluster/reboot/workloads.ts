/** Whether the workloads of a node are as ready after its reboot as before. Pure. */

import { keyOf } from '../../machinery/client/informer-cache.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { isReady } from '../../machinery/objects/conditions.ts';
import { controllerKeyOf, isUnready } from '../../machinery/workloads/drain.ts';

/** See Turn.before. Pods are counted, not named, since a drain replaces them. */
export function unreadyCounts(node: string, pods: readonly Pod[]): Record<string, number> {
  const unready = Map.groupBy(pods.filter(isUnready), controllerKeyOf);
  const workloads = pods
    .filter((pod) => pod.spec?.nodeName === node && isReady(pod))
    .flatMap((pod) => controllerKeyOf(pod) ?? []);
  return Object.fromEntries(workloads.map((workload) => [workload, unready.get(workload)?.length ?? 0]));
}

/** The unready pods of the workloads that have more of them than `before`, as NAMESPACE/NAME. */
export function worsePods(before: Record<string, number>, pods: readonly Pod[]): string[] {
  const unready = Map.groupBy(pods.filter(isUnready), controllerKeyOf);
  return Object.entries(before).flatMap(([workload, count]) => {
    const now = unready.get(workload) ?? [];
    return now.length > count ? now.map(keyOf) : [];
  });
}

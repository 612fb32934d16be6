/** The pods that a drain evicts. Pure. It imports nothing, since browsers run it too. */
interface Pod {
  metadata: {
    name: string;
    namespace?: string;
    uid?: string;
    annotations?: Record<string, string>;
    ownerReferences?: { kind: string; controller?: boolean; uid?: string }[];
  };
  status?: { phase?: unknown };
}

export const controllerOf = ({ metadata }: Pod) => metadata.ownerReferences?.find(({ controller }) => controller);
export const isOver = ({ status }: Pod) => status?.phase === 'Succeeded' || status?.phase === 'Failed';
/** DaemonSet pods and static pods would restart on the same node. */
const stays = (pod: Pod) =>
  pod.metadata.annotations?.['kubernetes.io/config.mirror'] !== undefined || controllerOf(pod)?.kind === 'DaemonSet';

/** A completed placeholder whose eviction waits while the node has a last in-sync replica: src/machinery/volumes/last-replica.ts. */
const isReplicaGuard = ({ metadata }: Pod) => metadata.namespace === 'kube-system' && metadata.name.startsWith('replica-guard-');

export const podsToEvict = <T extends Pod>(pods: readonly T[]): T[] =>
  pods.filter((pod) => (!isOver(pod) || isReplicaGuard(pod)) && !stays(pod));

/**
 * Those that were there at the start. A pod that tolerates the cordon may be recreated on the node, and evicting that one too would
 * never end. The placeholder may appear later.
 */
export function podsLeft<T extends Pod>(pods: readonly T[], uidsAtStart: readonly string[]): T[] {
  const uids = new Set(uidsAtStart);
  return podsToEvict(pods).filter((pod) => uids.has(pod.metadata.uid ?? '') || isReplicaGuard(pod));
}

/** The pods that a drain evicts, and what is lost with them. Pure. */
interface Pod {
  metadata: {
    name: string;
    namespace?: string;
    annotations?: Record<string, string>;
    ownerReferences?: { kind: string; controller?: boolean }[];
  };
  spec?: Record<string, unknown>;
  status?: Record<string, unknown>;
}

const controllerOf = ({ metadata }: Pod) => metadata.ownerReferences?.find(({ controller }) => controller);
const isOver = ({ status }: Pod) => status?.phase === 'Succeeded' || status?.phase === 'Failed';
/** DaemonSet pods and static pods would restart on the same node. */
const stays = (pod: Pod) =>
  pod.metadata.annotations?.['kubernetes.io/config.mirror'] !== undefined || controllerOf(pod)?.kind === 'DaemonSet';

/** A completed placeholder whose eviction waits while the node has a last in-sync replica: src/machinery/volumes/last-replica.ts. */
const isReplicaGuard = ({ metadata }: Pod) => metadata.namespace === 'kube-system' && metadata.name.startsWith('replica-guard-');

export const podsToEvict = <T extends Pod>(pods: readonly T[]): T[] =>
  pods.filter((pod) => (!isOver(pod) || isReplicaGuard(pod)) && !stays(pod));

export const podsText = (count: number) => (count === 1 ? '1 pod' : `${count} pods`);

/** Describes the effect of a drain. `claims` are the PVCs with volumes on the node's disk, as `namespace/name`. */
export function drainText(node: string, all: readonly Pod[], claims: ReadonlySet<string>): string {
  const pods = podsToEvict(all).filter((pod) => !isReplicaGuard(pod));
  if (pods.length === 0) return `Drain ${node}? It will be cordoned; it has no pods to evict.`;
  const namesOf = (some: readonly Pod[]) => some.map(({ metadata }) => metadata.name).join(', ');
  const alone = pods.filter((pod) => !controllerOf(pod));
  const volumesOf = ({ spec }: Pod) =>
    (spec?.volumes ?? []) as { emptyDir?: object; persistentVolumeClaim?: { claimName: string } }[];
  const withFiles = pods.filter((pod) => volumesOf(pod).some(({ emptyDir }) => emptyDir));
  const bound = pods.filter((pod) =>
    volumesOf(pod).some(({ persistentVolumeClaim: of }) => of && claims.has(`${pod.metadata.namespace}/${of.claimName}`)),
  );
  return [
    `Cordon ${node} and evict ${podsText(pods.length)}?`,
    ...(alone.length > 0 ? [`These pods have no controller and will not be recreated: ${namesOf(alone)}.`] : []),
    ...(bound.length > 0
      ? [`These pods stay Pending until ${node} is uncordoned or you move their volumes: ${namesOf(bound)}.`]
      : []),
    ...(withFiles.length > 0 ? [`These pods lose their emptyDir data: ${namesOf(withFiles)}.`] : []),
  ].join(' ');
}

/** Which pods leave a machine that is drained, and what is lost with them. Pure. */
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
/** Those of DaemonSets and of the machine's own files would start there again. */
const stays = (pod: Pod) =>
  pod.metadata.annotations?.['kubernetes.io/config.mirror'] !== undefined || controllerOf(pod)?.kind === 'DaemonSet';

/** A completed placeholder whose eviction waits while the node has a last in-sync replica: src/machinery/volumes/last-replica.ts. */
const isReplicaGuard = ({ metadata }: Pod) => metadata.namespace === 'kube-system' && metadata.name.startsWith('replica-guard-');

export const leavingPods = <T extends Pod>(pods: readonly T[]): T[] =>
  pods.filter((pod) => (!isOver(pod) || isReplicaGuard(pod)) && !stays(pod));

export const podsText = (count: number) => (count === 1 ? '1 pod' : `${count} pods`);

/** What draining the machine would do. `claims` are those whose volumes are on its disk, as `namespace/name`. */
export function drainText(node: string, all: readonly Pod[], claims: ReadonlySet<string>): string {
  const pods = leavingPods(all).filter((pod) => !isReplicaGuard(pod));
  if (pods.length === 0) return `Give ${node} no new pods? It has none that would have to move.`;
  const namesOf = (some: readonly Pod[]) => some.map(({ metadata }) => metadata.name).join(', ');
  const alone = pods.filter((pod) => !controllerOf(pod));
  const volumesOf = ({ spec }: Pod) =>
    (spec?.volumes ?? []) as { emptyDir?: object; persistentVolumeClaim?: { claimName: string } }[];
  const withFiles = pods.filter((pod) => volumesOf(pod).some(({ emptyDir }) => emptyDir));
  const bound = pods.filter((pod) =>
    volumesOf(pod).some(({ persistentVolumeClaim: of }) => of && claims.has(`${pod.metadata.namespace}/${of.claimName}`)),
  );
  return [
    `Move ${podsText(pods.length)} of ${node} to other machines, and give it no new ones?`,
    ...(alone.length > 0 ? [`Nothing starts these again, so they end for good: ${namesOf(alone)}.`] : []),
    ...(bound.length > 0
      ? [`These wait until ${node} takes pods again, or until you move their volumes: ${namesOf(bound)}.`]
      : []),
    ...(withFiles.length > 0 ? [`What these have in emptyDir volumes is lost: ${namesOf(withFiles)}.`] : []),
  ].join(' ');
}

/** Which nodes keep a pod's images: those with a replica of its volumes, and those that were told to. Pure. */
import type { PersistentVolume } from '../kinds/kind-types.ts';
import type { Node, Pod } from '../kinds/types.ts';
import { isMirrorPod } from '../pods/mirror-pods.ts';
import { prefetchRequestOf } from '../pods/standby-images.ts';
import { outlivesPod } from './pod-claims.ts';
import { replicaNodesOf, replicaRecordOf } from './replica-record.ts';

/** The nodes with a replica of the volume. A released volume still names its former PVC, but serves no pod. */
export function replicaHoldersOf(volume: PersistentVolume): string[] {
  const record = volume.status?.phase === 'Bound' ? replicaRecordOf(volume) : undefined;
  return record ? replicaNodesOf(record) : [];
}

/** Whether `target` keeps the pod's images, and so may learn its pull secrets. `host` runs the pod; `volumes` are those of its PVCs. */
export function isStandbyFor(target: string, pod: Pod, host: Node | undefined, volumes: readonly PersistentVolume[]): boolean {
  const { metadata, spec, status } = pod;
  // A node can create mirror pods in any namespace.
  if (!host || spec?.nodeName === target || isMirrorPod(pod)) return false;
  if (prefetchRequestOf(host).get(target)?.includes(metadata.uid)) return true;

  // Until the pod runs, its own node pulls. Afterwards that node can pass the images on.
  return (
    status?.phase === 'Running' && volumes.some((volume) => outlivesPod(volume, pod) && replicaHoldersOf(volume).includes(target))
  );
}

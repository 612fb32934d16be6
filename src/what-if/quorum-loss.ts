/** Finds the pods that a lost quorum stops on the nodes that are still up. Pure. */
import type { CsiDriver, PersistentVolume } from '../machinery/kinds/kind-types.ts';
import type { Pod } from '../machinery/kinds/types.ts';
import { needsLease, ownPolicyOf } from '../machinery/pods/lease-loss.ts';
import { isAttachedExclusively } from '../machinery/volumes/exclusive-attachment.ts';
import { claimNamesOf } from '../machinery/volumes/pod-claims.ts';
import { replicaRecordOf } from '../machinery/volumes/replica-record.ts';

export interface Survivors {
  nodes: ReadonlySet<string>;
  pods: readonly Pod[];
}

/** `blocked`: pods that keep running, but whose writes wait for an in-sync replica that is down. */
export function stoppedWithoutQuorum(
  { nodes, pods }: Survivors,
  volumes: readonly PersistentVolume[],
  drivers: readonly CsiDriver[],
): { fenced: Pod[]; blocked: Pod[] } {
  const byClaim = new Map(
    volumes.map((volume) => [`${volume.spec?.claimRef?.namespace}/${volume.spec?.claimRef?.name}`, volume]),
  );
  const fenced: Pod[] = [];
  const blocked: Pod[] = [];

  for (const pod of pods) {
    const volumesOf = (claims: string[]) => claims.flatMap((claim) => byClaim.get(`${pod.metadata.namespace}/${claim}`) ?? []);
    const own = volumesOf(claimNamesOf(pod));
    const persistent = volumesOf((pod.spec?.volumes ?? []).flatMap((volume) => volume.persistentVolumeClaim?.claimName ?? []));
    const records = own.flatMap((volume) => replicaRecordOf(volume) ?? []);

    const hasAttached = own.some((volume) => isAttachedExclusively(volume, drivers));
    const reachesReplicas = records.every(({ current }) => current.every((node) => nodes.has(node)));
    const hasReplicaLease = reachesReplicas && persistent.some(replicaRecordOf) && !hasAttached && ownPolicyOf(pod) !== 'Stop';
    if (needsLease(pod, hasAttached || records.length > 0) && !hasReplicaLease) fenced.push(pod);
    else if (!reachesReplicas) blocked.push(pod);
  }
  return { fenced, blocked };
}

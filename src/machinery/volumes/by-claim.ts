/** Indexes to find a PVC's volumes and pods without a full scan: a cluster may have thousands of PVCs. */

import type { Informer } from '../client/informer.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../kinds/kind-types.ts';
import type { Pod } from '../kinds/types.ts';
import { claimKeysOf } from './pod-claims.ts';
import { aliasesOf, dataSourceOf, isSnapshot } from './snapshots.ts';

const claimIndex = 'claim';
const free = '';

/** The PVs that reference the PVC or snapshot with this key. */
export function volumesNaming(volumes: Informer<PersistentVolume>, key: string): PersistentVolume[] {
  volumes.addIndex(claimIndex, (volume) => {
    const { claimRef } = volume.spec ?? {};
    return claimRef ? [`${claimRef.namespace}/${claimRef.name}`, ...aliasesOf(volume)] : [free];
  });
  return volumes.byIndex(claimIndex, key);
}

/** The available PVs, and those that reference one of these PVCs or its data source. */
export function volumesFor(volumes: Informer<PersistentVolume>, claims: readonly PersistentVolumeClaim[]): PersistentVolume[] {
  const keys = claims.flatMap((claim) => {
    const { namespace, name } = claim.metadata;
    return [name, dataSourceOf(claim)?.name ?? name].map((each) => `${namespace}/${each}`);
  });
  return [...new Set([...keys, free].flatMap((key) => volumesNaming(volumes, key)))];
}

/** The PVC through which pods use the volume. A snapshot and a released volume have none, though another PVC may have that name. */
export function usingClaimOf(volume: PersistentVolume): { namespace: string; name: string } | undefined {
  const { namespace = '', name } = volume.spec?.claimRef ?? {};
  return name && !isSnapshot(volume) && volume.status?.phase !== 'Released' ? { namespace, name } : undefined;
}

/** The pods that reference the PVC with this key, including unscheduled and terminated ones. */
export function podsNaming(pods: Informer<Pod>, key: string): Pod[] {
  pods.addIndex(claimIndex, claimKeysOf);
  return pods.byIndex(claimIndex, key);
}

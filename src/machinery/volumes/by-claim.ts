/** Finds the volumes and pods that matter to a claim without a look at those of all other claims: a cluster may have thousands. */

import type { Informer } from '../client/informer.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../kind-types.ts';
import type { Pod } from '../types.ts';
import { claimKeysOf } from './pod-claims.ts';
import { dataSourceOf } from './snapshots.ts';

const claimIndex = 'claim';
const free = '';

/** The volumes that name the claim or snapshot with this key. */
export function volumesNaming(volumes: Informer<PersistentVolume>, key: string): PersistentVolume[] {
  volumes.addIndex(claimIndex, ({ spec }) => [spec?.claimRef ? `${spec.claimRef.namespace}/${spec.claimRef.name}` : free]);
  return volumes.byIndex(claimIndex, key);
}

/** The free volumes, and those that name one of these claims or what it is to be a copy of. */
export function volumesFor(volumes: Informer<PersistentVolume>, claims: readonly PersistentVolumeClaim[]): PersistentVolume[] {
  const keys = claims.flatMap((claim) => {
    const { namespace, name } = claim.metadata;
    return [name, dataSourceOf(claim)?.name ?? name].map((each) => `${namespace}/${each}`);
  });
  return [...new Set([...keys, free])].flatMap((key) => volumesNaming(volumes, key));
}

/** The pods that name the claim with this key, also those that wait for a machine or have ended. */
export function podsNaming(pods: Informer<Pod>, key: string): Pod[] {
  pods.addIndex(claimIndex, claimKeysOf);
  return pods.byIndex(claimIndex, key);
}

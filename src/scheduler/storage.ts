/** Claims, volumes and classes as filters see them, and how a pod's claims can be served on a node. Pure. */
import type { PersistentVolume, PersistentVolumeClaim, StorageClass } from '../machinery/kind-types.ts';
import { isAllowedOn, storageClassOf, waitsForPod } from '../machinery/storage-classes.ts';
import type { Node, Pod } from '../machinery/types.ts';
import { fittingVolumes, isKeptFor, isReachable, selectedNode } from '../machinery/volumes/binding.ts';
import { isMade, localVolumeOf } from '../machinery/volumes/local.ts';
import { claimNamesOf } from '../machinery/volumes/pod-claims.ts';
import { dataSourceOf, sourceVolume } from '../machinery/volumes/snapshots.ts';

export interface Storage {
  claim(namespace: string, name: string): PersistentVolumeClaim | undefined;
  volume(name: string): PersistentVolume | undefined;
  /** Gives at least the free volumes, and those that name the claim or what it is to be a copy of. */
  volumes(claim: PersistentVolumeClaim): readonly PersistentVolume[];
  storageClass(name: string): StorageClass | undefined;
  /** How many volumes of a storage driver the node can have; undefined: any number. */
  volumesMax(driver: string, node: string): number | undefined;
  /** Whether the node lacks a storage driver that wants no pods where it does not run. */
  isMissing(driver: string, node: string): boolean;
  /** Whether a driver has room for the claim on the node, as far as it tells. */
  hasRoom(claim: PersistentVolumeClaim, storageClass: StorageClass, node: Node): boolean;
  /** The bytes that a driver has left on the node for volumes of the class; undefined when it does not tell. */
  roomFor(storageClass: StorageClass, node: Node): number | undefined;
  /** The node has recently failed to create a volume for the claim. */
  hasRefused(claim: PersistentVolumeClaim, node: string): boolean;
}

/** The storage for clusters without volumes. */
export const noStorage: Storage = {
  claim: () => undefined,
  volume: () => undefined,
  volumes: () => [],
  storageClass: () => undefined,
  volumesMax: () => undefined,
  isMissing: () => false,
  hasRoom: () => true,
  roomFor: () => undefined,
  hasRefused: () => false,
};

/** The volume for a claim on a node: an existing one, or a new one. */
export interface Provision {
  claim: PersistentVolumeClaim;
  volume?: PersistentVolume;
}

export type NodeRefusal = 'NoVolume' | 'NoRoom';

/** What a claim could get, whichever node is chosen. */
export interface Offer {
  claim: PersistentVolumeClaim;
  /** The best first. */
  volumes: readonly PersistentVolume[];
  /** The claim will be bound to one of these, if there are any: somebody keeps them for it, or another pod has taken one. */
  kept: readonly PersistentVolume[];
}

export function offerFor(claim: PersistentVolumeClaim, storage: Storage): Offer {
  const volumes = claim.metadata.annotations?.[selectedNode] ? [] : fittingVolumes(claim, storage.volumes(claim));
  const kept = volumes.filter((volume) => isKeptFor(volume, claim) && (!localVolumeOf(volume) || isMade(volume)));
  return { claim, volumes, kept };
}

/** A volume for each claim, or the reason why not all can be served. */
export function provisionsOn(node: Node, offers: readonly Offer[], storage: Storage): readonly Provision[] | NodeRefusal {
  const taken = new Set<PersistentVolume>();
  const provisions: Provision[] = [];
  for (const { claim, volumes, kept } of offers) {
    const chosen = claim.metadata.annotations?.[selectedNode];
    if (chosen && chosen !== node.metadata.name) return 'NoVolume';
    if (kept.length > 0 && !kept.some((volume) => isReachable(volume, node))) return 'NoVolume';
    const volume = volumes.find((one) => !taken.has(one) && isReachable(one, node));
    if (volume) taken.add(volume);
    else {
      const storageClass = storage.storageClass(storageClassOf(claim));
      if (!canProvision(storageClass, node) || !hasSource(claim, node, storage)) return 'NoVolume';
      if (storage.hasRefused(claim, node.metadata.name) || !storage.hasRoom(claim, storageClass, node)) return 'NoRoom';
    }
    provisions.push({ claim, ...(volume ? { volume } : {}) });
  }
  return provisions;
}

/** The pod's claims that get their volume only when it has a node. */
export function waitingClaims(pod: Pod, storage: Storage): PersistentVolumeClaim[] {
  const claims = claimNamesOf(pod).flatMap((name) => storage.claim(pod.metadata.namespace ?? '', name) ?? []);
  return claims.filter((claim) => isWaiting(claim, storage));
}

/** One that names its volume gets that one at once, whatever its class says. */
export function isWaiting(claim: PersistentVolumeClaim, storage: Storage): boolean {
  return !claim.spec?.volumeName && waitsForPod(storage.storageClass(storageClassOf(claim)));
}

/** A copy of a volume on a machine's disk is made there. */
function hasSource(claim: PersistentVolumeClaim, node: Node, storage: Storage): boolean {
  const original = dataSourceOf(claim) && sourceVolume(claim, storage.volumes(claim));
  const local = original && localVolumeOf(original);
  return !local || local.node === node.metadata.name;
}

function canProvision(storageClass: StorageClass | undefined, node: Node): storageClass is StorageClass {
  if (!storageClass || storageClass.provisioner === 'kubernetes.io/no-provisioner') return false;
  return isAllowedOn(storageClass, node);
}

/**
 * Snapshots of `local` volumes (snapshot.storage.k8s.io), and volumes cloned from snapshots or other volumes. A snapshot's data
 * is its own PersistentVolume on the same disk, which references the VolumeSnapshot instead of a PVC. Pure.
 */
import type { PersistentVolume, PersistentVolumeClaim } from '../kinds/kind-types.ts';
import type { KubeObject } from '../kinds/types.ts';
import type { Resource } from '../resources/resources.ts';

export const snapshotGroup = 'snapshot.storage.k8s.io';

/** The annotation of a PersistentVolume yet to be provisioned, with the name of the one that it clones. */
export const copyOf = 'kontiki.io/copy-of';
/** The UID of that volume. Old snapshots lack it. */
export const copyOfUid = 'kontiki.io/copy-of-uid';
/** The node to which the move of a new clone was begun. If the clone is neither there nor moving, that move has failed. */
export const cloneTarget = 'kontiki.io/clone-to';
/** Marks the retained volume of a deleted VolumeSnapshot, whose name may now belong to another snapshot. */
export const snapshotDeleted = 'kontiki.io/snapshot-deleted';
/** The pre-provisioned VolumeSnapshots that are bound to the volume, as NAMESPACE/NAME, comma-separated. */
export const snapshotAliases = 'kontiki.io/snapshot-aliases';

/** The annotations of a volume that is to clone this one. */
export const cloneAnnotations = ({ metadata: { name, uid } }: PersistentVolume): Record<string, string> => ({
  [copyOf]: name,
  ...(uid && { [copyOfUid]: uid }),
});

export interface SnapshotError {
  message?: string;
  time?: string;
}

export interface VolumeSnapshot extends KubeObject {
  spec: {
    source: { persistentVolumeClaimName?: string; volumeSnapshotContentName?: string };
    volumeSnapshotClassName?: string;
  };
  status?: {
    boundVolumeSnapshotContentName?: string;
    creationTime?: string;
    readyToUse?: boolean;
    restoreSize?: string;
    error?: SnapshotError;
  };
}

export interface VolumeSnapshotContent extends KubeObject {
  spec: {
    deletionPolicy: 'Delete' | 'Retain';
    driver: string;
    source: { volumeHandle?: string; snapshotHandle?: string };
    sourceVolumeMode?: string;
    volumeSnapshotClassName?: string;
    volumeSnapshotRef: { apiVersion?: string; kind?: string; name: string; namespace: string; uid?: string };
  };
  status?: {
    snapshotHandle?: string;
    creationTime?: number | bigint;
    readyToUse?: boolean;
    restoreSize?: number;
    error?: SnapshotError;
  };
}

export interface VolumeSnapshotClass extends KubeObject {
  driver: string;
  deletionPolicy: 'Delete' | 'Retain';
  parameters?: Record<string, string>;
}

function kind<T extends KubeObject>(kind: string, resource: string, namespaced: boolean): Resource<T> {
  return { group: snapshotGroup, version: 'v1', resource, kind, namespaced };
}
export const volumeSnapshots = kind<VolumeSnapshot>('VolumeSnapshot', 'volumesnapshots', true);
export const volumeSnapshotContents = kind<VolumeSnapshotContent>('VolumeSnapshotContent', 'volumesnapshotcontents', false);
export const volumeSnapshotClasses = kind<VolumeSnapshotClass>('VolumeSnapshotClass', 'volumesnapshotclasses', false);

/** Whether the volume holds a snapshot. */
export function isSnapshot({ spec }: PersistentVolume): boolean {
  return spec?.claimRef?.kind === volumeSnapshots.kind;
}

export function aliasesOf(volume: PersistentVolume): string[] {
  return (isSnapshot(volume) && volume.metadata.annotations?.[snapshotAliases]?.split(',')) || [];
}

export function dataSourceOf({ spec }: PersistentVolumeClaim) {
  return spec?.dataSourceRef ?? spec?.dataSource ?? undefined;
}

/** Whether a volume populator provides the PVC's volume. */
export function needsPopulator(claim: PersistentVolumeClaim): boolean {
  const { kind } = dataSourceOf(claim) ?? {};
  return kind !== undefined && kind !== 'PersistentVolumeClaim' && kind !== volumeSnapshots.kind;
}

/** Whether this is a clone that its PVC has not got yet. It may still be on its source's node. */
export function isUnboundClone({ metadata, spec, status }: PersistentVolume): boolean {
  const isUnbound = metadata.name === `pvc-${spec?.claimRef?.uid}` && (status?.phase ?? 'Pending') === 'Pending';
  return isUnbound && metadata.annotations?.[copyOf] !== undefined;
}

/** The PV that a PVC is to be cloned from; undefined when there is none yet. */
export function sourceVolume(claim: PersistentVolumeClaim, volumes: readonly PersistentVolume[]): PersistentVolume | undefined {
  const source = dataSourceOf(claim);
  if (!source) return undefined;

  const key = `${claim.metadata.namespace}/${source.name}`;
  const [found, ...others] = volumes.filter((volume) => {
    const { metadata, spec, status } = volume;
    const { kind, name, namespace } = spec?.claimRef ?? {};
    const isOwn = `${namespace}/${name}` === key && !metadata.annotations?.[snapshotDeleted];
    const isSame = kind === source.kind && (isOwn || aliasesOf(volume).includes(key));
    const isFormer = status?.phase === 'Released' || status?.phase === 'Failed';
    return isSame && status?.phase !== 'Available' && !isFormer && !metadata.deletionTimestamp;
  });
  // Of several, one belongs to a deleted object of that name, and is about to be marked.
  return others.length === 0 && found?.status?.phase === 'Bound' ? found : undefined;
}

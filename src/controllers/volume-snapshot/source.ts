/** Resolves a VolumeSnapshot's source and class. Pure. Source: Kubernetes documentation, "Volume Snapshots". */
import type { PersistentVolume, PersistentVolumeClaim } from '../../machinery/kinds/kind-types.ts';
import { localDriver, localProvisioner } from '../../machinery/volumes/local.ts';
import {
  dataSourceOf,
  type VolumeSnapshot,
  type VolumeSnapshotClass,
  type VolumeSnapshotContent,
  volumeSnapshots,
} from '../../machinery/volumes/snapshots.ts';

/** Keeps a snapshot until its content is handled. */
export const boundFinalizer = 'snapshot.storage.kubernetes.io/volumesnapshot-bound-protection';
/** The upstream snapshot controller puts it on every snapshot that it manages. */
export const upstreamFinalizer = 'snapshot.storage.kubernetes.io/volumesnapshot-as-source-protection';
/** Keeps a content until the driver has deleted its snapshot. */
export const contentFinalizer = 'snapshot.storage.kubernetes.io/volumesnapshotcontent-bound-protection';
/** With this annotation of a content, the snapshot controller tells the driver that the snapshot no longer needs it. */
export const beingDeleted = 'snapshot.storage.kubernetes.io/volumesnapshot-being-deleted';
export const defaultClass = 'snapshot.storage.kubernetes.io/is-default-class';

export interface Known {
  classes: readonly VolumeSnapshotClass[];
  contents: readonly VolumeSnapshotContent[];
  /** The PVCs in the snapshot's namespace. */
  claims: readonly PersistentVolumeClaim[];
  volumes: readonly PersistentVolume[];
}

export interface Source {
  snapshotClass: VolumeSnapshotClass;
  /** The PVC's volume. */
  original: PersistentVolume;
}

/** A class or content may name the built-in driver as StorageClasses do, since the two names are the same for CSI drivers. */
export const driverOf = ({ driver }: { driver: string }): string => (driver === localProvisioner ? localDriver : driver);

export const isDefault = ({ metadata }: VolumeSnapshotClass): boolean => metadata.annotations?.[defaultClass] === 'true';

/** Whether the content is bound to the snapshot. */
export function isOf({ metadata, spec }: VolumeSnapshotContent, snapshot: VolumeSnapshot): boolean {
  const { uid } = spec.volumeSnapshotRef;
  const named = snapshot.spec.source.volumeSnapshotContentName;
  const isWanted = named ? named === metadata.name : spec.source.volumeHandle !== undefined;
  return uid !== undefined && uid === snapshot.metadata.uid && isWanted;
}

/** Whether the content is deleted, and its driver may act on that. `snapshot`: the one that it is bound to. */
export function isEnding({ metadata }: VolumeSnapshotContent, snapshot: VolumeSnapshot | undefined): boolean {
  if (!metadata.deletionTimestamp) return false;
  // Backup tools copy the annotations of contents.
  return !snapshot || (snapshot.metadata.deletionTimestamp !== undefined && metadata.annotations?.[beingDeleted] !== undefined);
}

/** Whether a PVC is still to be restored from the snapshot, which must be kept until then. */
export function isNeeded({ metadata: { name } }: VolumeSnapshot, claims: Known['claims']): boolean {
  return claims.some((claim) => {
    const source = dataSourceOf(claim);
    const isWaiting = claim.status?.phase === 'Pending' && !claim.metadata.deletionTimestamp;
    return isWaiting && source?.kind === volumeSnapshots.kind && source.name === name;
  });
}

/** The source of a PVC snapshot, or why it cannot be taken now. */
export function sourceOf({ spec }: VolumeSnapshot, { classes, claims, volumes }: Known): Source | { message: string } {
  const { volumeSnapshotClassName: name, source } = spec;
  const claimName = source.persistentVolumeClaimName;
  const claim = claims.find(({ metadata }) => metadata.name === claimName);
  // A PVC may name a volume that belongs to another one.
  const original = volumes.find(
    (volume) => volume.metadata.name === claim?.spec?.volumeName && volume.spec?.claimRef?.uid === claim.metadata.uid,
  );
  const named = name ? classes.find(({ metadata }) => metadata.name === name) : undefined;
  if (name && !named) return { message: `VolumeSnapshotClass "${name}" not found` };
  if (!claim || !original) {
    const why = claim ? `the PVC ${claimName} is not yet bound to a PV` : `persistentvolumeclaim "${claimName}" not found`;
    return { message: `Failed to create snapshot content with error ${why}` };
  }
  const driver = original.spec?.csi?.driver;
  const defaults = classes.filter((each) => driverOf(each) === driver && isDefault(each));
  const snapshotClass = named ?? defaults.find((each) => each.driver === driver) ?? defaults[0];
  if (!snapshotClass) return { message: 'cannot find default snapshot class' };
  if (driverOf(snapshotClass) !== driver)
    return { message: `the volume of ${claimName} does not belong to driver ${snapshotClass.driver}` };
  return { snapshotClass, original };
}

/** A recovery point: one backup of the cluster state, with the volume backups and images that belong to it (ADR 94). Pure. */
import type { ClaimName, ListedVolumeBackup, OrderedVolumeBackup } from '../volumes/catalog.ts';

/** Why a volume has no scheduled backups. `Unsupported`: snapshots, hostPath, NFS and CSI. */
export type Exclusion = 'OptedOut' | 'Ephemeral' | 'NotSelected' | 'Unsupported';

export interface PointVolume extends ClaimName {
  /** The PersistentVolume. Unknown in a point that was rebuilt without its state. */
  name?: string;
  /** The IDs of its own series, then those that it had before each import. */
  series: string[][];
  /** The same for volumes that share a pod. */
  group: string;
  /** It may still have a backup that was made on request. */
  excluded?: Exclusion;
  /** With `NotSelected` or `Unsupported`: it has no PVC, or one that is ephemeral or has opted out. Old records omit this. */
  isUnwanted?: true;
  /** The path of its manifest. */
  backup?: string;
}

/** An imported image that a node has. */
export interface NodeImage {
  node: string;
  id: string;
}

export interface ArchiveChecksum {
  /** The path of an image archive. */
  archive: string;
  bytes: number;
  sha256: string;
}

export interface RecoveryPoint {
  /** The file name of the state's backup. */
  name: string;
  savedAt: string;
  /** The start of the cluster ID. */
  cluster: string;
  /** The names of earlier states with later dates: a clock is or was wrong. */
  supersedes?: string[];
  /** Of the stored file. Unknown if the record is missing. */
  state?: { bytes: number; sha256: string };
  volumes: PointVolume[];
  /** The paths of image indexes and archives. */
  images: string[];
  /** Of the archives that were uploaded when it was recorded. */
  imageChecksums?: ArchiveChecksum[];
  /** The images that the cluster had, and that are in none of these indexes. */
  unsavedImages?: NodeImage[];
  imagesExcluded?: true;
  /** It was made for a new volume, between two scheduled ones. See `expiredBackups`. */
  extra?: true;
  /** The public halves of the recovery keys that it needs, or `unknownKey`. */
  keys: string[];
  /** It has no usable record, and was rebuilt from the backups. */
  rebuilt?: true;
}

/** For an encrypted file whose key was not recorded. */
export const unknownKey = 'unknown';

export interface PointFault {
  reason: 'Missing' | 'Damaged' | 'Deleted' | 'NewerFormat' | 'WrongKey' | 'NoBackup' | 'MixedMoments';
  part: 'state' | 'volume' | 'image';
  /** NAMESPACE/NAME. */
  claim?: string;
  image?: NodeImage;
  /** The path in the target. */
  file?: string;
}

export interface CheckedPoint extends RecoveryPoint {
  faults: PointFault[];
  /** Files that have no recorded checksum, and whose content could not be checked otherwise. */
  unverified?: string[];
}

/** Whether the target has lost something that it had. */
export const isLoss = ({ reason }: PointFault): boolean => reason === 'Missing' || reason === 'Damaged';

export const hasLoss = ({ faults }: CheckedPoint): boolean => faults.some(isLoss);

export const claimKey = ({ namespace, claim }: ClaimName): string => `${namespace}/${claim}`;

/** Whether a point leaves out a PVC that nobody has excluded. That is no fault of the target, but the point is not complete. */
export const isLacking = ({ excluded, isUnwanted, backup }: PointVolume): boolean =>
  (excluded === 'NotSelected' || excluded === 'Unsupported') && !isUnwanted && !backup;

/** As NAMESPACE/NAME. A rebuilt point cannot tell. */
export const lackingClaims = ({ volumes }: Pick<RecoveryPoint, 'volumes'>): string[] =>
  volumes.filter(isLacking).map(claimKey).sort();

/** Whether it is known to have every PVC that nobody has excluded, and all of its files. */
export const isComplete = (point: CheckedPoint): boolean =>
  point.faults.length === 0 && !point.rebuilt && !point.volumes.some(isLacking);

/** Whether that cluster may have written the backup. Format 1 does not say. */
export const mayBeOf = (cluster: string, { about }: OrderedVolumeBackup): boolean =>
  about?.clusterId?.startsWith(cluster) ?? true;

export const groupsOf = (volumes: readonly PointVolume[]): PointVolume[][] => [
  ...Map.groupBy(volumes, ({ group }) => group).values(),
];

/** Oldest first. Until its first backup after an import, those from before the import. */
export function historyOf(volume: PointVolume, listed: readonly ListedVolumeBackup[]): ListedVolumeBackup[] {
  const ofClaim = listed.filter(({ namespace, claim }) => claim === volume.claim && namespace === volume.namespace);
  const bySeries = volume.series.map((ids) => ofClaim.filter(({ series }) => ids.includes(series)));
  return bySeries.find((backups) => backups.length > 0) ?? [];
}

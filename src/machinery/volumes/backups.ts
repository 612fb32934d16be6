/** Volumes of the class `local` that are saved by a schedule: what claims and PersistentVolumes say about it. Pure. */
import type { PersistentVolume, PersistentVolumeClaim } from '../kind-types.ts';
import { localVolumeOf } from './local.ts';

/** Where the API tells for whom backups are encrypted, and takes another key. */
export const backupKeyPath = '/kontiki/backup-key';

/** Where the daemon tells its agent how volumes are saved. */
export const backupSettingsPath = '/backup-settings';

export interface BackupKey {
  /** The public key as the programs of age take it; null: backups shall not be encrypted. */
  recipient: string | null;
  sinceMs: number;
}

/** "true" on a claim; the leader repeats it on the volume, which its machine follows. */
export const backupWanted = 'kontiki.io/backup';
/** The annotation of a volume with the time of its latest backup, written by its machine. */
export const backedUp = 'kontiki.io/backed-up';
/**
 * A random value that a lost volume gets with an import. Retention applies to each series by itself, so a cluster that was restored from a
 * snapshot, as in a drill, never deletes the backups of the original one.
 */
export const backupSeries = 'kontiki.io/backup-series';

/** The annotation that the volume lacks, as a merge patch; undefined when it has it. */
export function backupChange(volume: PersistentVolume, claim: PersistentVolumeClaim): Record<string, string | null> | undefined {
  const wanted = claim.metadata.annotations?.[backupWanted];
  const isSame = volume.metadata.annotations?.[backupWanted] === wanted;
  if (isSame || !localVolumeOf(volume) || claim.spec?.volumeName !== volume.metadata.name) return undefined;
  return { [backupWanted]: wanted ?? null };
}

export const wantsBackup = ({ metadata, status }: PersistentVolume) =>
  metadata.annotations?.[backupWanted] === 'true' && status?.phase === 'Bound' && !metadata.deletionTimestamp;

/** Wall time; undefined before the first one. */
export function backedUpMs({ metadata }: PersistentVolume): number | undefined {
  const time = metadata.annotations?.[backedUp];
  return time === undefined ? undefined : new Date(time).getTime();
}

/** Where the backups of a claim are, below the place for all backups. */
export const claimFolder = (namespace: string, claim: string) => `${backupsFolder}/${namespace}/${claim}`;
export const backupsFolder = 'volumes';

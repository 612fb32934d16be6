/** The PVC and PV annotations for scheduled backups of `local` volumes. Pure. */
import type { PersistentVolume, PersistentVolumeClaim } from '../kind-types.ts';
import { localVolumeOf } from './local.ts';

/** The API path to read or set the backup encryption key. */
export const backupKeyPath = '/kontiki/backup-key';

/** The daemon path from which its agent reads the backup settings. */
export const backupSettingsPath = '/backup-settings';

export interface BackupKey {
  /** The age public key; null: backups are not encrypted. */
  recipient: string | null;
  sinceMs: number;
}

/** "true" on a PVC. The leader copies it to the PV, which the volume's node watches. */
export const backupWanted = 'kontiki.io/backup';
/** The PV annotation with the time of the latest backup, written by the volume's node. */
export const backedUp = 'kontiki.io/backed-up';
/**
 * A random value that a lost volume gets with an import. Retention applies to each series by itself, so a cluster that was restored from a
 * snapshot, as in a drill, never deletes the backups of the original one.
 */
export const backupSeries = 'kontiki.io/backup-series';

/** A merge patch with the annotation that the PV lacks; undefined when it is up to date. */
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

/** The directory of a PVC's backups, relative to the backup target. */
export const claimDir = (namespace: string, claim: string) => `${backupsDir}/${namespace}/${claim}`;
export const backupsDir = 'volumes';

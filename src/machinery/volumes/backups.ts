/** The PVC and PV annotations for scheduled backups of `local` volumes. Pure. */
import * as shape from '../../lib/files/shape.ts';
import { parseDisposable } from '../../lib/files/stored-file.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../kinds/kind-types.ts';
import { jsonIn } from '../objects/annotation-json.ts';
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

/** An agent's response to `GET /volumes/-/formats`. */
export interface BackupFormats {
  /** Only the CLI of 1.3.0 reads it. */
  extents: true;
  /** The key for which the receiver of an extent stream must encrypt the backup. */
  recipient?: string | null;
}

/** "true" or "false" on a PVC. The leader copies it to the PV, which the volume's node watches. */
export const backupWanted = 'kontiki.io/backup';
/** Each new value on a PVC requests one backup now. The leader copies it, too. */
export const backupRequest = 'kontiki.io/backup-request';

// The annotations below are on the PV.

/** The moment of the latest backup. */
export const backedUp = 'kontiki.io/backed-up';
/** The result of the last request, as JSON. */
export const backupResponse = 'kontiki.io/backup-answer';
/** A percentage, while a backup runs. */
export const backupProgress = 'kontiki.io/backup-progress';
/** While a backup runs: the error of the request to the target that it repeats. */
export const backupRetry = 'kontiki.io/backup-retry';
/** Why the last attempt has failed, as JSON. */
export const backupFailure = 'kontiki.io/backup-failure';
/** When all data of its backups was last read. Without it, the next backup does that. */
export const backupVerified = 'kontiki.io/backup-verified';
/** Present if damage was found: the backups that cannot be restored, comma-separated. */
export const backupDamage = 'kontiki.io/backup-damage';
/** The key of the fingerprints in encrypted backups. It follows the volume to other nodes, and decrypts nothing. */
export const backupSalt = 'kontiki.io/backup-salt';
/**
 * A path of random values, to which each import into the lost volume adds one. So a cluster that was restored from a snapshot never
 * deletes the backups of the original one.
 */
export const backupSeries = 'kontiki.io/backup-series';
/** The UID of the deleted PV whose backups this one continues, since it has its data from the trash. */
export const backupUid = 'kontiki.io/backup-uid';

/** Where the latest backup went, and for which key, as JSON. */
export const backupTarget = 'kontiki.io/backup-target';
/** The target in which the volume's node found no repository at its last attempt. */
export const backupTargetMissing = 'kontiki.io/backup-target-missing';
/** A random value that is set before a backup, and removed when one has succeeded. The backup records it. */
export const backupAttempt = 'kontiki.io/backup-attempt';
/** Why its backups are not pruned, as JSON: a Hold of src/backup. */
export const backupHold = 'kontiki.io/backup-hold';

/** By which a cluster tells its own backups of a volume from those of a copy of itself. */
export interface BackupMemory {
  volumeUid?: string;
  savedAt?: string;
  attempt?: string;
  hold?: { reason: 'Foreign' | 'Future'; file: string };
}

export const backupHoldOf = ({ metadata }: PersistentVolume): BackupMemory['hold'] =>
  parseDisposable(metadata.annotations?.[backupHold], shape.object({ reason: shape.string, file: shape.string }));

export function backupMemoryOf(volume: PersistentVolume): BackupMemory {
  const { uid, annotations = {} } = volume.metadata;
  return { volumeUid: uid, savedAt: annotations[backedUp], attempt: annotations[backupAttempt], hold: backupHoldOf(volume) };
}

/** A RepositoryUse of src/backup, with the node and the key. */
export interface VolumeBackupTarget {
  location: string;
  id?: string;
  mountPoint?: string;
  node: string;
  /** Identifies the recovery key. */
  keySinceMs?: number;
}

/** Undefined until a backup has recorded it. */
export const backupTargetOf = ({ metadata }: PersistentVolume): VolumeBackupTarget | undefined =>
  parseDisposable(metadata.annotations?.[backupTarget], shape.object({ location: shape.string, node: shape.string }));

export interface BackupResponse {
  request: string;
  name?: string;
  storedBytes?: number;
  error?: string;
}

/** Older names are dropped from the annotation. */
const damagedNamesMax = 200;
/** The rest of a longer request is ignored. */
const requestLengthMax = 128;

/** The PVC's annotation, or else what the setting `backup.allVolumes` implies. That leaves out the ephemeral volumes of pods. */
export function backupChoiceOf({ metadata }: PersistentVolumeClaim, allVolumes = false): string | undefined {
  const own = metadata.annotations?.[backupWanted];
  const isEphemeral = metadata.ownerReferences?.some(({ kind, name }) => kind === 'Pod' && metadata.name.startsWith(`${name}-`));
  return allVolumes && !isEphemeral && own !== 'false' ? 'true' : own;
}

/** A merge patch with the annotations that the PV lacks; undefined when it is up to date. */
export function backupChange(
  volume: PersistentVolume,
  claim: PersistentVolumeClaim,
  allVolumes = false,
): Record<string, string | null> | undefined {
  if (!localVolumeOf(volume) || claim.spec?.volumeName !== volume.metadata.name) return undefined;

  const wanted = {
    [backupWanted]: backupChoiceOf(claim, allVolumes),
    [backupRequest]: claim.metadata.annotations?.[backupRequest]?.slice(0, requestLengthMax),
  };
  const changed = Object.entries(wanted).filter(([key, value]) => volume.metadata.annotations?.[key] !== value);
  return changed.length > 0 ? Object.fromEntries(changed.map(([key, value]) => [key, value ?? null])) : undefined;
}

export const wantsBackup = ({ metadata, status }: PersistentVolume) =>
  metadata.annotations?.[backupWanted] === 'true' && status?.phase === 'Bound' && !metadata.deletionTimestamp;

/** Wall time; undefined before the first one. */
export function backedUpMs({ metadata }: PersistentVolume): number | undefined {
  const time = metadata.annotations?.[backedUp];
  return time === undefined ? undefined : new Date(time).getTime();
}

/** Undefined also if it was edited by hand: the next response replaces it. */
export const backupResponseOf = (volume: PersistentVolume) =>
  (jsonIn(volume, backupResponse) ?? undefined) as BackupResponse | undefined;

/** The error of the last attempt, unless a backup has followed. */
export function backupErrorOf(volume: PersistentVolume): string | undefined {
  const stored = volume.metadata.annotations?.[backupFailure];
  const failure = parseDisposable<{ error: string; failedMs: number }>(
    stored,
    shape.object({ error: shape.string, failedMs: shape.number }),
  );
  return failure && failure.failedMs > (backedUpMs(volume) ?? 0) ? failure.error : undefined;
}

/** The request that the volume's node has not responded yet. */
export function openRequestOf(volume: PersistentVolume): string | undefined {
  const request = volume.metadata.annotations?.[backupRequest];
  if (request === undefined || volume.status?.phase !== 'Bound') return undefined;
  return request === backupResponseOf(volume)?.request ? undefined : request;
}

export const damageText = (names: readonly string[]): string => names.slice(-damagedNamesMax).join();

/** Undefined if no damage was found. */
export const damagedBackupsOf = ({ metadata }: PersistentVolume): string[] | undefined =>
  metadata.annotations?.[backupDamage]?.split(',').filter(Boolean);

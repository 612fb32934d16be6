/** Errors of backups and recovery. Nothing was changed, unless stated otherwise. */
import { KontikiError } from '../../../lib/errors.ts';

export type RecoveryErrorCode =
  /** The file does not start like a snapshot. */
  | 'NotASnapshot'
  /** The file ends too early: it was copied incompletely, or the disk was full. */
  | 'SnapshotTruncated'
  /** Some bytes have changed. Fields: offset, where it is known. */
  | 'SnapshotDamaged'
  /** A later version wrote the file, in a format that this one does not know. */
  | 'SnapshotFormat'
  /** Nobody has made a recovery key, and the caller may have only what is encrypted. */
  | 'NotEncrypted'
  /** The most snapshots that are allowed are being saved already. */
  | 'Busy'
  /** This machine belongs to a cluster, which the command would replace. */
  | 'AlreadyMember'
  /** No data folder can be used for a recovery. */
  | 'NothingToRecover'
  /** The data folders belong to different clusters, or contradict each other. */
  | 'Contradiction'
  /** The secrets to restore are encrypted, and their cluster key is missing. */
  | 'ClusterKeyMissing'
  /** The files are not as an interrupted replacement leaves them: somebody else has changed them. */
  | 'StagingBroken';

export class RecoveryError extends KontikiError<RecoveryErrorCode> {}

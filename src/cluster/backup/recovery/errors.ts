/** Backup and recovery errors. Nothing was changed, unless stated otherwise. */
import { KontikiError } from '../../../lib/errors.ts';

export type RecoveryErrorCode =
  /** The file does not start like a snapshot. */
  | 'NotASnapshot'
  /** The file was copied incompletely, or the disk was full. */
  | 'SnapshotTruncated'
  /** The file is corrupt. Fields: offset, if known. */
  | 'SnapshotDamaged'
  /** A later version wrote the file in an unknown format. */
  | 'SnapshotFormat'
  /** There is no recovery key, and the caller may only get encrypted snapshots. */
  | 'NotEncrypted'
  /** The limit on concurrent snapshots is reached. */
  | 'Busy'
  /** This node belongs to a cluster, which the command would replace. */
  | 'AlreadyMember'
  /** No data directory is usable for a recovery. */
  | 'NothingToRecover'
  /** The data directories belong to different clusters, or contradict each other. */
  | 'Contradiction'
  /** The secrets to restore are encrypted, and their cluster key is missing. */
  | 'ClusterKeyMissing'
  /** The files do not match an interrupted replacement: something else has changed them. */
  | 'StagingBroken';

export class RecoveryError extends KontikiError<RecoveryErrorCode> {}

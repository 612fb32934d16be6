/** Errors of the store. The codes are stable; each one lists its details. */
import { KontikiError } from '../lib/errors.ts';

export type StoreErrorCode =
  /** The revision is older than the event window: list again without one. Details: revision, compactedRevision. */
  | 'Compacted'
  /** The revision is not applied here yet. Details: revision, currentRevision. */
  | 'FutureRevision'
  /** The transaction is malformed. Details: reason. */
  | 'InvalidTransaction'
  /** The encoded transaction exceeds transactionBytesMax. Details: bytes, bytesMax. */
  | 'TransactionTooLarge'
  /** The snapshot is truncated, damaged, of an unknown format, or not the announced one. */
  | 'SnapshotInvalid'
  /** A history file was corrupt or expired, and is gone. Other files may have its content: read again. Details: file. */
  | 'HistoryFileGone'
  /** The directory has a format that this version does not know. */
  | 'StorageFormat'
  /** A disk write failed. The store accepts no more entries; the process must exit. */
  | 'StorageFailed'
  /** An encrypted value was changed, or moved from another record. Details: key. */
  | 'DecryptionFailed'
  /** There is no key to encrypt with, or the key that decrypts a value is gone. Details: key, id. */
  | 'NoEncryptionKey'
  /** This node lacks the cluster key that wraps the others. Details: name. */
  | 'ClusterKeyMissing'
  /** The maximum number of keys is in use already. */
  | 'TooManyKeys'
  /** The keys kept changing during a write. */
  | 'KeysUnsettled'
  | 'Closed';

export class StoreError extends KontikiError<StoreErrorCode> {
  override readonly name = 'StoreError';
}

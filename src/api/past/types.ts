/** The history of the cluster's state, as the API uses it. */
import type { PastChange } from '../../store/past/changes.ts';
import type { KeyChange, Wanted } from '../../store/past/latest.ts';
import type { Moment, Version } from '../../store/past/reader.ts';
import type { ClusterStore } from '../../store/types.ts';

/** A version with its value decrypted. */
export interface ObjectVersion extends Version {
  /** It was encrypted with a key that is gone. */
  isLost?: boolean;
}

/** Its errors are StoreErrors with a sentence for the caller. */
export interface PastSource {
  /** The last revision that was made at this time or before. */
  momentAt(atMs: number): Promise<Moment>;
  timeOf(revision: number): Promise<number>;
  /** The state as of a revision, decrypted, for reading only. */
  stateAt(revision: number): Promise<ClusterStore>;
  /** All changes, newest first, at least back to `sinceMs`. Values are as stored: some are encrypted. */
  changesSince(sinceMs: number): AsyncIterable<PastChange>;
  /** What happened to a key, newest first. The last one may be older than `sinceMs`: it is what was there before. */
  versionsOf(key: string, sinceMs: number): AsyncIterable<ObjectVersion>;
  /** The latest changes of all keys, newest first. Encrypted values stay so. */
  latest(wanted: Wanted): Promise<KeyChange[]>;
}

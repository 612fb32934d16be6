/** The store's options, their defaults, and what it tells of itself. */
import type { Clock } from '../lib/clock.ts';
import type { StoreError } from './errors.ts';

export interface StoreOptions {
  /** The directory of the copy on disk. Without it, the store is in memory only, and `durable` stays at 0. */
  dir?: string;
  /** Limits of the event window. Defaults: 10,000 revisions, 64 MiB, 30 minutes. Age is checked when something is applied. */
  windowRevisionsMax?: number;
  windowBytesMax?: number;
  windowAgeMsMax?: number;
  /** How many results are remembered. Default: 10,000. It is part of the state, so it must be the same on every peer. */
  requestIdsMax?: number;
  clock?: Clock;
  /**
   * The state's hash is kept for comparison each time this many entries were applied. Default: 100. It must be the same on every
   * peer.
   */
  hashEveryEntries?: number;
  /** A change waits at most this long before it is written. */
  flushIntervalMs?: number;
  /** Called when the disk has failed and the store is unusable. Default: the process crashes. */
  onFailure?: (error: StoreError) => void;
}

export interface LogPosition {
  index: number;
  term: number;
}

export interface StoreStats {
  keys: number;
  valueBytes: number;
  windowRevisions: number;
  windowBytes: number;
  watchers: number;
  pendingBytes: number;
  /** Entries that could not be decoded, and had no effect. More than 0 means that some proposer has a bug. */
  invalidEntries: number;
}

export const defaults = {
  /** The event window has at most this many revisions, this size and this age. Watches that need older ones get 410 and list again. */
  windowRevisionsMax: 10_000,
  windowBytesMax: 64 * 1024 * 1024,
  windowAgeMsMax: 30 * 60_000,
  /**
   * Remembered ids of writes; the oldest are forgotten. A write of unknown fate is sent again only when its peer has applied all earlier
   * entries, and gets 503 if a snapshot may hide it. A worker's write gets 503 once an id is forgotten that is younger than the write's
   * beginning.
   */
  requestIdsMax: 10_000,
  /**
   * How long applied entries wait for others before they are written to disk together. Until then the log has them, and a restart after a crash
   * applies them again.
   */
  flushIntervalMs: 2_000,
  /** The state is hashed after every so many entries. Peers compare these hashes. */
  hashEveryEntries: 100,
};

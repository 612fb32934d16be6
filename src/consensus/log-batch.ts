/**
 * Atomic log writes and their semantics. These functions are the model: `log-reader.ts` implements it for an on-disk log, and the
 * simulation uses it as its disk.
 */
import { assert } from '../lib/assert.ts';
import type { LogState } from './core.ts';
import type { HardState } from './ready.ts';
import type { Entry, SnapshotMeta } from './types.ts';

/** Applied atomically, in the order of the fields. */
export interface LogBatch {
  hardState?: HardState | undefined;
  /** Drops all entries; the log restarts after this snapshot. */
  snapshot?: SnapshotMeta | undefined;
  /** Contiguous. The first entry replaces the one at its index and all later ones. */
  entries?: Entry[];
  /** Drops entries up to here, which the state machine has on disk. */
  compactTo?: SnapshotMeta | undefined;
  /** A snapshot that is about to replace the state machine; null once the restore has ended. */
  restoring?: SnapshotMeta | null | undefined;
}

/** A peer's persistent Raft state. */
export interface StoredLog extends LogState {
  restoring: SnapshotMeta | undefined;
}

/** Durable storage of one log. Calls of `write` must not overlap. */
export interface LogStorage {
  /** Undefined when nothing was ever written. Throws ConsensusError 'LogCorrupt'. */
  load(): Promise<StoredLog | undefined>;
  /** Resolves when the batch is durable. After a crash, either all of it is there or nothing. Throws 'StorageFailed'. */
  write(batch: LogBatch): Promise<void>;
}

/** Appends `next` to `previous`, replacing entries from its first index on. Each is contiguous. */
export function spliceEntries(previous: readonly Entry[], next: readonly Entry[]): Entry[] {
  const kept = previous[0] && next[0] ? Math.max(next[0].index - previous[0].index, 0) : previous.length;
  return [...previous.slice(0, kept), ...next];
}

/** Merges two batches into one with the same effect. */
export function mergeBatches(first: LogBatch, second: LogBatch): LogBatch {
  return {
    hardState: second.hardState ?? first.hardState,
    snapshot: second.snapshot ?? first.snapshot,
    entries: second.snapshot ? (second.entries ?? []) : spliceEntries(first.entries ?? [], second.entries ?? []),
    compactTo: second.compactTo ?? (second.snapshot ? undefined : first.compactTo),
    restoring: second.restoring === undefined ? first.restoring : second.restoring,
  };
}

/** The content of the disk after `batch`. */
export function storedAfter(stored: StoredLog, batch: LogBatch): StoredLog {
  let { base, entries } = stored;
  if (batch.snapshot) {
    base = batch.snapshot;
    entries = [];
  }
  if (batch.entries?.length) entries = spliceEntries(entries, batch.entries);
  if (batch.compactTo) {
    const { compactTo } = batch;
    base = compactTo;
    entries = entries.filter((entry) => entry.index > compactTo.index);
  }
  assert(!entries[0] || entries[0].index === base.index + 1, 'the stored log would have a gap');
  const restoring = batch.restoring === undefined ? stored.restoring : (batch.restoring ?? undefined);
  return { hardState: batch.hardState ?? stored.hardState, base, entries, restoring };
}

/**
 * Decides at startup whether an interrupted restore reached the state machine, which is persisted up to `durable`. If so, the log
 * starts after that snapshot. Undefined when no restore was interrupted.
 */
export function settleRestore(stored: StoredLog, durable: { index: number; term: number }): LogBatch | undefined {
  const { restoring, base, entries, hardState } = stored;
  if (!restoring) return undefined;
  const here = restoring.index === base.index ? base.term : entries[restoring.index - base.index - 1]?.term;
  const happened = durable.index === restoring.index && durable.term === restoring.term;
  if (!happened || here === restoring.term) return { restoring: null };
  const term = Math.max(hardState.term, restoring.term);
  const vote = term === hardState.term ? hardState.vote : undefined;
  return { hardState: { term, vote, commit: restoring.index }, snapshot: restoring, restoring: null };
}

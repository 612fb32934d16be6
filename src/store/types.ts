/**
 * The types of the replicated state machine: keys with revisions, transactions and events. It is deterministic: the same
 * transactions in the same order give the same state on every peer. The data model follows etcd's.
 */

export interface StoreRecord {
  readonly key: string;
  /** Reading a large value may read the disk and decrypt: see lazy-record.ts. Scans use `sizeOf` or an outline. */
  readonly value: Uint8Array;
  /** Revision of the transaction that created the key. */
  readonly createRevision: number;
  /** Revision of the transaction that last wrote it. */
  readonly modRevision: number;
}

/** The key must not exist if `modRevision` is 0. Otherwise, its last change must have that revision. */
export interface Condition {
  key: string;
  modRevision: number;
}

export type Operation = { type: 'put'; key: string; value: Uint8Array } | { type: 'delete'; key: string };

/** All values are final: there is no clock, randomness or logic. At most 256 operations, with unique keys. */
export interface Transaction {
  /** Unique for each logical write. A repeated transaction with the same id has no effect and gives the same result. */
  requestId: string;
  conditions: Condition[];
  operations: Operation[];
}

/** A transaction's author and time: see origin.ts. */
export interface Origin {
  /** Wall time of the node that received the request. */
  atMs: number;
  user: string;
  /** The client, for example `kubectl`. */
  program: string;
}

/** A transaction as callers pass it. It gets a request id if it has none, and the time. */
export type Write = Omit<Transaction, 'requestId'> & {
  requestId?: string | undefined;
  /** Default: the daemon itself. */
  by?: Omit<Origin, 'atMs'> | undefined;
};

/** Each transaction that changes something gets the next revision. After a failed condition, nothing has changed. */
export type TransactionResult =
  { ok: true; revision: number } | { ok: false; revision: number; failed: { key: string; modRevision: number } };

export interface StoreEvent {
  type: 'put' | 'delete';
  /** The record; for 'delete' the last one. */
  record: StoreRecord;
  /** The previous record; undefined when the key was created. */
  previous: StoreRecord | undefined;
  revision: number;
}

export interface ListOptions {
  /** Only keys greater than this. */
  startAfter?: string;
  limit?: number;
  /** List as of this revision, which must be in the history window. Default: now. */
  revision?: number;
  /** The caller will list a recent revision again, so the window may grow to its maximum size for a while. */
  retain?: boolean;
}

export interface ListResult {
  records: StoreRecord[];
  /** The revision of the list. */
  revision: number;
  /** How many further keys follow (exact). */
  remaining: number;
}

/** The hash of the state after applying the log up to `index`. */
export interface StateHash {
  index: number;
  hash: string;
}

export interface Watch {
  /** No event is delivered after this. */
  cancel(): void;
}

export interface WatchListener {
  /** Gets the events of one transaction, in order, without duplicates or gaps. Must not throw. */
  onEvents(events: readonly StoreEvent[]): void;
  /** The watch has ended: 'restored' (a snapshot has replaced the state: list again) or 'closed'. */
  onEnd(reason: 'restored' | 'closed'): void;
}

/** Gets everything that a store applies, for the history of its state. It must not throw. */
export interface StoreRecorder {
  /** The events of the next revision, and the conditions of its transaction, which carry its origin. */
  onChange(events: readonly StoreEvent[], conditions: readonly Condition[]): void;
  /** A snapshot is about to replace the state, and the log. Never rejects. */
  beforeRestore(): Promise<void>;
  onRestored(): void;
}

/** The store as the API reads it on its peer. */
export interface StoreReader {
  /** The revision of the last applied change. */
  readonly revision: number;
  /** Lists below this revision fail with StoreError 'Compacted'. Watches may go on if their collection has not changed since. */
  readonly compactedRevision: number;
  get(key: string): StoreRecord | undefined;
  /** Keys that start with `prefix`, in byte order. Throws StoreError 'Compacted' or 'FutureRevision'. */
  list(prefix: string, options?: ListOptions): ListResult;
  /**
   * Delivers every event after `afterRevision` whose key starts with `prefix`: first synchronously the past ones, then new ones.
   * Throws StoreError 'Compacted' or 'FutureRevision'.
   */
  watch(prefix: string, afterRevision: number, listener: WatchListener): Watch;
}

/** Reads and writes of the cluster's state, as one peer offers them. cluster/state/consensus-store.ts implements it. */
export interface ClusterStore extends StoreReader {
  /** This peer's applied state, even while it does not serve. For indexes that track the store, never for client responses. */
  readonly local: StoreReader;
  /** Resolves when the transaction is committed and applied on this peer. Retries until then, or until the signal aborts. */
  write(transaction: Write, signal?: AbortSignal): Promise<TransactionResult>;
  /** Resolves when reads on this peer show every write that was acknowledged before the call. */
  barrier(signal?: AbortSignal): Promise<void>;
  /** Resolves when `revision` is applied here. Used for `resourceVersionMatch=NotOlderThan`. */
  waitForRevision(revision: number, signal?: AbortSignal): Promise<void>;
}

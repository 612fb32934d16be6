/**
 * The event window: the events of the latest revisions. It serves watches, and lists at older revisions. Limited by revisions,
 * bytes and age; older events are compacted. It is local to a peer and not part of the replicated state.
 */
import type { StoreEvent, StoreRecord } from './types.ts';

/** The memory that an event needs besides its bytes, for objects and array slots. */
const eventOverheadBytes = 160;

interface Batch {
  events: readonly StoreEvent[];
  bytes: number;
  /** The `collectionOf` all its keys. */
  collection: number;
  /** When it was added, on the monotonic clock. */
  atMs: number;
}

const anyCollection = -1;
const slash = 0x2f;

/**
 * A hash of a key's first three path segments, as in /registry/core/pods/. When a node fails, thousands of watches resume on
 * another one, and each scans the window. Comparing its prefix with every key takes fifteen times as long. These hashes are stored
 * on disk (`LastChanges`), so the function must not change.
 */
function collectionOf(key: string): number {
  for (let at = 0, slashes = 0, hash = 0; at < key.length; at++) {
    const code = key.charCodeAt(at);
    if (code === slash && ++slashes === 4) return hash;
    hash = (Math.imul(hash, 31) + code) & 0x3fffffff;
  }
  return anyCollection;
}

/** More collections are not stored, and all watches relist after a restart. */
const storedCollectionsMax = 1_000;

/** What survives a restart, so that watches of collections that have not changed can resume. Deletions leave no other trace. */
export interface LastChanges {
  /** Collections that are not listed have not changed after this revision. */
  since: number;
  revisions: [collection: number, revision: number][];
}

export interface WatchWindowOptions {
  revisionsMax: number;
  bytesMax: () => number;
  ageMsMax: number;
  /** Monotonic time. */
  nowMs: () => number;
  revision: number;
  /** The `lastChanges` of the previous window at exactly `revision`. */
  lastChanges?: LastChanges | undefined;
}

export class WatchWindow {
  readonly #revisionsMax: number;
  readonly #bytesMax: () => number;
  readonly #ageMsMax: number;
  readonly #nowMs: () => number;
  /** One batch for each revision after #compacted. Those before #head were dropped. */
  #batches: (Batch | undefined)[] = [];
  #head = 0;
  #bytes = 0;
  /** Invariant: it only grows, and #compacted + revisions is the latest revision. */
  #compacted: number;
  /** The revision from which changes are known. */
  readonly #first: number;
  /** Collection → the last revision with an event in it that was dropped. */
  readonly #dropped: Map<number, number>;
  /** Collection → the last revision with an event in it. */
  readonly #changed: Map<number, number>;

  constructor(options: WatchWindowOptions) {
    this.#revisionsMax = options.revisionsMax;
    this.#bytesMax = options.bytesMax;
    this.#ageMsMax = options.ageMsMax;
    this.#nowMs = options.nowMs;
    this.#compacted = options.revision;
    this.#first = options.lastChanges?.since ?? options.revision;
    this.#dropped = new Map(options.lastChanges?.revisions);
    this.#changed = new Map(this.#dropped);
  }

  /** All events after this revision are here, and none up to it. */
  get compactedRevision(): number {
    return this.#compacted;
  }

  /**
   * Like `compactedRevision`, for one prefix. It is earlier if only other collections have changed: a rollout must not make all
   * clients relist everything.
   */
  compactedRevisionOf(prefix: string): number {
    const collection = collectionOf(prefix);
    return collection === anyCollection ? this.#compacted : (this.#dropped.get(collection) ?? this.#first);
  }

  lastChanges(): LastChanges | undefined {
    return this.#changed.size > storedCollectionsMax ? undefined : { since: this.#first, revisions: [...this.#changed] };
  }

  get revisions(): number {
    return this.#batches.length - this.#head;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Adds the events of the next revision. */
  add(events: readonly StoreEvent[]): void {
    let bytes = 0;
    let collection: number | undefined;
    for (const { record, previous, revision } of events) {
      const own = collectionOf(record.key);
      this.#changed.set(own, revision);
      collection = (collection ?? own) === own ? own : anyCollection;
      bytes += eventOverheadBytes + record.key.length + record.value.length;
      if (previous && previous !== record) bytes += previous.value.length;
    }
    this.#batches.push({ events, bytes, collection: collection ?? anyCollection, atMs: this.#nowMs() });
    this.#bytes += bytes;
    this.expire();
    while (this.revisions > this.#revisionsMax || (this.#bytes > this.#bytesMax() && this.revisions > 1)) this.#drop();
  }

  /** Drops events that are too old, but keeps the latest revision, which most clients have seen. */
  expire(): void {
    const oldest = this.#nowMs() - this.#ageMsMax;
    while (this.revisions > 1 && this.#batches[this.#head]!.atMs < oldest) this.#drop();
  }

  /** Calls `visit` with the events with `prefix` of each revision after `revision`, oldest first. None of them must be compacted. */
  forEachAfter(revision: number, prefix: string, visit: (events: readonly StoreEvent[]) => void): void {
    const wanted = collectionOf(prefix);
    // Counts revisions, not indexes, in case the window shrinks during `visit`.
    const end = this.#compacted + this.revisions;
    for (let next = Math.max(revision, this.#compacted) + 1; next <= end; next++) {
      const batch = this.#batches[this.#head + (next - this.#compacted) - 1];
      if (!batch || (batch.collection !== wanted && batch.collection !== anyCollection && wanted !== anyCollection)) continue;
      const matched = batch.events.filter(({ record }) => record.key.startsWith(prefix));
      if (matched.length > 0) visit(matched);
    }
  }

  /**
   * The record as of `revision` of each key with `prefix` that changed after it, or undefined if it did not exist.
   */
  recordsAt(revision: number, prefix: string): Map<string, StoreRecord | undefined> {
    const records = new Map<string, StoreRecord | undefined>();
    this.forEachAfter(revision, prefix, (events) => {
      for (const { record, previous } of events) if (!records.has(record.key)) records.set(record.key, previous);
    });
    return records;
  }

  #drop(): void {
    const { bytes, collection, events } = this.#batches[this.#head]!;
    this.#bytes -= bytes;
    this.#batches[this.#head] = undefined;
    this.#head++;
    this.#compacted++;
    if (collection !== anyCollection) this.#dropped.set(collection, this.#compacted);
    else for (const { record } of events) this.#dropped.set(collectionOf(record.key), this.#compacted);
    if (this.#head > 1024 && this.#head * 2 > this.#batches.length) {
      this.#batches = this.#batches.slice(this.#head);
      this.#head = 0;
    }
  }
}

/**
 * The replicated state machine. It applies log entries in order, and its state depends on nothing else. With a directory there
 * is a copy on disk, which is written in the background, because the log has what the disk still lacks. Everything but cold values
 * is also in memory. The data model (revisions, conditions, event window) follows etcd's.
 */

import { assert } from '../lib/assert.ts';
import { consumed } from '../lib/collections/consumed.ts';
import { systemClock } from '../lib/time/clock.ts';
import { ColdRecord, ColdRecords } from './cold-records.ts';
import { type NewGeneration, StoreDisk } from './disk.ts';
import { StoreError } from './errors.ts';
import { listAt } from './list-at.ts';
import { type OpenedState, stateFromDisk, stateFromSnapshot } from './load-state.ts';
import { writeSnapshot } from './snapshot.ts';
import { type LogEntry, State } from './state.ts';
import { defaults, type LogPosition, type StoreOptions, type StoreStats, windowBytesFor } from './store-options.ts';
import type {
  ListOptions,
  ListResult,
  StateHash,
  StoreReader,
  StoreRecord,
  StoreRecorder,
  TransactionResult,
  Watch,
  WatchListener,
} from './types.ts';
import { callListener, type Watcher, WatchIndex } from './watch-index.ts';
import { type LastChanges, WatchWindow } from './watch-window.ts';
import { WriteBehind } from './write-behind.ts';

export type { LogEntry } from './state.ts';
export type { LogPosition, StoreOptions, StoreStats } from './store-options.ts';

/** Peers may be this many hashes apart and still have one in common. */
const hashesMax = 8;

export class Store implements StoreReader {
  readonly #options: StoreOptions;
  readonly #disk: StoreDisk | undefined;
  readonly #writer: WriteBehind | undefined;
  readonly #watches = new WatchIndex();
  readonly #durableListeners: ((durable: LogPosition) => void)[] = [];
  #state: State;
  /** Invariant: between transactions, it ends at the state's revision. */
  #window: WatchWindow;
  #retainUntilMs = Number.NEGATIVE_INFINITY;
  #hashes: readonly StateHash[] = [];
  #recorder: StoreRecorder | undefined;
  #damage: string | undefined;
  #applying = false;
  #restoring = false;
  #closed = false;
  /** Invariant: once it is set, nothing more is applied, and no further batch starts. */
  #failure: StoreError | undefined;
  /** The removal of the state that a restore has replaced. */
  #clearing: Promise<void> = Promise.resolve();

  private constructor(options: StoreOptions, { state, damage, lastChanges }: OpenedState, disk?: StoreDisk) {
    this.#damage = damage;
    this.#options = options;
    this.#disk = disk;
    this.#state = state;
    this.#window = this.#newWindow(lastChanges);
    if (!disk) return;
    this.#writer = new WriteBehind({
      disk,
      clock: options.clock ?? systemClock,
      intervalMs: options.flushIntervalMs ?? defaults.flushIntervalMs,
      durable: state.applied,
      requests: state.requests,
      // Writes on top of a corrupt state do not repair it: the next start must detect the corruption, too.
      hash: () => (this.#damage === undefined ? this.#state.hash() : 'damaged'),
      lastChanges: () => this.#window.lastChanges(),
      onDurable: ({ index, term }) => {
        for (const listener of this.#durableListeners) callListener(() => listener({ index, term }));
      },
      onFailure: (cause) => this.#fail(cause),
    });
  }

  /** Loads the copy on disk. Throws StoreError 'StorageFormat', or LevelDB's error when the directory cannot be opened. */
  static async open(options: StoreOptions = {}): Promise<Store> {
    const requestIdsMax = options.requestIdsMax ?? defaults.requestIdsMax;
    if (options.dir === undefined) return new Store(options, { state: State.empty(requestIdsMax) });
    const disk = await StoreDisk.open(options.dir);
    try {
      const cold = new ColdRecords(disk, (error) => store.#fail(error));
      const store: Store = new Store(options, await stateFromDisk(disk, cold, requestIdsMax), disk);
      return store;
    } catch (error) {
      await disk.close();
      throw error;
    }
  }

  get applied(): LogPosition {
    const { index, term } = this.#state.applied;
    return { index, term };
  }

  get revision(): number {
    return this.#state.revision;
  }

  /** Why the loaded state cannot be trusted: the disk returned other bytes than were written. A restore repairs it. */
  get damage(): string | undefined {
    return this.#damage;
  }

  get compactedRevision(): number {
    return this.#window.compactedRevision;
  }

  /** The last position that survives a crash. */
  durable(): LogPosition {
    const { index, term } = this.#writer?.durable ?? { index: 0, term: 0 };
    return { index, term };
  }

  /** Calls `listener` each time `durable` has advanced. It must not throw. */
  onDurable(listener: (durable: LogPosition) => void): void {
    this.#durableListeners.push(listener);
  }

  /**
   * Applies the entries after the last applied one, and delivers their events. Returns one result per transaction; undefined for
   * an undecodable one, which has no effect on any peer. `onResult` also gets the request id, to save decoding it again; it must
   * not throw. Throws StoreError 'StorageFailed' or 'Closed'.
   */
  apply(
    entries: readonly LogEntry[],
    onResult?: (requestId: string, result: TransactionResult) => void,
  ): (TransactionResult | undefined)[] {
    this.#check();
    assert(!this.#applying, 'entries are not applied from within a watch');
    assert(!this.#restoring, 'no entries are applied during a restore');
    this.#applying = true;
    try {
      const results: (TransactionResult | undefined)[] = [];
      for (const entry of entries) this.#applyEntry(entry, results, onResult);
      return results;
    } catch (cause) {
      // The disk must not get a part of an entry.
      if (this.#state.isWithinEntry) this.#fail(new StoreError('StorageFailed', 'the store failed within an entry', {}, cause));
      throw cause;
    } finally {
      this.#applying = false;
      this.#window.expire();
      this.#writer?.advance(this.#state.applied);
    }
  }

  /** Backpressure: resolves when the disk has caught up enough for more entries. Must be awaited between batches. */
  async settled(signal?: AbortSignal): Promise<void> {
    await this.#writer?.settled(signal);
  }

  /** Resolves when everything that is applied now is on disk. */
  async flush(): Promise<void> {
    await this.#writer?.flush();
  }

  get(key: string): StoreRecord | undefined {
    return this.#state.records.get(key);
  }

  list(prefix: string, options: ListOptions = {}): ListResult {
    const { startAfter } = options;
    const revision = options.revision ?? this.revision;
    const limit = options.limit ?? Number.POSITIVE_INFINITY;
    this.#checkWindow(revision);
    if (options.retain) this.#retainUntilMs = this.#nowMs() + defaults.windowRetainMs;

    const current = this.#state.records;
    if (revision !== this.revision) return listAt(current, this.#window, { prefix, revision, startAfter, limit });
    const records = current.range(prefix, startAfter, limit);
    const remaining = records.length < limit ? 0 : current.count(prefix, startAfter) - records.length;
    return { records, revision, remaining };
  }

  watch(prefix: string, afterRevision: number, listener: WatchListener): Watch {
    this.#check();
    this.#checkWindow(afterRevision, this.#window.compactedRevisionOf(prefix));
    const watcher: Watcher = { prefix, listener, revision: this.revision, cancelled: false };
    this.#window.forEachAfter(afterRevision, prefix, (events) => callListener(() => listener.onEvents(events)));
    return this.#watches.add(watcher);
  }

  /** The state at the time of the call, while writes continue. Chunks have at most 1 MiB. */
  snapshot(): LogPosition & { chunks: AsyncIterable<Uint8Array> } {
    const { applied, records, requests } = this.#state;
    // Consumed, so that a slow snapshot does not keep values that are replaced after they were sent.
    const chunks = writeSnapshot({ ...applied, records: records.freeze().map(consumed), requests: requests.from(0) });
    return { index: applied.index, term: applied.term, chunks };
  }

  /**
   * Replaces the whole state by a snapshot. Durable when it resolves. When it rejects (StoreError 'SnapshotInvalid', or what the
   * chunks throw), the old state is unchanged. Reads go on meanwhile. All watches end with 'restored'.
   */
  async restore(meta: LogPosition, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    this.#check();
    assert(!this.#restoring, 'another restore is in progress');
    this.#restoring = true;
    try {
      await this.#recorder?.beforeRestore();
      // A later batch, such as that of `close`, could follow the commit and switch the disk back to the cleared generation.
      await this.#writer?.flush();
      await this.#writer?.pause();
      await this.#clearing;
      this.#check();
      const generation = this.#disk?.beginGeneration();
      const state = await this.#readInto(generation, meta, chunks);
      this.#state.cold?.onReplaced();
      await this.#commit(generation, state);
      this.#state = state;
      this.#window = this.#newWindow();
      this.#hashes = [];
      this.#damage = undefined;
      this.#writer?.reset(state.applied, state.requests);
      if (generation) this.#clearing = generation.clearOld().catch((cause: unknown) => void this.#fail(cause));
    } finally {
      this.#restoring = false;
      this.#writer?.advance(this.#state.applied);
    }
    this.#recorder?.onRestored();
    this.#watches.endAll('restored');
  }

  /** `recorder` gets every change from now on. There is one at most. */
  record(recorder: StoreRecorder): void {
    this.#recorder = recorder;
  }

  /** The result of the transaction with this request id, as long as it is remembered. */
  resultOf(requestId: string): TransactionResult | undefined {
    return this.#state.requests.get(requestId);
  }

  /** Whether every transaction after `revision` is still remembered. */
  remembersSince(revision: number): boolean {
    return this.#state.requests.remembersSince(revision);
  }

  /** The hash of everything that must be equal on peers with the same applied index. */
  stateHash(): string {
    return this.#state.hash();
  }

  /** The state's hashes at the latest multiples of `hashEveryEntries` since the last start or restore, oldest first. */
  stateHashes(): readonly StateHash[] {
    return this.#hashes;
  }

  stats(): StoreStats {
    return {
      keys: this.#state.records.size,
      valueBytes: this.#state.records.valueBytes,
      windowRevisions: this.#window.revisions,
      windowBytes: this.#window.bytes,
      watchers: this.#watches.size,
      pendingBytes: this.#writer?.pendingBytes ?? 0,
      invalidEntries: this.#state.invalidEntries,
    };
  }

  /** Writes the remaining changes and ends all watches with 'closed'. No restore may be in progress. */
  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#watches.endAll('closed');
    try {
      if (!this.#failure) await this.#writer?.flush();
      await this.#writer?.pause();
      await this.#clearing;
    } finally {
      await this.#disk?.close();
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #applyEntry(
    entry: LogEntry,
    results: (TransactionResult | undefined)[],
    onResult: ((requestId: string, result: TransactionResult) => void) | undefined,
  ): void {
    this.#state.apply(entry, (effect) => {
      results.push(effect?.result);
      if (!effect) return;
      const { requestId, result, events, conditions } = effect;
      if (events.length > 0) {
        for (const { type, record, previous } of events) {
          if (previous instanceof ColdRecord) previous.onReplaced();
          this.#writer?.mark(record.key, type === 'put' ? record : undefined);
        }
        this.#window.add(events);
        this.#recorder?.onChange(events, conditions);
        this.#watches.deliver(events, this.revision);
      }
      onResult?.(requestId, result);
    });
    if (entry.index % (this.#options.hashEveryEntries ?? defaults.hashEveryEntries) === 0) {
      this.#hashes = [...this.#hashes.slice(1 - hashesMax), { index: entry.index, hash: this.#state.hash() }];
    }
  }

  /** What a rejected snapshot has left in the new generation is removed. */
  async #readInto(generation: NewGeneration | undefined, meta: LogPosition, chunks: AsyncIterable<Uint8Array>): Promise<State> {
    try {
      return await stateFromSnapshot(meta, chunks, {
        current: this.#state.records,
        requestIdsMax: this.#options.requestIdsMax ?? defaults.requestIdsMax,
        generation,
        cold: this.#disk && new ColdRecords(this.#disk, (error) => this.#fail(error)),
      });
    } catch (error) {
      await generation?.abandon().catch((cause: unknown) => void this.#fail(cause));
      throw error;
    }
  }

  /** The disk may have either state after an error. Only a restart can tell which. */
  async #commit(generation: NewGeneration | undefined, state: State): Promise<void> {
    const { applied, requests } = state;
    try {
      assert(!this.#writer?.pendingBytes, 'no batch is pending when a restore is committed');
      await generation?.commit({ ...applied, hash: state.hash() }, requests.from(0), requests.first);
    } catch (cause) {
      throw this.#fail(cause);
    }
  }

  #newWindow(lastChanges?: LastChanges): WatchWindow {
    return new WatchWindow({
      revisionsMax: this.#options.windowRevisionsMax ?? defaults.windowRevisionsMax,
      bytesMax: () => this.#options.windowBytesMax ?? this.#windowBytes(),
      ageMsMax: this.#options.windowAgeMsMax ?? defaults.windowAgeMsMax,
      nowMs: () => this.#nowMs(),
      revision: this.revision,
      lastChanges,
    });
  }

  #windowBytes(): number {
    return this.#nowMs() < this.#retainUntilMs ? defaults.windowBytesMax : windowBytesFor(this.#state.records.size);
  }

  #nowMs(): number {
    return (this.#options.clock ?? systemClock).monotonicMs();
  }

  #check(): void {
    if (this.#closed) throw new StoreError('Closed', 'the store is closed');
    if (this.#failure) throw this.#failure;
  }

  #checkWindow(revision: number, compactedRevision = this.compactedRevision): void {
    const { revision: currentRevision } = this;
    if (revision > currentRevision) {
      throw new StoreError('FutureRevision', `revision ${revision} is not applied yet, the last is ${currentRevision}`, {
        revision,
        currentRevision,
      });
    }
    if (revision < compactedRevision) {
      throw new StoreError('Compacted', `revision ${revision} is compacted, the oldest is ${compactedRevision}`, {
        revision,
        compactedRevision,
      });
    }
  }

  /** Nothing more is applied after a disk failure, and `onFailure` is called once. */
  #fail(cause: unknown): StoreError {
    if (this.#failure) return this.#failure;
    const error =
      cause instanceof StoreError ? cause : new StoreError('StorageFailed', 'the store cannot write to its disk', {}, cause);
    this.#failure = error;
    this.#writer?.stop(error);
    const { onFailure } = this.#options;
    if (onFailure) onFailure(error);
    else
      queueMicrotask(() => {
        throw error;
      });
    return error;
  }
}

/**
 * Buffers what the store applies, and writes it to the history files: as changes, and occasionally as a checkpoint. There is no
 * write per change. What a crash loses from the buffer is still in the log (see from-log.ts).
 */

import { mutex } from '../lib/async/keyed-mutex.ts';
import { periodLeftMs } from '../lib/time/stored-time.ts';
import { originCondition, originTimeOf } from '../store/origin.ts';
import type { Store } from '../store/store.ts';
import type { Condition, StoreEvent, StoreRecord, StoreRecorder } from '../store/types.ts';
import type { Archive } from './archive.ts';
import { batchBytesMax, ChangeBatch, type HistoryChange } from './changes.ts';
import { coverage, isCheckpoint, totalBytes } from './files.ts';
import { segmentMsMax } from './retention.ts';
import { saveValues } from './values.ts';

/** While disk writes fail or hang, this many batches wait. Then they are dropped, and the history has a gap. */
const waitingBatchesMax = 32;
/** The same for overwritten values. Other files usually have them, so their loss leaves no gap. */
const replacedBytesMax = 128 << 20;
/** A segment is thinned or deleted only as a whole. It ends after this many files, this part of the size limit, or this time. */
const segmentFilesMax = 128;
const segmentPartMax = 1 / 16;
/** But its size does not end it before it is this many times as large as its checkpoint. */
const segmentToIndexMin = 4;
/** A state up to this size is copied with its checkpoint. The compactor copies a larger one, so that changes need not wait. */
const copiedBytesMax = 512 << 10;

interface WaitingState {
  revision: number;
  atMs: number;
  records: readonly StoreRecord[];
  isCopied: boolean;
}

export interface RecorderOptions {
  store: Store;
  archive: Archive;
  wallMs: () => number;
  /** The history's size limit, once it is known. */
  bytesMax?: () => number | undefined;
  /** False while the store is under repair. Default: always true. */
  isTrusted?: () => boolean;
  /** Called when there is enough for a file. */
  onDue?: () => void;
  /** Called when another node's snapshot has replaced the store. */
  onRestored?: () => void;
}

export class Recorder implements StoreRecorder {
  readonly #options: RecorderOptions;
  /** There are several if revisions are missing between them, or an earlier one could not be written yet. */
  #batches: ChangeBatch[] = [];
  /** What is being written. */
  #writing: ChangeBatch[] = [];
  /** The last written batch, for reuse of its buffers. */
  #spare: ChangeBatch | undefined;
  #state: WaitingState | undefined;
  /** Overwritten and deleted records. The store may have had the only copy of their values. */
  #replaced: StoreRecord[] = [];
  #replacedBytes = 0;
  #saving: StoreRecord[] = [];
  #savedBytesSinceState = 0;
  #stateMs = 0;
  #last: number;
  #lastMs: number;
  #doubtful = false;
  #paused = false;
  readonly #serially = mutex();

  /**
   * Starts recording the store. `missed` are the changes between the last file and the store's current revision; undefined when
   * they are lost.
   */
  constructor(options: RecorderOptions, missed: readonly HistoryChange[] | undefined) {
    const { store, archive } = options;
    this.#options = options;
    this.#last = archive.last ?? 0;
    this.#lastMs = archive.files.at(-1)?.toMs ?? 0;
    const checkpoint = archive.files.findLast(isCheckpoint);
    this.#stateMs = checkpoint?.toMs ?? 0;
    for (const { revision, writes, ...origin } of missed ?? []) {
      const batch = this.#next(revision, origin.atMs, originCondition(origin).key, writes.length);
      for (const [key, value] of writes) batch.write(key, value, null);
    }
    if (checkpoint?.format !== 'index' || this.#last < store.revision) this.#begin();
    archive.unwritten = () => [...this.#saving, ...this.#replaced];
    store.record(this);
  }

  /** Whether there is enough for a file. */
  get isDue(): boolean {
    return this.#isFull || this.#isOld || this.#isLong;
  }

  get #isFull(): boolean {
    return this.#batches.some(({ isFull }) => isFull) || this.#replacedBytes >= 2 * batchBytesMax || this.#state !== undefined;
  }

  /** The latest segment is large enough to end, or there is none. */
  get #isLong(): boolean {
    const { archive, store, bytesMax } = this.#options;
    const start = archive.files.findLastIndex(isCheckpoint);
    if (start < 0) return true;
    // Backfilled changes may be ahead of the store. A checkpoint before them would not end the segment.
    if (store.revision < (archive.last ?? 0)) return false;

    const changes = archive.files.slice(start + 1);
    const limit = (bytesMax?.() ?? Number.POSITIVE_INFINITY) * segmentPartMax;
    const bytes = totalBytes(changes) + this.#savedBytesSinceState;
    return changes.length >= segmentFilesMax || bytes >= Math.max(limit, segmentToIndexMin * archive.files[start]!.bytes);
  }

  /** The latest state is a day old, and there are changes. */
  get #isOld(): boolean {
    return this.#batches.length > 0 && periodLeftMs(this.#stateMs, segmentMsMax, this.#options.wallMs()) === 0;
  }

  /** Changes that no file has yet, oldest first. */
  get recent(): readonly HistoryChange[] {
    return [...this.#writing, ...this.#batches].flatMap((batch) => batch.changes());
  }

  onChange(events: readonly StoreEvent[], conditions: readonly Condition[]): void {
    const { revision } = events[0]!;
    // After a crash the store may apply again what the files have already.
    if (revision <= this.#last || this.#paused) return;
    const isOverflowing = this.#batches.length > waitingBatchesMax;
    if (isOverflowing) this.#batches = [];
    if (isOverflowing || revision !== this.#last + 1) {
      this.onRestored();
      return;
    }
    const origin = conditions.at(-1)?.key ?? '';
    const batch = this.#next(revision, originTimeOf(origin), origin, events.length);
    for (const { type, record, previous } of events) {
      const former = previous?.value;
      const isHeld = this.#replacedBytes < replacedBytesMax;
      batch.write(record.key, type === 'put' ? record.value : undefined, isHeld ? former : null);
      if (!former || !isHeld || previous.modRevision >= batch.from) continue;
      this.#replaced.push(previous);
      this.#replacedBytes += former.length;
    }
    if (this.#isFull) this.#options.onDue?.();
  }

  /** Flushes, since after a restore the log no longer has what a crash would lose from the buffer. */
  async beforeRestore(): Promise<void> {
    // The changes are kept for the next attempt.
    await this.flush().catch(() => undefined);
  }

  /**
   * The state came from another node, which has the changes up to there. After a repair, the last changes recorded here may be
   * wrong, so they are dropped with the latest file.
   */
  onRestored(): void {
    if (!(this.#options.isTrusted?.() ?? true)) {
      this.#batches = [];
      this.#takeReplaced();
      this.#doubtful = true;
    }
    this.#begin();
    this.#options.onRestored?.();
    this.#options.onDue?.();
  }

  /** Nothing is recorded while the disk is full. Unwritten changes are dropped. */
  pause(paused: boolean): void {
    if (paused && !this.#paused) {
      this.#batches = [];
      this.#takeReplaced();
      this.#state = undefined;
    }
    this.#paused = paused;
  }

  /** Writes everything to files. Calls are serialized. */
  flush(): Promise<void> {
    return this.#serially(() => this.#write());
  }

  async #write(): Promise<void> {
    const { archive } = this.#options;
    if (this.#paused) return;
    if (!this.#state && (this.#isOld || this.#isLong)) this.#begin();
    const state = this.#state;
    const replacedBytes = this.#replacedBytes;
    this.#saving = this.#takeReplaced();
    this.#writing = this.#batches;
    this.#batches = [];

    try {
      if (this.#doubtful) await this.#dropLatest();
      // Values go first, so that no file records a deletion that cannot be undone.
      const isBuffered = coverage(this.#writing);
      const older = this.#saving.filter(({ modRevision }) => !isBuffered(modRevision));
      this.#savedBytesSinceState += await saveValues(archive, older);
      for (const batch of this.#writing) await archive.addChanges(batch);
      // A batch that a large transaction has enlarged is not kept for reuse.
      this.#spare = this.#writing.find(({ bytes }) => bytes <= 2 * batchBytesMax) ?? this.#spare;
    } catch (error) {
      this.#batches = [...this.#writing, ...this.#batches];
      this.#replaced = [...this.#saving, ...this.#replaced];
      this.#replacedBytes += replacedBytes;
      throw error;
    } finally {
      this.#writing = [];
      this.#saving = [];
    }

    if (!state) return;
    if (state.isCopied) await saveValues(archive, state.records);
    await archive.addIndex(state.revision, state.atMs, state.records);
    if (this.#state === state) this.#state = undefined;
  }

  #takeReplaced(): StoreRecord[] {
    this.#replacedBytes = 0;
    return this.#replaced.splice(0);
  }

  async #dropLatest(): Promise<void> {
    this.#doubtful = false;
    const { archive } = this.#options;
    const latest = archive.files.findLast(({ kind }) => kind === 'changes');
    if (latest) await archive.remove(latest);
  }

  /** The batch that gets the writes of the next revision. */
  #next(revision: number, madeMs: number | undefined, origin: string, writes: number): ChangeBatch {
    this.#lastMs = this.#timed(madeMs);
    this.#last = revision;
    let batch = this.#batches.at(-1);
    if (batch?.to !== revision - 1 || batch.isFull) {
      batch = (this.#spare ?? new ChangeBatch()).begin(revision, this.#lastMs);
      this.#spare = undefined;
      this.#batches.push(batch);
    }
    batch.add(this.#lastMs, origin, writes);
    return batch;
  }

  /** Restarts the history from the current state, whatever is missing before. */
  #begin(): void {
    const { store, wallMs } = this.#options;
    const { revision } = store;
    const bytesMax = Math.min(copiedBytesMax, (this.#options.bytesMax?.() ?? Number.POSITIVE_INFINITY) / 2);
    const isCopied = store.damage === undefined && store.stats().valueBytes <= bytesMax;
    this.#state = { revision, atMs: wallMs(), records: store.list('').records, isCopied };
    this.#stateMs = this.#state.atMs;
    this.#savedBytesSinceState = 0;
    this.#last = revision;
  }

  /** Times are monotonic, so that they can be searched; a clock that was ahead stalls them for a minute at most. */
  #timed(madeMs: number | undefined): number {
    const nowMs = this.#options.wallMs();
    const before = this.#lastMs > nowMs + 60_000 ? 0 : this.#lastMs;
    return Math.max(before, Math.min(madeMs ?? nowMs, nowMs));
  }
}

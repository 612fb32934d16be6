/**
 * Writes changes to disk in the background, in synced batches, one at a time. The next batch starts after an interval, or as soon
 * as many changes have gathered. A key that changes several times in between is written once.
 */

import { assert } from '../lib/assert.ts';
import { abortable } from '../lib/async/deferred.ts';
import type { Clock, Timer } from '../lib/time/clock.ts';
import { ColdRecord } from './cold-records.ts';
import type { DirtyState, StoreDisk } from './disk.ts';
import { StoreError } from './errors.ts';
import type { RequestWindow } from './request-window.ts';
import type { AppliedState } from './state.ts';
import type { StoreRecord } from './types.ts';

/** The next batch starts at once when this many bytes wait. */
const flushThresholdBytes = 4 * 1024 * 1024;
/** `settled` waits while more bytes than this are not on disk. */
export const pendingBytesMax = 32 * 1024 * 1024;
const dirtyOverheadBytes = 128;
/** Updates wait for further intervals within these limits, which bound what a restart replays from the log. */
export const deferralMax = { intervals: 30, revisions: 2_000, bytes: 8 * 1024 * 1024 };

export interface WriteBehindOptions {
  disk: StoreDisk;
  clock: Clock;
  intervalMs: number;
  durable: AppliedState;
  requests: RequestWindow;
  hash: () => string;
  lastChanges: () => DirtyState['lastChanges'];
  onDurable: (applied: AppliedState) => void;
  onFailure: (error: StoreError) => void;
}

export class WriteBehind {
  readonly #options: WriteBehindOptions;
  /** Invariant: #durable.index <= #applied.index, and only a restore lowers it. The log is compacted no further. */
  #durable: AppliedState;
  #applied: AppliedState;
  /** Invariant: with the batch in flight, it has each key that has changed since `#durable`. */
  #dirty = new Map<string, StoreRecord | undefined>();
  #dirtyBytes = 0;
  /** Since the last batch, including values that were replaced again. */
  #markedBytes = 0;
  #writingBytes = 0;
  #requests: RequestWindow;
  /** Requests before this sequence number are on disk. */
  #requestsNext: number;
  #timer: Timer | undefined;
  /** Invariant: at most one batch is in flight, and none while a restore is committed. */
  #writing: Promise<void> | undefined;
  #failure: StoreError | undefined;

  constructor(options: WriteBehindOptions) {
    this.#options = options;
    this.#durable = options.durable;
    this.#applied = options.durable;
    this.#requests = options.requests;
    this.#requestsNext = options.requests.next;
  }

  get durable(): AppliedState {
    return this.#durable;
  }

  get pendingBytes(): number {
    return this.#dirtyBytes + this.#writingBytes;
  }

  get failure(): StoreError | undefined {
    return this.#failure;
  }

  mark(key: string, record: StoreRecord | undefined): void {
    const before = this.#dirty.get(key);
    if (before) this.#dirtyBytes -= before.value.length;
    else if (!this.#dirty.has(key)) this.#dirtyBytes += dirtyOverheadBytes + key.length;
    if (record) this.#dirtyBytes += record.value.length;
    this.#dirty.set(key, record);
    this.#markedBytes += record?.value.length ?? 0;
  }

  /** Everything marked so far belongs to this applied index or an earlier one. */
  advance(applied: AppliedState): void {
    this.#applied = applied;
    if (this.#writing || this.#failure) return;
    if (this.#dirtyBytes >= flushThresholdBytes) this.#start();
    else if (!this.#timer) this.#wait(1);
  }

  /** Resolves when everything applied at the time of the call is on disk. Rejects with StoreError 'StorageFailed'. */
  async flush(): Promise<void> {
    const { index } = this.#applied;
    while (this.#durable.index < index) {
      if (this.#failure) throw this.#failure;
      this.#start();
      await this.#writing;
    }
  }

  /** Resolves when no more than pendingBytesMax wait for the disk. */
  async settled(signal?: AbortSignal): Promise<void> {
    while (this.pendingBytes > pendingBytesMax) {
      if (this.#failure) throw this.#failure;
      this.#start();
      if (this.#writing) await abortable(this.#writing, signal);
    }
  }

  /** Resolves when nothing is being written and nothing will start by itself. Marked changes stay marked. */
  async pause(): Promise<void> {
    this.#cancelTimer();
    while (this.#writing) {
      await this.#writing;
      this.#cancelTimer();
    }
  }

  /** Starts no further batch: after a failure, the state in memory may hold only a part of an entry. */
  stop(failure: StoreError): void {
    this.#failure ??= failure;
    this.#cancelTimer();
  }

  /** Called after a restore, when the disk has exactly `applied` and `requests`. */
  reset(applied: AppliedState, requests: RequestWindow): void {
    this.#dirty = new Map();
    this.#dirtyBytes = 0;
    this.#requests = requests;
    this.#requestsNext = requests.next;
    this.#applied = applied;
    this.#durable = applied;
    this.#options.onDurable(applied);
  }

  #wait(intervals: number): void {
    this.#timer = this.#options.clock.setTimer(this.#options.intervalMs, () => {
      if (intervals < deferralMax.intervals && this.#mayDefer()) this.#wait(intervals + 1);
      else this.#start();
    });
  }

  /** Operators update the same Leases and statuses every few seconds. See docs/adr/0093-steady-load.md. */
  #mayDefer(): boolean {
    const revisions = this.#applied.revision - this.#durable.revision;
    if (revisions > deferralMax.revisions || this.#markedBytes > deferralMax.bytes) return false;
    // Failed transactions fill the log, too, and their size is unknown.
    if (this.#applied.index - this.#durable.index > revisions) return false;

    return this.#dirty
      .values()
      .every((record) => record?.key.startsWith('/registry/') && record.createRevision <= this.#durable.revision);
  }

  #cancelTimer(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #start(): void {
    this.#cancelTimer();
    if (this.#writing || this.#failure || this.#applied === this.#durable) return;
    const applied = this.#applied;
    assert(applied.index > this.#durable.index, 'a batch ends with a later entry than the one before');
    const dirty = this.#take(applied);
    this.#writingBytes = this.#dirtyBytes;
    this.#dirtyBytes = 0;
    this.#writing = this.#options.disk.write(dirty).then(
      () => {
        this.#writing = undefined;
        this.#writingBytes = 0;
        for (const record of dirty.records.values()) if (record instanceof ColdRecord) record.onWritten();
        this.#durable = applied;
        this.#options.onDurable(applied);
        if (this.#applied !== applied) this.advance(this.#applied);
      },
      (error: unknown) => {
        this.#writing = undefined;
        this.#failure = new StoreError('StorageFailed', 'the store cannot write to its disk', {}, error);
        this.#options.onFailure(this.#failure);
      },
    );
  }

  #take(applied: AppliedState): DirtyState {
    const requests = this.#requests;
    const from = Math.max(this.#requestsNext, requests.first);
    const dirty: DirtyState = {
      // Nothing is applied between `advance` and here, so this is the hash of exactly that state.
      applied: { ...applied, hash: this.#options.hash() },
      lastChanges: this.#options.lastChanges(),
      records: this.#dirty,
      requests: requests.from(from),
      requestsFrom: from,
      firstRequest: requests.first,
    };
    this.#dirty = new Map();
    this.#markedBytes = 0;
    this.#requestsNext = requests.next;
    return dirty;
  }
}

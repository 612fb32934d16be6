/**
 * Repairs a peer whose state cannot be trusted: the peer stops serving and replaces its store by another member's snapshot. Log,
 * vote and term stay as they are, because only the state that was built from the log is wrong. So the peer remains a voter and
 * breaks no promise. docs/adr/0003-state-repair.md explains why this is safe.
 */

import type { Entry } from '../../consensus/types.ts';
import { abortable } from '../../lib/async/deferred.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { type Clock, delayUnlessAborted } from '../../lib/time/clock.ts';
import { StallTimeout } from '../../lib/time/stall-timeout.ts';
import type { OfferedSnapshot } from '../../peer/log/snapshot-head.ts';
import type { LogPosition } from '../../store/store.ts';

/** The limit on entries buffered during an attempt. Beyond it, the attempt restarts. */
const heldEntriesMax = 20_000;
const heldBytesMax = 64 << 20;
const retryMs = 1_000;
/** An attempt without progress for this long restarts. */
const stallMs = 120_000;

/** The part of the store that a repair needs. */
export interface RepairedStore {
  readonly applied: LogPosition;
  restore(meta: LogPosition, chunks: AsyncIterable<Uint8Array>): Promise<void>;
}

export interface StateRepairOptions {
  store: RepairedStore;
  /** Applies entries to the store and settles waiting requests. Resolves when more may come. */
  apply: (entries: Entry[]) => Promise<void>;
  /** Fetches a snapshot from a member that trusts its own state. */
  fetch: (signal: AbortSignal) => Promise<OfferedSnapshot>;
  /** Called with the reason not to serve, or undefined when the state is trusted again. */
  onChange: (reason: string | undefined) => void;
  clock: Clock;
  logger: Logger;
}

interface Attempt {
  readonly abort: AbortController;
  readonly ended: PromiseWithResolvers<void>;
  held: Entry[];
  heldBytes: number;
  /** The last entry that consensus has delivered. It is committed, and in this peer's log on disk. */
  lastIndex: number;
  /** Settles when `lastIndex` reaches `index`. */
  reached: { index: number; settled: PromiseWithResolvers<void> } | undefined;
}

export class StateRepair {
  readonly #options: StateRepairOptions;
  readonly #stop = new AbortController();
  #reason: string | undefined;
  #loop: Promise<void> | undefined;
  #looping = false;
  #attempt: Attempt | undefined;
  #foreign = 0;

  constructor(options: StateRepairOptions) {
    this.#options = options;
  }

  /** Why this peer does not serve. */
  get reason(): string | undefined {
    return this.#reason;
  }

  /** Stops serving, and repairs until it succeeds. Does nothing while a repair is in progress. */
  distrust(reason: string): void {
    if (this.#reason !== undefined) return;
    this.#reason = reason;
    this.#options.logger.error(
      { code: 'StateCorrupt', reason },
      "this node's state is corrupt: not serving until it is restored from a snapshot",
    );
    this.#options.onChange(reason);
    if (!this.#looping) this.#loop = this.#repair();
  }

  /** Resolves when the state is trusted. Rejects when the repair is stopped. */
  async settled(): Promise<void> {
    while (this.#reason !== undefined) {
      this.#stop.signal.throwIfAborted();
      await this.#loop;
    }
  }

  /** Applies committed entries to the store, or keeps them until the snapshot is restored. */
  async take(entries: Entry[]): Promise<void> {
    const attempt = this.#attempt;
    if (!attempt) return this.#options.apply(entries);
    attempt.held.push(...entries);
    for (const { data } of entries) attempt.heldBytes += data.byteLength;
    attempt.lastIndex = entries.at(-1)?.index ?? attempt.lastIndex;
    if (attempt.reached && attempt.reached.index <= attempt.lastIndex) attempt.reached.settled.resolve();
    if (attempt.held.length <= heldEntriesMax && attempt.heldBytes <= heldBytesMax) return;
    attempt.abort.abort(new Error('too many log entries arrived in the meantime'));
    await attempt.ended.promise;
  }

  /**
   * Called when consensus is about to restore a snapshot of the leader, which repairs the state too. Resolves when that may
   * start.
   */
  async beforeRestore(): Promise<void> {
    this.#foreign++;
    this.#attempt?.abort.abort(new Error('the leader is sending a snapshot'));
    await this.#attempt?.ended.promise;
  }

  afterRestore(restored: boolean): void {
    this.#foreign--;
    if (restored) this.#trust('the leader');
  }

  async stop(): Promise<void> {
    this.#stop.abort(new Error('stopped'));
    await this.#loop;
  }

  #trust(from: string): void {
    if (this.#reason === undefined) return;
    const reason = this.#reason;
    this.#reason = undefined;
    this.#options.logger.info(
      { code: 'StateRepaired', reason, from, index: this.#options.store.applied.index },
      'restored the state from a snapshot',
    );
    this.#options.onChange(undefined);
  }

  async #repair(): Promise<void> {
    const { clock, logger } = this.#options;
    this.#looping = true;
    while (this.#reason !== undefined && !this.#stop.signal.aborted) {
      try {
        if (this.#foreign === 0) this.#trust(await this.#replace());
      } catch (error) {
        logger.warn({ error }, 'failed to restore the state from a snapshot; retrying');
      }
      if (this.#reason !== undefined) await delayUnlessAborted(clock, retryMs, this.#stop.signal);
    }
    this.#looping = false;
  }

  async #replace(): Promise<string> {
    const { store, clock } = this.#options;
    const abort = new AbortController();
    using stall = new StallTimeout(clock, stallMs, AbortSignal.any([abort.signal, this.#stop.signal]));
    const { signal } = stall;
    const lastIndex = store.applied.index;
    const attempt: Attempt = { abort, ended: Promise.withResolvers(), held: [], heldBytes: 0, lastIndex, reached: undefined };
    this.#attempt = attempt;
    try {
      const { from, index, term, chunks } = await this.#options.fetch(signal);
      // Earlier entries were not kept, and the log may not have them any more.
      if (index < lastIndex) throw new Error(`the snapshot ends at index ${index}, but this node has applied ${lastIndex}`);
      await store.restore({ index, term }, this.#inLog(attempt, index, stall.watch(chunks), signal));
      return from;
    } finally {
      // A refused snapshot is unread, and its sender would keep waiting.
      abort.abort(new Error('the attempt has ended'));
      // Also runs after a failure: the old state then applies these entries and keeps up with consensus.
      const held = attempt.held.filter((entry) => entry.index > store.applied.index);
      this.#attempt = undefined;
      if (held.length > 0) await this.#options.apply(held);
      attempt.ended.resolve();
    }
  }

  /** The snapshot's chunks. The last step waits until this peer's own log holds everything up to `index`. */
  async *#inLog(attempt: Attempt, index: number, chunks: AsyncIterable<Uint8Array>, signal: AbortSignal) {
    for await (const chunk of chunks) {
      signal.throwIfAborted();
      yield chunk;
    }
    if (attempt.lastIndex >= index) return;
    attempt.reached = { index, settled: Promise.withResolvers() };
    await abortable(attempt.reached.settled.promise, signal);
  }
}

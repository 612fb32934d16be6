/**
 * The cluster store on this peer. Reads come from the local replica, and are linearizable after a barrier. Writes go through
 * consensus. They return when this peer has applied them, and are retried under the same request ID until their outcome is known.
 */

import type { Entry } from '../../consensus/types.ts';
import { abortable } from '../../lib/async/deferred.ts';
import { retry } from '../../lib/async/retry.ts';
import { errorCode } from '../../lib/errors.ts';
import type { Random } from '../../lib/random.ts';
import { backoffMs } from '../../lib/time/backoff.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { delay } from '../../lib/time/clock.ts';
import { Deadlines } from '../../lib/time/deadlines.ts';
import { serviceUnavailable, writeUnconfirmed } from '../../machinery/values/status.ts';
import { encodeTransaction, joinTransactions, operationsMax, originCondition, type Store } from '../../store/index.ts';
import type {
  ClusterStore,
  ListOptions,
  ListResult,
  StoreReader,
  StoreRecord,
  Transaction,
  TransactionResult,
  Watch,
  WatchListener,
  Write,
} from '../../store/types.ts';
import { GroupCommit, type Transactions } from './group-commit.ts';

/** A write or barrier that takes longer fails with 503: there is no quorum. */
const timeoutMs = 15_000;
const retryMs = { first: 10, most: 500 };
/** Barriers wait for one in flight only while it is younger than this: with a quorum it takes milliseconds. */
const joinedMs = 1_000;
/** The limit on this peer's writes in flight. Further ones get 503 with Retry-After. */
const writesMax = 10_000;
/**
 * The number of consecutive uncontended writes after which the next one counts as uncontended. With many clients, the first of
 * each wave is briefly alone.
 */
const loneWritesMin = 3;
/** The origin of the daemon's own writes. */
const ownOrigin = { user: '', program: 'kontiki' };
const readUnconfirmed = "the read was not confirmed by a quorum; use ?resourceVersion=0 to read this node's possibly stale state";

/** The calls to the peer thread that ConsensusStore needs. */
export interface ConsensusCalls {
  propose(data: Uint8Array, signal?: AbortSignal): Promise<{ index: number }>;
  /** Like `propose`, for when this peer's writes are sequential. Default: `propose`. */
  proposeOnly?(data: Uint8Array): Promise<unknown>;
  readIndex(signal?: AbortSignal): Promise<number>;
  /** See SolePeriod. Without it, each read is confirmed. */
  solePeriod?(): number;
}

export interface ConsensusStoreOptions {
  store: Store;
  consensus: ConsensusCalls;
  /** Prefix of the request ids, unique for this start of this peer. */
  requestPrefix: string;
  clock: Clock;
  random: Random;
  /** See Host. */
  immediate: (callback: () => void) => void;
}

interface PendingWrite extends PromiseWithResolvers<TransactionResult> {
  /** The revision of this peer's store when the write began. */
  since: number;
}

interface Waiter {
  reached: number;
  settled: PromiseWithResolvers<void>;
}

export class ConsensusStore implements ClusterStore {
  readonly #options: ConsensusStoreOptions;
  readonly #writes = new Map<string, PendingWrite>();
  readonly #timeout: Deadlines;
  readonly #groupCommit: GroupCommit;
  #lastRequest = 0;
  /** How many of the latest writes began with no other in flight. */
  #loneWrites = 0;
  #appliedWaiters: Waiter[] = [];
  #revisionWaiters: Waiter[] = [];
  #barrierInFlight: Promise<void> | undefined;
  #barrierSinceMs = 0;
  #barrierNext: Promise<void> | undefined;
  /** The consensus period in which a barrier has completed: further ones need not wait. */
  #confirmedPeriod = 0;
  #suspended: string | undefined;

  constructor(options: ConsensusStoreOptions) {
    this.#options = options;
    this.#timeout = new Deadlines(options.clock, timeoutMs);
    this.#groupCommit = new GroupCommit({
      send: (transactions) => this.#send(transactions),
      isSequential: () => this.#isSequential,
      clock: options.clock,
      immediate: options.immediate,
    });
  }

  get #isSequential(): boolean {
    return this.#loneWrites > loneWritesMin;
  }

  get local(): StoreReader {
    return this.#options.store;
  }

  get revision(): number {
    return this.#options.store.revision;
  }

  get compactedRevision(): number {
    return this.#options.store.compactedRevision;
  }

  /** Rejects all requests with 503 until it is called without a reason. */
  suspend(reason: string | undefined): void {
    this.#suspended = reason;
  }

  #check(): void {
    if (this.#suspended !== undefined) throw serviceUnavailable(`this node is not serving requests: ${this.#suspended}`);
  }

  get(key: string): StoreRecord | undefined {
    this.#check();
    return this.#options.store.get(key);
  }

  list(prefix: string, options?: ListOptions): ListResult {
    this.#check();
    return this.#options.store.list(prefix, options);
  }

  watch(prefix: string, afterRevision: number, listener: WatchListener): Watch {
    this.#check();
    return this.#options.store.watch(prefix, afterRevision, listener);
  }

  /** Applies committed entries and settles the writes and barriers that waited for them. */
  apply(entries: Entry[]): void {
    this.#options.store.apply(entries, (requestId, result) => this.#writes.get(requestId)?.resolve(result));
    this.notifyApplied();
  }

  /**
   * Settles waiting writes after a snapshot has replaced the store: their entries may be part of it and will then never arrive.
   * When the snapshot's history does not reach back far enough to tell, a write fails, because a retry might repeat it.
   */
  notifyRestored(): void {
    const { store } = this.#options;
    for (const [requestId, write] of this.#writes) {
      const result = store.resultOf(requestId);
      if (result) write.resolve(result);
      else if (!store.remembersSince(write.since)) write.reject(writeUnconfirmed());
    }
    this.notifyApplied();
  }

  /** Settles waiting writes and barriers after the store has applied entries. */
  notifyApplied(): void {
    const { store } = this.#options;
    this.#appliedWaiters = settle(this.#appliedWaiters, store.applied.index);
    this.#revisionWaiters = settle(this.#revisionWaiters, store.revision);
  }

  async write(transaction: Write, signal?: AbortSignal): Promise<TransactionResult> {
    this.#check();
    if (this.#writes.size >= writesMax) throw serviceUnavailable(`more than ${writesMax} writes are in flight on this node`);
    signal?.throwIfAborted();
    const { requestId = `${this.#options.requestPrefix}-${++this.#lastRequest}` } = transaction;
    // The same request arrived twice on this peer: the second one then gets the same result.
    for (let other = this.#writes.get(requestId); other; other = this.#writes.get(requestId)) {
      await abortable(Promise.allSettled([other.promise]), signal);
    }
    const data = encodeTransaction({ requestId, ...this.#signed(transaction) });
    const result = { ...Promise.withResolvers<TransactionResult>(), since: this.revision };
    const onAbort = () => result.reject(signal?.reason);
    const timeout = this.#timeout.add(() => result.reject(writeUnconfirmed()));
    this.#loneWrites = this.#writes.size === 0 ? this.#loneWrites + 1 : 0;
    this.#writes.set(requestId, result);
    signal?.addEventListener('abort', onAbort, { once: true });
    this.#groupCommit.add(requestId, data);
    try {
      return await result.promise;
    } finally {
      timeout.cancel();
      signal?.removeEventListener('abort', onAbort);
      this.#writes.delete(requestId);
    }
  }

  /** The write, with its origin and time if they fit. */
  #signed({ conditions, operations, by }: Write): Omit<Transaction, 'requestId'> {
    if (conditions.length >= operationsMax) return { conditions, operations };
    const atMs = this.#options.clock.wallMs();
    return { conditions: [...conditions, originCondition({ atMs, ...(by ?? ownOrigin) })], operations };
  }

  /** The store has the results by request ID, whatever happens to the proposal's own response. */
  #send(transactions: Transactions): void {
    this.#propose(transactions).catch((error: unknown) => {
      for (const requestId of transactions.keys()) this.#writes.get(requestId)?.reject(error);
    });
  }

  /**
   * Proposes until the entry is known to be in the log. Each attempt leaves out the writes that nobody awaits, such as those of a
   * term that has ended. Before a retry this peer applies all committed entries, because the store remembers only so many
   * requests. There is no AbortSignal here because signals are expensive.
   */
  async #propose(transactions: Transactions): Promise<void> {
    const { consensus } = this.#options;
    const awaited = () => {
      for (const requestId of transactions.keys()) if (!this.#writes.has(requestId)) transactions.delete(requestId);
      return transactions.size > 0;
    };
    let uncertain = false;
    for (let retries = 0; awaited(); retries++) {
      try {
        if (uncertain) await this.#confirmRead();
        if (!awaited()) return;
        const data = joinTransactions([...transactions.values()]);
        await (this.#isSequential && consensus.proposeOnly ? consensus.proposeOnly(data) : consensus.propose(data));
        return;
      } catch (error) {
        const code = errorCode(error) ?? '';
        // Whatever the error is now, an earlier attempt may be in the log.
        if (!retryable.has(code)) throw uncertain ? writeUnconfirmed() : error;
        uncertain ||= code === 'ProposalUnknown' || code === 'Timeout';
      }
      await delay(this.#options.clock, this.#retryDelayMs(retries));
    }
  }

  /**
   * Barriers requested while one is in flight share the next one. They fail with it, since they have waited as long: another
   * round would double their wait.
   */
  async barrier(signal?: AbortSignal): Promise<void> {
    this.#check();
    const period = this.#solePeriod;
    if (period !== 0 && period === this.#confirmedPeriod) return signal?.throwIfAborted();
    const isSlow = this.#options.clock.monotonicMs() - this.#barrierSinceMs > joinedMs;
    if (!this.#barrierInFlight || isSlow) return abortable(this.#startBarrier(), signal);
    this.#barrierNext ??= this.#barrierInFlight.then(() => this.#startBarrier());
    return abortable(this.#barrierNext, signal);
  }

  async waitForRevision(revision: number, signal?: AbortSignal): Promise<void> {
    this.#check();
    if (this.revision >= revision) return;
    const waiter: Waiter = { reached: revision, settled: Promise.withResolvers() };
    this.#revisionWaiters.push(waiter);
    return abortable(waiter.settled.promise, signal).finally(() => {
      this.#revisionWaiters = this.#revisionWaiters.filter((other) => other !== waiter);
    });
  }

  #startBarrier(): Promise<void> {
    this.#barrierNext = undefined;
    this.#barrierSinceMs = this.#options.clock.monotonicMs();
    const round = this.#confirmRead().finally(() => {
      if (this.#barrierInFlight === round) this.#barrierInFlight = undefined;
    });
    this.#barrierInFlight = round;
    return round;
  }

  get #solePeriod(): number {
    return this.#options.consensus.solePeriod?.() ?? 0;
  }

  async #confirmRead(): Promise<void> {
    const { clock, consensus } = this.#options;
    const period = this.#solePeriod;
    const stop = new AbortController();
    const timeout = clock.setTimer(timeoutMs, () => stop.abort(serviceUnavailable(readUnconfirmed)));
    try {
      const index = await this.#retry(stop.signal, () => consensus.readIndex(stop.signal));
      await this.#waitForApplied(index, stop.signal);
      this.#confirmedPeriod = period;
    } finally {
      timeout.cancel();
    }
  }

  #waitForApplied(index: number, signal: AbortSignal): Promise<void> {
    if (this.#options.store.applied.index >= index) return Promise.resolve();
    const waiter: Waiter = { reached: index, settled: Promise.withResolvers() };
    this.#appliedWaiters.push(waiter);
    return abortable(waiter.settled.promise, signal).finally(() => {
      this.#appliedWaiters = this.#appliedWaiters.filter((other) => other !== waiter);
    });
  }

  /** Retries `attempt` with backoff until it succeeds or the signal aborts. */
  #retry<T>(signal: AbortSignal, attempt: () => Promise<T>): Promise<T> {
    const isRetryable = (error: unknown) => !signal.aborted && retryable.has(errorCode(error) ?? '');
    const delayMs = (attempts: number) => this.#retryDelayMs(attempts - 1);
    return retry({ clock: this.#options.clock, delayMs, isRetryable, signal }, attempt);
  }

  #retryDelayMs(retries: number): number {
    const pauseMs = backoffMs(retries, retryMs.first, retryMs.most);
    return pauseMs / 2 + this.#options.random.int(pauseMs);
  }
}

const retryable: ReadonlySet<string> = new Set([
  'NoLeader',
  'NotLeader',
  'TermEnded',
  'Busy',
  'ProposalDropped',
  'ProposalUnknown',
  'Timeout',
]);

/** Resolves the waiters that have reached their position and returns the others. */
function settle(waiters: Waiter[], position: number): Waiter[] {
  if (waiters.length === 0) return waiters;
  for (const waiter of waiters) if (waiter.reached <= position) waiter.settled.resolve();
  return waiters.filter((waiter) => waiter.reached > position);
}

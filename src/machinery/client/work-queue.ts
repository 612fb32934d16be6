/**
 * A controller's work queue, modelled on client-go's. Keys are deduplicated; a key added while it is processed runs again
 * afterwards; no key runs concurrently with itself. A faulty controller cannot block its thread: hot keys are rate-limited, and
 * the event loop runs between keys. Its size is bounded by the number of watched objects.
 *
 * Namespaces take turns, and none gets more than half of the workers. So keys that hang, as on a webhook, leave workers for others.
 */

import { LoopHealth } from '../../lib/async/loop-health.ts';
import { TimeSlicer } from '../../lib/async/time-slicer.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { backoffMs } from '../../lib/time/backoff.ts';
import type { Clock, Timer } from '../../lib/time/clock.ts';
import { isNamespaceTerminating, isReason } from '../values/status.ts';
import { KeyLanes, type Lane } from './key-lanes.ts';
import { KeyedRateLimiter } from './keyed-rate-limiter.ts';
import type { ObjectLocator } from './loop-progress.ts';

export interface WorkQueueOptions {
  /** See LoopHealth. */
  readonly name: string;
  /** Maps a key to its object, if it has one. */
  readonly objectOf?: (key: string) => ObjectLocator | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
  /** The first delay of `retry`, doubled after each further failure. */
  readonly retryMsMin?: number;
  readonly retryMsMax?: number;
}

/** A key may run 50 times in a row, then ten times per second. Changes in between are coalesced. */
const pace = { burst: 50, intervalMs: 100 };

/** The cooldown after a run, as a multiple of the time it blocked the thread: no key gets more than a twentieth for long. */
const cooldownFactor = 20;
const restMsMax = 1_000;

/** A key whose run fails after this long counts as stuck, until a run ends otherwise. A webhook's timeout is at least a second. */
const stuckMs = 900;

export type WorkHandler = (key: string, signal: AbortSignal) => Promise<void>;

export class WorkQueue {
  readonly #options: WorkQueueOptions;
  /** Keys that wait for a worker. */
  #waiting = new KeyLanes();
  /**
   * Keys queued before the start: the initial resync, in which a new leader finds little to do. They are interleaved with other
   * keys, so that the pods of a node that died with the old leader do not wait for them.
   */
  #backlog = new KeyLanes();
  #isBacklogNext = false;
  readonly #running = new Map<string, Lane>();
  readonly #stuck = new Set<string>();
  /** With a single worker, stuck keys get half of its time: none starts while this timer runs. */
  #stuckPause: Timer | undefined;
  #concurrency = 1;
  /** Keys added while being processed; they are requeued afterwards. */
  readonly #again = new Set<string>();
  readonly #later = new Map<string, { atMs: number; timer: Timer }>();
  readonly #failures = new Map<string, number>();
  readonly #pace = new KeyedRateLimiter(pace);
  readonly #timeSlicer: TimeSlicer;
  readonly #health: LoopHealth;
  #wake: (() => void) | undefined;

  constructor(options: WorkQueueOptions) {
    this.#options = options;
    this.#timeSlicer = new TimeSlicer(options.clock);
    this.#health = new LoopHealth(options.name, options.logger);
  }

  /** The number of waiting keys, without those in progress or delayed. */
  get size(): number {
    return this.#waiting.size + this.#backlog.size;
  }

  /** True when no key is waiting, in progress or delayed. */
  get idle(): boolean {
    return this.size === 0 && this.#running.size === 0 && this.#later.size === 0;
  }

  add(key: string): void {
    if (this.#running.has(key)) {
      this.#again.add(key);
      return;
    }
    const waitMs = this.#pace.waitMs(key, this.#options.clock.monotonicMs());
    if (waitMs > 0) {
      this.addAfter(key, waitMs);
      return;
    }
    this.#backlog.delete(key);
    this.#waiting.add(key, this.#laneOf);
    this.#wake?.();
  }

  /** Adds the key after `delayMs`. The earliest of several calls for a key counts. */
  addAfter(key: string, delayMs: number): void {
    if (delayMs <= 0) {
      this.add(key);
      return;
    }
    const { clock } = this.#options;
    const atMs = clock.monotonicMs() + delayMs;
    const planned = this.#later.get(key);
    if (planned && planned.atMs <= atMs) return;
    planned?.timer.cancel();
    const timer = clock.setTimer(delayMs, () => {
      this.#later.delete(key);
      this.add(key);
    });
    this.#later.set(key, { atMs, timer });
  }

  /** Adds the key after its back-off: 10 ms, doubled for each `retry` since the last `forget`, at most 30 s. */
  retry(key: string): void {
    const { retryMsMin = 10, retryMsMax = 30_000 } = this.#options;
    const failures = this.#failures.get(key) ?? 0;
    this.#failures.set(key, failures + 1);
    this.addAfter(key, backoffMs(failures, retryMsMin, retryMsMax));
  }

  /** Records how long the key's last run blocked the thread. A key with tens of thousands of pods then runs less often. */
  took(key: string, ms: number): void {
    if (ms > 0) this.#pace.extend(key, Math.min(ms * cooldownFactor, restMsMax));
  }

  /** The key was processed successfully: its next `retry` starts with the shortest delay. */
  forget(key: string): void {
    this.#failures.delete(key);
    this.#health.succeeded(key);
  }

  /**
   * Passes keys to `handler` until the signal is aborted. If a handler rejects, its key is retried after the back-off, unless its
   * namespace is being deleted. Resolves when all handlers have ended; never rejects.
   *
   * `concurrency` is the limit for one namespace, and half of the limit for all. With 1, no two handlers ever overlap.
   */
  async run(concurrency: number, handler: WorkHandler, signal: AbortSignal): Promise<void> {
    [this.#backlog, this.#waiting] = [this.#waiting, this.#backlog];
    this.#concurrency = concurrency;
    const workers = concurrency === 1 ? 1 : 2 * concurrency;
    const jobs = new Set<Promise<void>>();
    const onAbort = () => this.#wake?.();
    signal.addEventListener('abort', onAbort, { once: true });
    while (!signal.aborted) {
      const key = jobs.size < workers ? this.#take() : undefined;
      if (key === undefined) {
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
        this.#wake = undefined;
        continue;
      }
      const job = this.#handle(key, handler, signal).finally(() => {
        jobs.delete(job);
        this.#wake?.();
      });
      jobs.add(job);
      if (this.#timeSlicer.over()) await this.#timeSlicer.next();
    }
    signal.removeEventListener('abort', onAbort);
    await Promise.all(jobs);
    for (const { timer } of this.#later.values()) timer.cancel();
    this.#later.clear();
    this.#stuckPause?.cancel();
    this.#health.stopped();
  }

  readonly #laneOf = (key: string): Lane => {
    const namespace = this.#options.objectOf?.(key)?.namespace ?? '';
    return { namespace, isStuck: this.#stuck.has(key) };
  };

  /** Stuck keys together get half of what one namespace gets, which leaves workers for the other keys of their own namespace. */
  readonly #isOpen = ({ namespace, isStuck }: Lane): boolean => {
    let [ofNamespace, stuck] = [0, 0];
    for (const lane of this.#running.values()) {
      if (lane.namespace === namespace) ofNamespace++;
      if (lane.isStuck) stuck++;
    }
    return ofNamespace < this.#concurrency && (!isStuck || (stuck < this.#concurrency / 2 && !this.#stuckPause));
  };

  #take(): string | undefined {
    const [first, second] = this.#isBacklogNext ? [this.#backlog, this.#waiting] : [this.#waiting, this.#backlog];
    this.#isBacklogNext = !this.#isBacklogNext;
    const taken = first.take(this.#isOpen) ?? second.take(this.#isOpen);
    if (!taken) return undefined;
    const { key, lane } = taken;
    this.#running.set(key, lane);
    this.#pace.count(key, this.#options.clock.monotonicMs());
    return key;
  }

  async #handle(key: string, handler: WorkHandler, signal: AbortSignal): Promise<void> {
    const { clock, logger, objectOf } = this.#options;
    const startMs = clock.monotonicMs();
    this.#stuck.delete(key);
    try {
      await handler(key, signal);
      this.forget(key);
    } catch (error) {
      if (isNamespaceTerminating(error)) {
        logger.debug({ key, error }, 'its namespace is being deleted');
        this.forget(key);
      } else if (!signal.aborted) {
        // A conflict with another writer is normal with optimistic concurrency, so it is not logged.
        if (isReason(error, 'Conflict')) logger.debug({ key, error }, 'conflict, retrying');
        else {
          logger.warn({ code: 'SyncFailed', key, error }, 'sync failed, retrying');
          this.#health.failed(error, { key, subject: objectOf?.(key) });
          this.#noteIfStuck(key, clock.monotonicMs() - startMs);
        }
        this.retry(key);
      }
    } finally {
      this.#running.delete(key);
      if (this.#again.delete(key)) this.add(key);
    }
  }

  #noteIfStuck(key: string, tookMs: number): void {
    if (tookMs < stuckMs) return;
    this.#stuck.add(key);
    if (this.#concurrency > 1) return;

    this.#stuckPause?.cancel();
    this.#stuckPause = this.#options.clock.setTimer(tookMs, () => {
      this.#stuckPause = undefined;
      this.#wake?.();
    });
  }
}

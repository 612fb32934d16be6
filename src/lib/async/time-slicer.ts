/**
 * Cooperative time slicing. All work that shares one Turns runs in slices of a few milliseconds, with an event loop round between
 * slices. Short tasks that become ready together share slices. Each lane is FIFO; lanes are served round-robin, so that a few
 * callers do not wait for hundreds of others.
 */
import type { Clock } from '../time/clock.ts';

/**
 * The event loop should never stall for more than 20 ms. One round may include a slice of each busy Turns (the API has three),
 * the last task of each, garbage collection, and other events.
 */
const sliceMs = 1;
/**
 * Waiting callers with `keepsUp` get this share of the time that the rest of the last round took. On an overloaded thread, one
 * millisecond per round would starve them.
 */
const roundShare = 0.5;
const sliceMsMax = 6;
/** Only the steps of a very large task take this long. */
const overdueMs = 10;
/** A slice also ends after this many clock reads, in case the clock does not advance. */
const clockReadsMax = 1_000;

/** A shorter round of the event loop had nothing to do. */
const idleRoundMs = 0.2;
const slowSuffix = '/slow';

/** For the tasks of a lane whose steps may take long. Others do not wait behind them, and catch up after each step. */
export const slowLane = (lane = ''): string => `${lane}${slowSuffix}`;

export class TimeSlicer {
  readonly #clock: Clock;
  readonly #sliceMsMax: number;
  #sliceMs = sliceMs;
  /** When the current slice started; undefined between slices. */
  #startedMs: number | undefined;
  #clockReads = 0;
  /** The waiters by lane, the next one first. No lane is empty. */
  readonly #waiting = new Map<string, (() => void)[]>();
  /** An admitted caller has not finished its synchronous work, whose duration is still unknown. */
  #letIn = false;
  /** Until then, slow lanes run only if the thread is idle. */
  #catchUpEndMs = 0;

  constructor(clock: Clock, { keepsUp = false } = {}) {
    this.#clock = clock;
    this.#sliceMsMax = keepsUp ? sliceMsMax : sliceMs;
  }

  /** Whether the current slice is used up. A caller with more work should then await `next`. */
  over(): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (this.#startedMs !== undefined) return ++this.#clockReads >= clockReadsMax || nowMs - this.#startedMs >= this.#sliceMs;
    this.#begin(nowMs);
    setImmediate(() => {
      // This round has already used up a slice, so the next one starts in the following round.
      if (this.#waiting.size > 0) setImmediate(() => this.#runSlice());
      else this.#startedMs = undefined;
    });
    return false;
  }

  /**
   * Resolves when the caller may continue: at once if the slice has time left, there are no waiters, and the previously admitted
   * caller has finished its synchronous work. Otherwise the caller queues in its lane.
   */
  next(lane = ''): Promise<void> {
    const over = this.over();
    if (!over && !this.#letIn && this.#waiting.size === 0) {
      this.#admit(() => undefined);
      return Promise.resolve();
    }
    return new Promise((resolve) => {
      const callers = this.#waiting.get(lane);
      if (callers) callers.push(resolve);
      else this.#waiting.set(lane, [resolve]);
    });
  }

  /** Called between the steps of a task. Yields only if they were slow, so that a short task runs in one piece. */
  afterStep(lane?: string): Promise<void> | undefined {
    if (!this.over() || this.#clock.monotonicMs() - this.#startedMs! < overdueMs) return undefined;
    return lane?.endsWith(slowSuffix) ? this.#afterCatchUp(lane) : this.next(lane);
  }

  /** Other work gets as much time as the step took. It needs many rounds, and each would otherwise include such a step. */
  async #afterCatchUp(lane: string): Promise<void> {
    let nowMs = this.#clock.monotonicMs();
    this.#catchUpEndMs = nowMs + (nowMs - this.#startedMs!);
    let roundMs: number;
    do {
      await new Promise((resolve) => setImmediate(resolve));
      roundMs = this.#clock.monotonicMs() - nowMs;
      nowMs += roundMs;
    } while (roundMs > idleRoundMs && nowMs < this.#catchUpEndMs);
    await this.next(lane);
  }

  #takeNext(): (() => void) | undefined {
    for (const [lane, callers] of this.#waiting) {
      this.#waiting.delete(lane);
      if (callers.length > 1) this.#waiting.set(lane, callers);
      return callers.shift();
    }
    return undefined;
  }

  /** Gives the waiting callers one slice in each round. */
  #runSlice(): void {
    const first = this.#takeNext();
    if (!first) {
      this.#startedMs = undefined;
      return;
    }
    this.#begin(this.#clock.monotonicMs());
    setImmediate(() => this.#runSlice());
    this.#admit(first);
  }

  #begin(nowMs: number): void {
    const othersMs = nowMs - (this.#startedMs ?? nowMs) - this.#sliceMs;
    this.#sliceMs = Math.min(Math.max(othersMs * roundShare, sliceMs), this.#sliceMsMax);
    this.#startedMs = nowMs;
    this.#clockReads = 0;
  }

  /**
   * Admits one caller after another. Each has finished its synchronous work when this nextTick callback runs, because that comes
   * after all promise callbacks.
   */
  #admit(enter: () => void): void {
    this.#letIn = true;
    enter();
    queueMicrotask(() =>
      process.nextTick(() => {
        this.#letIn = false;
        if (this.#waiting.size > 0 && !this.over()) this.#admit(this.#takeNext() as () => void);
      }),
    );
  }
}

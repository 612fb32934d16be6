/**
 * Makes long work give way to other work. Everything that shares one Turns works in slices of a few milliseconds, and the event
 * loop makes a round between two slices. Many short pieces of work that become ready together share slices. Within a lane
 * that is first come, first served; lanes take turns, so that a few callers do not wait for hundreds of others.
 */
import type { Clock } from './clock.ts';

/**
 * The event loop should never stall for more than 20 ms. One round may include a slice of each Turns with work (the API has
 * three), the last piece of each, garbage collection, and other events.
 */
const sliceMs = 1;
/**
 * Waiting callers with `keepsUp` get this share of the time that the rest of the last round took. On an overloaded thread, one millisecond in
 * each round would be next to nothing.
 */
const roundShare = 0.5;
const sliceMsMax = 6;
/** A slice also ends after this many looks at the clock, in case the clock stands still. */
const looksMax = 1_000;

export class Turns {
  readonly #clock: Clock;
  readonly #sliceMsMax: number;
  #sliceMs = sliceMs;
  /** When the present slice started; undefined when there is none. */
  #startedMs: number | undefined;
  #looks = 0;
  /** Those who wait, by lane, the next one first. None is empty. */
  readonly #waiting = new Map<string, (() => void)[]>();
  /** A waiting caller was admitted and has not finished its synchronous work, so nobody knows yet how long that takes. */
  #letIn = false;

  constructor(clock: Clock, { keepsUp = false } = {}) {
    this.#clock = clock;
    this.#sliceMsMax = keepsUp ? sliceMsMax : sliceMs;
  }

  /** Whether the present slice is over. A caller with more work should then await `next`. */
  over(): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (this.#startedMs !== undefined) return ++this.#looks >= looksMax || nowMs - this.#startedMs >= this.#sliceMs;
    this.#begin(nowMs);
    setImmediate(() => {
      // This round has already used up a slice, so the next one starts in the following round.
      if (this.#waiting.size > 0) setImmediate(() => this.#goOn());
      else this.#startedMs = undefined;
    });
    return false;
  }

  /**
   * Resolves when the caller may go on. That is at once when the slice is not over, nobody waits, and the previously admitted
   * caller has finished its synchronous work. Otherwise the caller waits for those before it in its lane.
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

  #takeNext(): (() => void) | undefined {
    for (const [lane, callers] of this.#waiting) {
      this.#waiting.delete(lane);
      if (callers.length > 1) this.#waiting.set(lane, callers);
      return callers.shift();
    }
    return undefined;
  }

  /** Gives the waiting callers one slice in each round. */
  #goOn(): void {
    const first = this.#takeNext();
    if (!first) {
      this.#startedMs = undefined;
      return;
    }
    this.#begin(this.#clock.monotonicMs());
    setImmediate(() => this.#goOn());
    this.#admit(first);
  }

  #begin(nowMs: number): void {
    const othersMs = nowMs - (this.#startedMs ?? nowMs) - this.#sliceMs;
    this.#sliceMs = Math.min(Math.max(othersMs * roundShare, sliceMs), this.#sliceMsMax);
    this.#startedMs = nowMs;
    this.#looks = 0;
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

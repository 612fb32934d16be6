/**
 * Lets many waits of the same length share one timer, because a timer for each would often cost more than the operation it
 * watches.
 */
import type { Clock, Timer } from './clock.ts';

interface Wait extends Timer {
  readonly atMs: number;
  readonly callback: () => void;
}

export class Deadlines {
  readonly #clock: Clock;
  readonly #afterMs: number;
  /** The waits in the order in which they end. */
  readonly #waits = new Set<Wait>();
  #timer: Timer | undefined;
  #stopped = false;

  constructor(clock: Clock, afterMs: number) {
    this.#clock = clock;
    this.#afterMs = afterMs;
  }

  /** Calls `callback` once, `afterMs` from now, unless it is cancelled before. */
  add(callback: () => void): Timer {
    const wait: Wait = {
      atMs: this.#clock.monotonicMs() + this.#afterMs,
      callback,
      cancel: () => void this.#waits.delete(wait),
    };
    this.#waits.add(wait);
    // The timer keeps running when a wait is cancelled. When it fires, it looks for the next wait.
    if (!this.#timer) this.#fireIn(this.#afterMs);
    return wait;
  }

  /** No callback is called after this. */
  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  #fireIn(delayMs: number): void {
    if (this.#stopped) return;
    this.#timer = this.#clock.setTimer(delayMs, () => {
      this.#timer = undefined;
      for (const wait of this.#waits) {
        const leftMs = wait.atMs - this.#clock.monotonicMs();
        if (leftMs > 0) return this.#fireIn(leftMs);
        this.#waits.delete(wait);
        wait.callback();
      }
    });
    // Most of the time it only looks whether there is a next wait.
    this.#timer.unref?.();
  }
}

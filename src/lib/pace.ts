/**
 * A per-key rate limiter (generic cell rate algorithm): a burst, then one event per interval until the key has refilled. Fully
 * refilled keys are dropped, so memory is bounded by the events within `burst` intervals.
 */
export interface PaceOptions {
  /** How many consecutive events are not delayed. */
  readonly burst: number;
  /** The interval between events after the burst. */
  readonly intervalMs: number;
}

const sweepSizeMin = 1_024;

export class Pace {
  readonly #options: PaceOptions;
  /** When each key's burst will be fully refilled. */
  readonly #restedAtMs = new Map<string, number>();
  #sweepSize = sweepSizeMin;

  constructor(options: PaceOptions) {
    this.#options = options;
  }

  /** How long the key must wait for its next event; 0 if it need not. */
  waitMs(key: string, nowMs: number): number {
    const { burst, intervalMs } = this.#options;
    return Math.max(0, (this.#restedAtMs.get(key) ?? nowMs) - nowMs - (burst - 1) * intervalMs);
  }

  /** Records an event for the key. */
  count(key: string, nowMs: number): void {
    if (this.#restedAtMs.size >= this.#sweepSize) this.#sweep(nowMs);
    this.#restedAtMs.set(key, Math.max(nowMs, this.#restedAtMs.get(key) ?? 0) + this.#options.intervalMs);
  }

  /** Lengthens the delay after the key's latest event. */
  extend(key: string, ms: number): void {
    const restedAtMs = this.#restedAtMs.get(key);
    if (restedAtMs !== undefined) this.#restedAtMs.set(key, restedAtMs + ms);
  }

  /** Drops fully refilled keys. */
  #sweep(nowMs: number): void {
    for (const [key, atMs] of this.#restedAtMs) if (atMs <= nowMs) this.#restedAtMs.delete(key);
    this.#sweepSize = Math.max(sweepSizeMin, 2 * this.#restedAtMs.size);
  }
}

/** Exponential backoff. Callers add jitter where many of them fail together. */

export function backoffMs(retries: number, minMs: number, maxMs = Number.POSITIVE_INFINITY): number {
  return Math.min(maxMs, minMs * 2 ** retries);
}

/** Counts the retries of one loop. */
export class Backoff {
  readonly #minMs: number;
  readonly #maxMs: number;
  #retries = 0;

  constructor(minMs: number, maxMs: number) {
    this.#minMs = minMs;
    this.#maxMs = maxMs;
  }

  get retries(): number {
    return this.#retries;
  }

  nextMs(): number {
    return backoffMs(this.#retries++, this.#minMs, this.#maxMs);
  }

  reset(): void {
    this.#retries = 0;
  }
}

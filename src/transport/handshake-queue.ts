/**
 * Paces inbound handshakes. When hundreds of workers reconnect at once, concurrent handshakes would delay heartbeats, and each
 * other until all dials time out. The next timer is set only when the last has fired, so a busy thread admits fewer. Pure.
 */
import type { Clock } from '../lib/clock.ts';

const intervalMs = 10;
/** A connection that has waited longer is refused, since its dial would time out. Links retry with backoff and jitter. */
const waitMsMax = 2_000;

export class HandshakeQueue {
  readonly #clock: Clock;
  /** Bounded by libp2p's limit on pending connections. */
  readonly #waiting: { sinceMs: number; resolve: (isAdmitted: boolean) => void }[] = [];
  #isPaused = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves with whether the handshake may begin. */
  admit(): Promise<boolean> {
    return new Promise((resolve) => {
      this.#waiting.push({ sinceMs: this.#clock.monotonicMs(), resolve });
      if (!this.#isPaused) this.#admitNext();
    });
  }

  #admitNext(): void {
    const oldestMs = this.#clock.monotonicMs() - waitMsMax;
    while (this.#waiting[0] && this.#waiting[0].sinceMs < oldestMs) this.#waiting.shift()?.resolve(false);
    const next = this.#waiting.shift();
    this.#isPaused = next !== undefined;
    if (!next) return;
    next.resolve(true);
    this.#clock.setTimer(intervalMs, () => this.#admitNext());
  }
}

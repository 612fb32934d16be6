/**
 * Bounds the writes that a follower has not yet taken, by the speed of its link and disk. Socket buffers alone can hold many seconds
 * of data, and flushes and lease requests would wait behind it. No wait depends on the socket, so each ends when the link is closed.
 */
import type { Clock } from '../../../lib/time/clock.ts';
import { AdaptiveLimit } from './adaptive-limit.ts';

/** Writes wait while more than this is unconfirmed. */
const windowBytes = { min: 512 << 10, max: 4 << 20 };
const confirmTargetMs = 500;
/** So a full window has a ping in flight. More would cost a packet and a wake-up on each side. */
const pingsPerWindow = 2;
const messageCostMin = 4 << 10;

export class SendWindow {
  readonly #ping: () => Promise<void>;
  readonly #clock: Clock;
  readonly #limit = new AdaptiveLimit(windowBytes);
  /** The pings in flight, oldest first, with the bytes sent before each. */
  readonly #pings: { upTo: number; acknowledged: Promise<void> }[] = [];
  #sentBytes = 0;
  #pingedBytes = 0;
  #confirmedBytes = 0;
  #waitingWrites = 0;

  /** `ping` resolves when the follower has taken all earlier messages, and rejects when the link closes. */
  constructor(ping: () => Promise<void>, clock: Clock) {
    this.#ping = ping;
    this.#clock = clock;
  }

  get isFull(): boolean {
    return this.#sentBytes - this.#confirmedBytes > this.#limit.bytes;
  }

  get holdsUpWrites(): boolean {
    return this.#waitingWrites > 0;
  }

  noteSent(bytes: number): void {
    this.#sentBytes += Math.max(bytes, messageCostMin);
    if (this.#sentBytes - this.#pingedBytes >= this.#limit.bytes / pingsPerWindow) this.#sendPing();
  }

  /** Resolves when what was sent so far fits the window, or the link has closed. Later data, as of a resync, does not delay it. */
  async drained(): Promise<void> {
    if (!this.isFull) return;
    const ping = this.#pings.find(({ upTo }) => this.#sentBytes - upTo <= this.#limit.bytes);

    this.#waitingWrites++;
    await Promise.allSettled([ping?.acknowledged]);
    this.#waitingWrites--;
  }

  /** Resolves when the follower has taken all writes so far. Rejects when the link closes before. */
  async confirmed(): Promise<void> {
    if (this.#pingedBytes < this.#sentBytes) this.#sendPing();
    await this.#pings.at(-1)?.acknowledged;
  }

  #sendPing(): void {
    const upTo = this.#sentBytes;
    const bytes = upTo - this.#confirmedBytes;
    const sinceMs = this.#clock.monotonicMs();
    this.#pingedBytes = upTo;

    const acknowledged = this.#ping().then(() => {
      this.#pings.shift();
      this.#confirmedBytes = upTo;
      this.#limit.observe({ bytes, ms: this.#clock.monotonicMs() - sinceMs, targetMs: confirmTargetMs });
    });
    // The link reports its own end.
    acknowledged.catch(() => undefined);
    this.#pings.push({ upTo, acknowledged });
  }
}

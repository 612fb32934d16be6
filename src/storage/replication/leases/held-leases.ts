/** The agent's view of the replica leases that this node's writers hold. */
import type { Duplex } from 'node:stream';
import type { Logger } from '../../../lib/logging/logger.ts';
import type { Clock, Timer } from '../../../lib/time/clock.ts';
import { readLeaseFeed } from './lease-feed.ts';

export interface HeldLeasesOptions {
  connect(): Promise<Duplex>;
  /** Called when a lease is lost. */
  onLoss(): void;
  /** Its monotonic time counts from boot. */
  bootClock: Clock;
  logger: Logger;
  signal: AbortSignal;
}

/** After a stall of this process, timers fire before the renewals in the socket are read. lease-guard.pl does not wait. */
const afterStallMs = 100;

export class HeldLeases {
  readonly #options: HeldLeasesOptions;
  readonly #leases = new Map<string, { untilMs: number; expiry: Timer }>();
  #isWatching = false;

  constructor(options: HeldLeasesOptions) {
    this.#options = options;
    options.signal.addEventListener('abort', () => {
      for (const { expiry } of this.#leases.values()) expiry.cancel();
    });
  }

  /** Connects to the replication process, unless already connected. */
  watch(): void {
    if (this.#isWatching) return;
    this.#isWatching = true;
    this.#read()
      // The process may have exited. Its leases then expire.
      .catch((error) => this.#options.logger.debug({ error }, 'failed to watch the replica leases'))
      .finally(() => {
        this.#isWatching = false;
      });
  }

  /** Whether containers may start on this lease. */
  isValid(file: string): boolean {
    return this.#options.bootClock.monotonicMs() < (this.#leases.get(file)?.untilMs ?? 0);
  }

  /** Whether containers that depend on this lease must stop. */
  isLost(file: string): boolean {
    return !this.#leases.has(file);
  }

  async #read(): Promise<void> {
    const { connect, signal } = this.#options;
    const socket = await connect();
    const close = () => void socket.destroy();
    if (signal.aborted) return close();

    signal.addEventListener('abort', close);
    await readLeaseFeed(socket, (file, untilMs) => this.#note(file, untilMs));
    signal.removeEventListener('abort', close);
  }

  #note(file: string, untilMs: number): void {
    const { bootClock } = this.#options;
    const lose = () => {
      this.#leases.delete(file);
      this.#options.onLoss();
    };
    const expire = () => {
      lease.expiry = bootClock.setTimer(afterStallMs, lose);
    };

    const lease = { untilMs, expiry: bootClock.setTimer(Math.max(0, untilMs - bootClock.monotonicMs()), expire) };
    this.#leases.get(file)?.expiry.cancel();
    this.#leases.set(file, lease);
  }
}

/**
 * Decides when to search for a better path to one member: for a relay while there is no link, and for a direct connection while
 * the link is relayed. The link takes whichever connection opens. While it is direct, nothing runs here.
 */

import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logging/logger.ts';
import type { Random } from '../lib/random.ts';
import { Backoff } from '../lib/time/backoff.ts';
import type { Clock, Timer } from '../lib/time/clock.ts';
import { relaysMax } from './relay.ts';

export type PathKind = 'direct' | 'relayed' | 'none';

/** The head start of direct dials, so that a node that restarts in a LAN needs no relay. */
export const relayAfterMs = 1_000;
/** The peer with the greater ID waits this much longer, so that there is usually one relayed connection. */
const dialDeferMs = 700;
/** The retry backoff, which doubles from the first value to the second. */
const retryMinMs = 1_000;
export const retryMaxMs = 16_000;
/** Paths with several relays are accepted after so many attempts with one. */
const singleRelayAttempts = 2;

export interface PathSearchOptions {
  dialsFirst: boolean;
  clock: Clock;
  random: Random;
  logger: Logger;
  /** `furtherMax`: see relay.ts. */
  dialRelayed: (furtherMax: number, signal: AbortSignal) => Promise<unknown>;
  dialDirect: () => Promise<unknown>;
}

export class PathSearch {
  readonly #options: PathSearchOptions;
  readonly #stopped = new AbortController();
  #path: PathKind = 'none';
  #attempts = 0;
  readonly #backoff = new Backoff(retryMinMs, retryMaxMs);
  #timer: Timer | undefined;
  #isDialing = false;

  constructor(options: PathSearchOptions) {
    this.#options = options;
    this.#schedule(relayAfterMs + this.#courtesyMs);
  }

  /** Call when the link's path has changed. */
  changed(path: PathKind): void {
    // A peer that has needed a relay will need one again, and a lease may depend on it.
    const headStartMs = this.#path === 'relayed' ? 0 : relayAfterMs;
    this.#path = path;
    this.#attempts = 0;
    this.#backoff.reset();
    this.#schedule(path === 'none' ? headStartMs + this.#courtesyMs : retryMinMs);
  }

  /** Call when another member's link has come up: it may be the missing relay. */
  relayAppeared(): void {
    if (this.#path !== 'none' || this.#attempts === 0) return;
    this.#backoff.reset();
    this.#schedule(this.#courtesyMs);
  }

  stop(reason: Error): void {
    this.#stopped.abort(reason);
    this.#timer?.cancel();
  }

  get #courtesyMs(): number {
    return this.#options.dialsFirst ? 0 : dialDeferMs;
  }

  #schedule(delayMs: number): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    if (this.#path === 'direct' || this.#stopped.signal.aborted) return;
    this.#timer = this.#options.clock.setTimer(delayMs, () => void this.#attempt());
  }

  async #attempt(): Promise<void> {
    const { dialDirect, dialRelayed, logger, random } = this.#options;
    this.#timer = undefined;
    // A direct dial without a response takes seconds, and must not delay the search for a relay.
    const isDirect = this.#path === 'relayed';
    if (!isDirect && this.#isDialing) return;
    if (!isDirect) this.#isDialing = true;
    try {
      const furtherMax = this.#attempts++ < singleRelayAttempts ? 0 : relaysMax - 1;
      await (isDirect ? dialDirect() : dialRelayed(furtherMax, this.#stopped.signal));
    } catch (error) {
      logger.debug({ path: this.#path, error: errorMessage(error) }, 'found no better path to the peer');
    }
    if (!isDirect) this.#isDialing = false;
    if (this.#timer) return;
    this.#schedule(this.#backoff.nextMs() * (1 - random.float() / 4));
  }
}

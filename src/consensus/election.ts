/** A peer's election timer and vote tally. Ticks and randomness are injected. */
import type { Random } from '../lib/random.ts';
import { type VoteOutcome, voteOutcome } from './quorum.ts';
import type { Membership, PeerId } from './types.ts';

/** An election starts within this many ticks of losing the connection to the leader. */
const disconnectTicks = 4;

export class Election {
  /** Ticks since the last leader contact, granted vote or election start. */
  elapsed = 0;
  readonly #ticks: number;
  readonly #random: Random;
  readonly #extraTicks: number;
  #timeout = 0;
  #votes = new Map<PeerId, boolean>();

  /** Each attempt has a new random timeout, from ticks + 1 to 2 × ticks, plus `extraTicks`. */
  constructor(ticks: number, random: Random, extraTicks = 0) {
    this.#ticks = ticks;
    this.#random = random;
    this.#extraTicks = extraTicks;
    this.restart();
  }

  /** Restarts the timer and clears the votes. */
  restart(): void {
    this.elapsed = 0;
    this.#timeout = this.#ticks + 1 + this.#random.int(this.#ticks) + this.#extraTicks;
    this.#votes.clear();
  }

  /** Shortens the timeout because the leader is probably down. Jitter lets one peer campaign first. */
  shortenTimeout(): void {
    this.elapsed = Math.max(this.elapsed, this.#ticks);
    this.#timeout = Math.min(this.#timeout, this.elapsed + 1 + this.#random.int(disconnectTicks) + this.#extraTicks);
  }

  get ticksToNext(): number {
    return this.#timeout - this.elapsed;
  }

  get isDue(): boolean {
    return this.elapsed >= this.#timeout;
  }

  /** The last leader contact is so recent that no election is needed. */
  get leaseHolds(): boolean {
    return this.elapsed < this.#ticks;
  }

  hasVoteOf(peer: PeerId): boolean {
    return this.#votes.has(peer);
  }

  /** Counts the first response of each peer. */
  count(peer: PeerId, granted: boolean, membership: Membership): VoteOutcome {
    if (!this.#votes.has(peer)) this.#votes.set(peer, granted);
    return voteOutcome(membership, this.#votes);
  }
}

/** The election timer of a peer and the votes it got. Ticks and randomness come from outside. */
import type { Random } from '../lib/random.ts';
import { type VoteOutcome, voteOutcome } from './quorum.ts';
import type { Membership, PeerId } from './types.ts';

/** An election starts within so many ticks after the connection to the leader broke. */
const hurryTicks = 4;

export class Election {
  /** Ticks since the leader was heard, a vote was given, or an election started. */
  elapsed = 0;
  readonly #ticks: number;
  readonly #random: Random;
  readonly #patience: number;
  #timeout = 0;
  #votes = new Map<PeerId, boolean>();

  /** Each attempt has a new random timeout, from ticks + 1 to 2 × ticks, and `patience` more. */
  constructor(ticks: number, random: Random, patience = 0) {
    this.#ticks = ticks;
    this.#random = random;
    this.#patience = patience;
    this.restart();
  }

  /** Restarts the timer and forgets the votes. */
  restart(): void {
    this.elapsed = 0;
    this.#timeout = this.#ticks + 1 + this.#random.int(this.#ticks) + this.#patience;
    this.#votes.clear();
  }

  /** The leader is probably gone: nobody has to wait for it any more. A random difference lets one peer be first. */
  hurry(): void {
    this.elapsed = Math.max(this.elapsed, this.#ticks);
    this.#timeout = Math.min(this.#timeout, this.elapsed + 1 + this.#random.int(hurryTicks) + this.#patience);
  }

  /** The ticks until an election is due. */
  get ticksToNext(): number {
    return this.#timeout - this.elapsed;
  }

  get isDue(): boolean {
    return this.elapsed >= this.#timeout;
  }

  /** The leader was heard so recently that nobody needs to replace it. */
  get leaseHolds(): boolean {
    return this.elapsed < this.#ticks;
  }

  hasVoteOf(peer: PeerId): boolean {
    return this.#votes.has(peer);
  }

  /** Counts the first answer of each peer. */
  count(peer: PeerId, granted: boolean, membership: Membership): VoteOutcome {
    if (!this.#votes.has(peer)) this.#votes.set(peer, granted);
    return voteOutcome(membership, this.#votes);
  }
}

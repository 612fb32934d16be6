/**
 * Estimates the heartbeat loss rate from gaps in sequence numbers. With loss rate p, k consecutive heartbeats are lost with
 * probability p^k. So a silence is significant when it is long enough to make that unlikely.
 */

/** The prior loss rate, that of a bad network, and its weight in heartbeats. */
const assumedRate = 0.3;
const assumedCount = 4;
/** Later, this many of the latest heartbeats count. */
const windowCount = 60;
/** A gap counts as at most this many, because one long outage says little about the usual loss. */
const missedMax = 5;

export class MessageLoss {
  #rate = assumedRate;
  #count = assumedCount;

  /** The loss rate, from 0 to 1. */
  get rate(): number {
    return this.#rate;
  }

  /** Records a heartbeat and how many were missing before it. */
  received(missed: number): void {
    for (let i = 0; i < Math.min(missed, missedMax); i++) this.#learn(1);
    this.#learn(0);
  }

  /** How many heartbeats in a row must be missing so that loss explains it with at most this probability. */
  provingCount(probability: number): number {
    return Math.log(probability) / Math.log(Math.min(this.#rate, 0.9));
  }

  #learn(lost: 0 | 1): void {
    this.#count = Math.min(this.#count + 1, windowCount);
    this.#rate += (lost - this.#rate) / this.#count;
  }
}

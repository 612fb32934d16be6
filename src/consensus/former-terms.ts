/**
 * Tracks when this peer last took part in an earlier term. A leader confirms its leadership by a round of responses from a
 * majority. So once a majority is in a later term, no earlier leader can have started such a round after the last of them heard
 * from it.
 */
export class FormerTerms {
  #term = 0;
  /** The last contact with the leader of that term, and with a leader of an earlier term. */
  #lastContactMs: number;
  #formerMs: number;

  /** Contacts of an earlier process are unknown, so both times begin at `startMs`. */
  constructor(startMs: number) {
    this.#lastContactMs = startMs;
    this.#formerMs = startMs;
  }

  /** Records a message from that term's leader, or that this peer was its leader until now. */
  heard(term: number, nowMs: number): void {
    if (term < this.#term) this.#formerMs = nowMs;
    else {
      if (term > this.#term) this.#formerMs = this.#lastMs;
      this.#term = term;
      this.#lastContactMs = nowMs;
    }
  }

  /** Time since the last contact with a leader of a term before `term`, this peer's current one. */
  silentMs(term: number, nowMs: number): number {
    return nowMs - (term > this.#term ? this.#lastMs : this.#formerMs);
  }

  get #lastMs(): number {
    return Math.max(this.#lastContactMs, this.#formerMs);
  }
}

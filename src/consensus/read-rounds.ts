/**
 * Read index (dissertation 6.4). A read gets the commit index of a moment when this peer was certainly still the leader. Many
 * reads share one heartbeat round. A round is confirmed when a quorum has acknowledged it or a later one.
 */
import { quorumValue } from './quorum.ts';
import type { Membership, PeerId } from './types.ts';

export interface ReadState {
  /** The id given to `readIndex`. */
  id: number;
  /** A state applied up to here reflects every write acknowledged before the read arrived. */
  index: number;
}

/** While this many rounds are in flight, reads wait for the next one. */
const roundsMax = 4;

export class ReadRounds {
  #round = 0;
  #gathering: number[] = [];
  /** Passive reads do not open a round, but join the next one. */
  #passive: number[] = [];
  #waiting: { round: number; index: number; ids: number[] }[] = [];
  readonly #responses = new Map<PeerId, number>();

  /** The number of the latest round, which every heartbeat carries. */
  get round(): number {
    return this.#round;
  }

  get size(): number {
    return this.#waiting.reduce((sum, { ids }) => sum + ids.length, this.#gathering.length + this.#passive.length);
  }

  /** A passive read waits for a heartbeat that is sent anyway. */
  add(id: number, passive = false): void {
    (passive ? this.#passive : this.#gathering).push(id);
  }

  /**
   * Opens a round at `commit` for the waiting reads. False when there are none or too many rounds are open. `heartbeat`: a
   * heartbeat is about to be sent.
   */
  open(commit: number, heartbeat = false): boolean {
    const ids = this.#gathering.length > 0 || heartbeat ? [...this.#gathering, ...this.#passive] : [];
    if (ids.length === 0 || this.#waiting.length >= roundsMax) return false;
    this.#waiting.push({ round: ++this.#round, index: commit, ids });
    this.#gathering = [];
    this.#passive = [];
    return true;
  }

  acknowledged(peer: PeerId, round: number): void {
    this.#responses.set(peer, Math.max(round, this.#responses.get(peer) ?? 0));
  }

  /** Takes the reads that a quorum has confirmed, counting this peer `self`. */
  takeConfirmed(membership: Membership, self: PeerId): ReadState[] {
    if (this.#waiting.length === 0) return [];
    const confirmed = quorumValue(membership, (peer) => (peer === self ? this.#round : (this.#responses.get(peer) ?? 0)));
    const states: ReadState[] = [];
    while (this.#waiting.length > 0 && this.#waiting[0]!.round <= confirmed) {
      const { index, ids } = this.#waiting.shift()!;
      for (const id of ids) states.push({ id, index });
    }
    return states;
  }
}

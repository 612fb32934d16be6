/**
 * While a machine leads and nobody else is a member of consensus, no other machine can confirm a write. So the main thread need not ask the
 * peer thread before each read whether it still leads: it looks at a number in memory that both threads share.
 */
import type { ConsensusStatus } from '../consensus/types.ts';
import { isAlone } from './alone.ts';

/** The peer thread's side. */
export class SoleLeader {
  readonly #shown: Int32Array;
  #period = 0;

  constructor(memory: SharedArrayBuffer) {
    this.#shown = new Int32Array(memory);
  }

  /** Must be called when role or membership have changed. */
  changed({ id, role, membership }: Pick<ConsensusStatus, 'id' | 'role' | 'membership'>): void {
    if (role !== 'leader' || !isAlone(membership, id) || membership.learners.length > 0) this.end();
    else if (this.#shown[0] === 0) this.#begin();
  }

  /** Must be called before anything of consensus is sent to another machine, which may learn of commits by it. */
  beforeSending(): void {
    if (this.#shown[0] !== 0) this.#begin();
  }

  end(): void {
    Atomics.store(this.#shown, 0, 0);
  }

  #begin(): void {
    Atomics.store(this.#shown, 0, ++this.#period);
  }
}

/** The main thread's side. */
export class SolePeriod {
  readonly memory = new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT);
  readonly #shown = new Int32Array(this.memory);

  /**
   * The number of the present period, in which no other machine has heard anything of consensus; 0 when there is none. A state that was
   * confirmed once in a period stays the latest until it ends, except for this machine's own writes.
   */
  get number(): number {
    return Atomics.load(this.#shown, 0);
  }
}

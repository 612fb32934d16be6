/** Shortcuts for the only voter of a cluster: its pods need no fencing lease, and its reads no ReadIndex round. */
import { dirname } from 'node:path';
import type { ConsensusStatus, Membership } from '../consensus/types.ts';
import type { Files } from '../host/host.ts';

export function isAlone({ voters, votersOutgoing }: Membership, id: string): boolean {
  return voters.length === 1 && voters[0] === id && votersOutgoing.length === 0;
}

/**
 * `file` exists while no other node can declare this one dead, so its pods keep running without a daemon. It must be removed before
 * another node hears of a membership in which it votes. The change is durable, because the lease guard trusts the file after a power failure.
 */
export function markAlone(files: Files, file: string, alone: boolean): void {
  if (files.exists(file) === alone) return;
  if (alone) {
    files.write(file, '');
  } else {
    files.remove(file);
    files.sync(dirname(file));
  }
}

/**
 * The peer thread's side. While this node is the leader and the only Raft member, no other node can commit a write. So before a
 * read, the main thread checks a number in shared memory instead of querying the peer thread.
 */
export class SoleLeader {
  readonly #shown: Int32Array;
  #period = 0;

  constructor(memory: SharedArrayBuffer) {
    this.#shown = new Int32Array(memory);
  }

  /** Call when the role or membership has changed. */
  changed({ id, role, membership }: Pick<ConsensusStatus, 'id' | 'role' | 'membership'>): void {
    if (role !== 'leader' || !isAlone(membership, id) || membership.learners.length > 0) this.end();
    else if (this.#shown[0] === 0) this.#begin();
  }

  /** Call before any Raft message is sent to another node, which may learn of commits from it. */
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
   * The number of the current period, in which no other node has received a Raft message; 0 when there is none. A state that was
   * confirmed once in a period stays the latest until it ends, except for this node's own writes.
   */
  get number(): number {
    return Atomics.load(this.#shown, 0);
  }
}

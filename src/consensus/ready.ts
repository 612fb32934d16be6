/**
 * The core's output to its driver, and the pending writes. Each Ready with a write has a sequence number, and the driver
 * acknowledges these in order. Log positions would not do: a position may be written, overwritten and written again while the
 * first write is still pending.
 */
import { assert } from '../lib/assert.ts';
import { type Message, type SnapshotOffer, waitsForDisk } from './messages.ts';
import type { ReadState } from './read-rounds.ts';
import type { Entry, PeerId, SnapshotMeta } from './types.ts';

/** Survives every crash. `vote` belongs to `term`; `commit` may be older than the known commit index. */
export interface HardState {
  term: number;
  vote: PeerId | undefined;
  commit: number;
}

/** The driver offers snapshots, because it has them. */
export type OutgoingMessage = Exclude<Message, SnapshotOffer>;

export interface Ready {
  /** The driver calls `persisted(sequence)` when the next three fields are durable, even if empty. Undefined: no call needed. */
  sequence: number | undefined;
  hardState: HardState | undefined;
  /** Entries for the log on disk. The first entry replaces the one at its index and all later ones. */
  entries: Entry[];
  /** The on-disk log is reset to this snapshot, which the state machine already has. `entries` follow it. */
  snapshot: SnapshotMeta | undefined;
  /** May be sent before anything is durable. */
  messages: readonly OutgoingMessage[];
  /** Must not be sent before this Ready and all earlier ones are durable. */
  messagesAfterPersist: readonly OutgoingMessage[];
  /** Entries to apply, each once and in order. The driver acknowledges them with `applied`. */
  committed: readonly Entry[];
  readStates: readonly ReadState[];
  /** Followers that need a snapshot. The driver reports the outcome with `snapshotSent`. */
  snapshotsToSend: readonly SnapshotToSend[];
  /** A leader's snapshot for the state machine. The driver reports the outcome with `restored` or `restoreFailed`. */
  restore: { from: PeerId; meta: SnapshotMeta } | undefined;
}

interface PendingWrite {
  sequence: number;
  /** The last entry that is stable once this is durable. */
  stableTo: number;
  term: number;
  vote: PeerId | undefined;
}

export class PendingWrites {
  #last = 0;
  #pendingWrites: PendingWrite[] = [];

  get isEmpty(): boolean {
    return this.#pendingWrites.length === 0;
  }

  add(write: Omit<PendingWrite, 'sequence'>): number {
    this.#pendingWrites.push({ ...write, sequence: ++this.#last });
    return this.#last;
  }

  /** Entries from `index` on were overwritten, so pending writes no longer make them stable. */
  truncate(index: number): void {
    for (const write of this.#pendingWrites) write.stableTo = Math.min(write.stableTo, index - 1);
  }

  settle(sequence: number): PendingWrite {
    const write = this.#pendingWrites.shift();
    assert(write?.sequence === sequence, `persisted(${sequence}) out of order`);
    return write;
  }
}

/** `term` is the term in which this peer was leader. It may be a follower by the time the snapshot is sent. */
export interface SnapshotToSend {
  to: PeerId;
  term: number;
}

type Gathered = Pick<Ready, 'messages' | 'messagesAfterPersist' | 'snapshotsToSend' | 'readStates' | 'restore'>;

/** Most iterations and ticks have nothing to send. */
const nothing: Gathered = { messages: [], messagesAfterPersist: [], snapshotsToSend: [], readStates: [], restore: undefined };

/** Accumulates the next Ready. */
export class Output {
  #messages: OutgoingMessage[] = [];
  #messagesAfterPersist: OutgoingMessage[] = [];
  #snapshotsToSend: SnapshotToSend[] = [];
  #readStates: ReadState[] = [];
  #restore: Ready['restore'];
  #isEmpty = true;

  get hasPromises(): boolean {
    return this.#messagesAfterPersist.length > 0;
  }

  send(message: OutgoingMessage): void {
    this.#isEmpty = false;
    if (waitsForDisk(message)) this.#messagesAfterPersist.push(message);
    else this.#messages.push(message);
  }

  sendSnapshot(snapshot: SnapshotToSend): void {
    this.#isEmpty = false;
    this.#snapshotsToSend.push(snapshot);
  }

  confirmReads(states: readonly ReadState[]): void {
    if (states.length === 0) return;
    this.#isEmpty = false;
    this.#readStates.push(...states);
  }

  restore(from: PeerId, meta: SnapshotMeta): void {
    this.#isEmpty = false;
    this.#restore = { from, meta };
  }

  take(): Gathered {
    if (this.#isEmpty) return nothing;
    this.#isEmpty = true;
    const taken = {
      messages: this.#messages,
      messagesAfterPersist: this.#messagesAfterPersist,
      snapshotsToSend: this.#snapshotsToSend,
      readStates: this.#readStates,
      restore: this.#restore,
    };
    this.#messages = [];
    this.#messagesAfterPersist = [];
    this.#snapshotsToSend = [];
    this.#readStates = [];
    this.#restore = undefined;
    return taken;
  }
}

/**
 * The leader's view of one follower's log, and its replication state:
 *
 *   probe      the match point is a guess: one append at a time, the next after a response or a heartbeat round
 *   replicate  the logs match: appends are pipelined, up to the window
 *   snapshot   the needed entries are compacted: nothing is sent until the snapshot has arrived or failed
 */
import { assert } from '../lib/assert.ts';

export type ProgressState = 'probe' | 'replicate' | 'snapshot';

/** The maximum size of in-flight appends to one follower. The last one may exceed it. */
const windowBytesMax = 4 << 20;

export class Progress {
  state: ProgressState = 'probe';
  /** The last entry known to be on the follower's disk. */
  match = 0;
  /** The next entry to send; always after `match`. */
  next: number;
  heardTick: number;
  /** The commit index in the last append to the follower. */
  sentCommit = 0;
  /** An append must be sent even if it is empty, to find out whether an earlier one was lost. */
  forced = false;
  #probing = false;
  /** The last index and size of each in-flight append, oldest first. */
  #window: { last: number; bytes: number }[] = [];
  #windowBytes = 0;
  readonly #windowMax: number;

  constructor(next: number, tick: number, windowMax: number) {
    this.next = next;
    this.heardTick = tick;
    this.#windowMax = windowMax;
  }

  /** Whether an append may be sent now. */
  get ready(): boolean {
    if (this.state === 'probe') return !this.#probing;
    return this.state === 'replicate' && !this.#isFull;
  }

  get #isFull(): boolean {
    return this.#window.length >= this.#windowMax || this.#windowBytes >= windowBytesMax;
  }

  /** Records an append: its last entry (the previous one when it is empty), and its entries' size. */
  sent(last: number, bytes: number, commit: number): void {
    this.forced = false;
    this.sentCommit = commit;
    if (this.state === 'probe') this.#probing = true;
    else if (bytes > 0) {
      assert(last >= this.next, 'append goes back');
      this.next = last + 1;
      this.#window.push({ last, bytes });
      this.#windowBytes += bytes;
    }
  }

  /** The follower has everything up to `index`. Returns whether that is new. */
  accepted(index: number): boolean {
    const advanced = index > this.match;
    this.match = Math.max(this.match, index);
    this.next = Math.max(this.next, index + 1);
    while (this.#window.length > 0 && this.#window[0]!.last <= index) this.#freeOldest();
    if (this.state === 'probe' && index >= this.match) {
      this.state = 'replicate';
      this.#probing = false;
      this.next = this.match + 1;
    }
    return advanced;
  }

  /**
   * The follower rejected an append after entry `previous`; the logs match up to `agreed` at best. Returns false for a stale
   * response.
   */
  rejected(previous: number, agreed: number): boolean {
    if (this.state === 'snapshot' || previous <= this.match) return false;
    if (this.state === 'probe' && previous !== this.next - 1) return false;
    this.probe(Math.max(Math.min(previous, agreed + 1), this.match + 1));
    return true;
  }

  /** The follower responded to a heartbeat, so lost appends may be resent. */
  alive(lastIndex: number): void {
    this.#probing = false;
    if (this.#isFull) this.#freeOldest();
    if (this.match < lastIndex) this.forced = true;
  }

  probe(next: number): void {
    this.state = 'probe';
    this.next = next;
    this.#probing = false;
    this.#clearWindow();
  }

  waitForSnapshot(): void {
    this.state = 'snapshot';
    this.#clearWindow();
  }

  #freeOldest(): void {
    this.#windowBytes -= this.#window.shift()!.bytes;
  }

  #clearWindow(): void {
    this.#window = [];
    this.#windowBytes = 0;
  }
}

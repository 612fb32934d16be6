/**
 * Receives one snapshot: orders its items, feeds them to the state machine with backpressure, and verifies the checksum at the
 * end. If items stop arriving, it waits, and any sender of the same snapshot, including a new leader, can resume the transfer.
 */
import { createHash } from 'node:crypto';
import { ConsensusError } from './errors.ts';
import type { SnapshotItem } from './frames.ts';
import { silenceMsMax, windowItems } from './snapshot-sender.ts';
import type { PeerId } from './types.ts';

/** A transfer that was active within this time continues, and another one must wait. */
const freshMs = 2_000;

export interface SnapshotReceiverOptions {
  from: PeerId;
  transfer: number;
  /** Identifies the snapshot. */
  meta: { index: number; term: number };
  nowMs: () => number;
  /** All items of the current transfer before `next` were processed. */
  acknowledge: (next: number) => void;
  /** The sender may skip the first `bytes` of the snapshot, which have this SHA-256. */
  resume: (bytes: number, digest: Uint8Array) => void;
}

export class SnapshotReceiver {
  from: PeerId;
  transfer: number;
  readonly #options: SnapshotReceiverOptions;
  #queue: SnapshotItem[] = [];
  /** Item 0 was processed before this object was made. */
  #expected = 1;
  #taken = 0;
  #ended = false;
  #arrived: PromiseWithResolvers<void> = Promise.withResolvers();
  #failure: ConsensusError | undefined;
  #lastContactMs: number;
  readonly #hash = createHash('sha256');
  /** How much of the snapshot was passed to the state machine. */
  #bytes = 0;
  /** Counts the transfers. Only items of the current one are acknowledged. */
  #adopted = 0;

  constructor(options: SnapshotReceiverOptions) {
    this.from = options.from;
    this.transfer = options.transfer;
    this.#options = options;
    this.#lastContactMs = options.nowMs();
  }

  /** Whether this is the snapshot that is being received. */
  isOf(meta: { index: number; term: number }): boolean {
    return meta.index === this.#options.meta.index && meta.term === this.#options.meta.term;
  }

  get isFresh(): boolean {
    return this.#options.nowMs() - this.#lastContactMs <= freshMs;
  }

  /** Another transfer of the same snapshot continues from here. */
  adopt(from: PeerId, transfer: number): void {
    this.from = from;
    this.transfer = transfer;
    this.#adopted++;
    this.#lastContactMs = this.#options.nowMs();
    this.#queue = [];
    this.#expected = this.#taken = 1;
    this.#reportResumePoint();
  }

  /** Drops an out-of-order item. The response names the expected one. */
  take(sequence: number, item: SnapshotItem): void {
    this.#lastContactMs = this.#options.nowMs();
    // The first item was resent because its response was lost. A plain ack would make the sender start from the first byte.
    if (sequence === 0 && this.#adopted > 0) {
      if (this.#expected === 1) this.#reportResumePoint();
      return;
    }
    if (sequence !== this.#expected || this.#queue.length >= windowItems) {
      this.#options.acknowledge(this.#taken);
      return;
    }
    this.#expected++;
    this.#queue.push(item);
    this.#arrived.resolve();
  }

  /** May be read once. Throws 'SnapshotFailed' when items stop coming or the checksum is wrong. */
  async *chunks(): AsyncGenerator<Uint8Array, void, void> {
    if (this.#adopted === 0) this.#acknowledgeOne();
    for (;;) {
      const item = await this.#next();
      const transfer = this.#adopted;
      switch (item.type) {
        case 'chunk':
          this.#hash.update(item.data);
          this.#bytes += item.data.byteLength;
          yield item.data;
          if (transfer === this.#adopted) this.#acknowledgeOne();
          break;
        case 'end':
          this.#ended = true;
          if (!this.#hash.copy().digest().equals(item.digest))
            throw new ConsensusError('SnapshotFailed', 'snapshot checksum mismatch');
          return;
        case 'begin':
          throw new ConsensusError('SnapshotFailed', 'duplicate start of the snapshot');
      }
    }
  }

  /** Must be called when the state machine has restored the snapshot. */
  finish(): void {
    this.#acknowledgeOne();
  }

  fail(reason: string): void {
    this.#failure ??= new ConsensusError('SnapshotFailed', `failed to receive snapshot: ${reason}`);
    this.#arrived.resolve();
  }

  /** Must be called once per tick. */
  tick(): void {
    if (!this.#ended && this.#queue.length === 0 && this.#options.nowMs() - this.#lastContactMs > silenceMsMax)
      this.fail('timed out waiting for snapshot data from the leader');
  }

  #reportResumePoint(): void {
    this.#options.resume(this.#bytes, this.#hash.copy().digest());
  }

  #acknowledgeOne(): void {
    this.#options.acknowledge(++this.#taken);
  }

  async #next(): Promise<SnapshotItem> {
    for (;;) {
      if (this.#failure) throw this.#failure;
      const item = this.#queue.shift();
      if (item) return item;
      this.#arrived = Promise.withResolvers();
      await this.#arrived.promise;
    }
  }
}

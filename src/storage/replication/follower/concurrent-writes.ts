/** A follower's writes in flight. They do not wait for each other, so that the disk gets them, and their marks, in batches. */

import { returnBuffer } from '../protocol/buffer-pool.ts';
import { removeFrom } from '../protocol/in-flight.ts';
import type { VolumeReplica } from '../protocol/volume-replica.ts';
import { windowBytes } from '../protocol/write-window.ts';
import type { Writeback } from '../protocol/writeback.ts';

/** At this many, or at `windowBytes`, the follower reads no more messages until they have finished. */
const writesMax = 64;

export class ConcurrentWrites {
  readonly #replica: VolumeReplica;
  readonly #writeback: Writeback;
  readonly #onError: (error: unknown) => void;
  /** The writes in flight. Invariant: they do not overlap, so their order does not matter. */
  readonly #ranges: { from: number; to: number }[] = [];
  #bytes = 0;
  /** Invariant: it is set exactly while a write is in flight. */
  #idle: PromiseWithResolvers<void> | undefined;

  constructor(replica: VolumeReplica, writeback: Writeback, onError: (error: unknown) => void) {
    this.#replica = replica;
    this.#writeback = writeback;
    this.#onError = onError;
  }

  /** Resolves when all writes have finished, and their errors were reported. Undefined if there are none. */
  get pending(): Promise<void> | undefined {
    return this.#idle?.promise;
  }

  /** If not, the write must wait for `pending`. */
  admits(at: number, length: number): boolean {
    if (this.#ranges.length >= writesMax || this.#bytes >= windowBytes) return false;
    for (const { from, to } of this.#ranges) if (from < at + length && at < to) return false;
    return true;
  }

  /** Never rejects. */
  async write(at: number, data: Uint8Array): Promise<void> {
    const range = { from: at, to: at + data.length };
    this.#ranges.push(range);
    this.#bytes += data.length;
    this.#idle ??= Promise.withResolvers();

    try {
      const marked = this.#replica.regions.markDirty(at, data.length);
      if (marked) await marked;
      const admitted = this.#writeback.admit();
      if (admitted) await admitted;
      await this.#replica.write(at, data);
      this.#writeback.noteWritten(data.length);
      returnBuffer(data);
    } catch (error) {
      this.#onError(error);
    }

    removeFrom(this.#ranges, range);
    this.#bytes -= data.length;
    if (this.#ranges.length > 0) return;
    this.#idle.resolve();
    this.#idle = undefined;
  }
}

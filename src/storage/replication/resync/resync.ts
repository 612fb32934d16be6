/** Makes a remote replica equal to the writer's while the volume is in use. All new writes must be sent to it meanwhile. */
import { assert } from '../../../lib/assert.ts';
import { errorMessage } from '../../../lib/errors.ts';
import type { MarkedState } from '../protocol/messages.ts';
import { blockBytes, piecesIn, piecesOfRegion, regionsOfSpan, runsIn } from '../protocol/pieces.ts';
import type { RangeLocks } from '../protocol/range-locks.ts';
import { dirtyRegions } from '../protocol/regions.ts';
import type { ReplicaLink } from '../protocol/replica-link.ts';
import type { SourceReplica } from '../protocol/volume-replica.ts';
import { checksumOf, compareRange } from '../verification/comparison.ts';

export interface ResyncOptions {
  replica: SourceReplica;
  link: ReplicaLink;
  locks: RangeLocks;
  /** From the follower's welcome. */
  theirs: MarkedState;
  /** Compare all data, not only the dirty regions. */
  isFull: boolean;
}

/** The replicas differ where no mark says so, and the follower cannot keep its side. */
export class CannotKeep extends Error {}

/** The flags of a piece. `unmarked`: the marks say that it is equal, so either side of a difference may be the right one. */
const ownData = 1;
const theirData = 2;
const unmarked = 4;

/** Punching a hole costs more than writing this many zeros. */
const punchBytesMin = 64 << 10;

export class Resync {
  /** All bytes to compare or copy. */
  bytes = 0;
  readonly #options: ResyncOptions;
  readonly #size: number;
  readonly #pieceBytes: number;
  /** The flags of each piece; 0 if it is skipped. */
  readonly #pieces: Uint8Array;
  /** Where the next step begins. Invariant: it only grows, so no byte is in two steps. */
  #at = 0;
  /** The bytes of the steps that the follower has received. Invariant: they are at most `bytes`. */
  #doneBytes = 0;

  private constructor(options: ResyncOptions) {
    this.#options = options;
    this.#size = options.replica.size;
    this.#pieceBytes = options.replica.regions.bytes / piecesOfRegion;
    this.#pieces = new Uint8Array(Math.ceil(this.#size / this.#pieceBytes));
  }

  get isComplete(): boolean {
    return this.#doneBytes === this.bytes;
  }

  /** Finds the pieces that can differ. Writes that began before the link was in use must have finished. */
  static async plan(options: ResyncOptions): Promise<Resync> {
    const { replica, link, theirs, isFull } = options;
    assert(link.isWelcomed, 'a replica gets all new writes before its resync is planned');
    const resync = new Resync(options);
    const dirty = dirtyRegions(replica.regions, theirs);
    // Also those that turn out to be equal, such as zeroed ones: this follower may later resync a replica in which they are not.
    if (dirty.length > 0) link.send({ type: 'dirty', regions: Uint32Array.from(dirty) });

    const marked = new Set(dirty);
    const all = Array.from({ length: Math.ceil(resync.#size / replica.regions.bytes) }, (_, region) => region);
    const compared = isFull ? all : all.filter((region) => marked.has(region));
    for (const span of Map.groupBy(compared, (region) => Math.floor(region / regionsOfSpan)).values()) {
      await resync.#planSpan(span, marked);
    }
    return resync;
  }

  /** Call only while the steps so far add up to less than `bytes`. `done` resolves when the follower has received the step. */
  step(bytesMax: number): { bytes: number; done: Promise<void> } {
    let piece = Math.floor(this.#at / this.#pieceBytes);
    while (this.#pieces[piece] === 0) piece++;

    const flags = this.#pieces[piece]!;
    const at = Math.max(this.#at, piece * this.#pieceBytes);
    // A piece is kept as a whole.
    this.#at = flags & unmarked ? this.#endOf(piece) : Math.min(this.#endOf(piece), at + bytesMax);

    const bytes = this.#at - at;
    const done = this.#equalize(at, bytes, flags).then(() => {
      this.#doneBytes += bytes;
    });
    return { bytes, done };
  }

  /** A hole in both needs no lock: whatever is written there later reaches both. */
  async #planSpan(regions: readonly number[], marked: ReadonlySet<number>): Promise<void> {
    const { replica, link, theirs } = this.#options;
    const at = regions[0]! * replica.regions.bytes;
    const length = Math.min(this.#size, (regions.at(-1)! + 1) * replica.regions.bytes) - at;
    const [own, remote] = await Promise.all([replica.extents(at, length), link.extents(at, length)]);
    const ownPieces = piecesIn(own, this.#pieceBytes);
    const theirPieces = piecesIn(remote, this.#pieceBytes);

    for (const region of regions) {
      const isUnmarked = !marked.has(region) && theirs.state.common > 0;
      const end = Math.min(this.#pieces.length, (region + 1) * piecesOfRegion);
      for (let piece = region * piecesOfRegion; piece < end; piece++) {
        const flags = (ownPieces.has(piece) ? ownData : 0) | (theirPieces.has(piece) ? theirData : 0);
        if (flags === 0) continue;
        this.#pieces[piece] = isUnmarked ? flags | unmarked : flags;
        this.bytes += this.#endOf(piece) - piece * this.#pieceBytes;
      }
    }
  }

  #endOf(piece: number): number {
    return Math.min(this.#size, (piece + 1) * this.#pieceBytes);
  }

  async #equalize(at: number, length: number, flags: number): Promise<void> {
    const { link, locks } = this.#options;
    const mayBeEqual = flags !== ownData && flags !== theirData;
    if (mayBeEqual) {
      const ownDigest = async () => checksumOf(await this.#read(at, length, flags));
      const [isEqual] = await compareRange({ links: [link], locks }, { at, length }, ownDigest);
      if (isEqual) return;
    }

    if (flags & unmarked) await this.#keep(at, length);

    await locks.run(at, length, async () => {
      const data = await this.#read(at, length, flags);
      for (const { from, to, isZero } of runsIn(data, flags === ownData ? blockBytes : punchBytesMin)) {
        if (!isZero) link.send({ type: 'write', at: at + from, data: data.subarray(from, to) });
        else if (flags !== ownData) link.send({ type: 'zero', at: at + from, length: to - from });
      }
    });
    await link.window.confirmed();
  }

  async #keep(at: number, length: number): Promise<void> {
    const { link } = this.#options;
    await link
      .request((id) => ({ type: 'keep', id, at, length }))
      .catch((error) => {
        throw link.isOpen ? new CannotKeep(`${errorMessage(error)}; free space on its node, or evacuate it`) : error;
      });
  }

  /** Does not read a hole. The caller holds the range's lock. */
  async #read(at: number, length: number, flags: number): Promise<Uint8Array> {
    const { replica } = this.#options;
    // It may have been written since the plan.
    const hasData = flags & ownData || (await replica.extents(at, length)).length > 0;
    return hasData ? replica.read(at, length) : Buffer.alloc(length);
  }
}

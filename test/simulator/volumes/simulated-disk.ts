/** A replica on a disk that loses any part of its unsynced writes in a crash. */

import type { Random } from '../../../src/lib/random.ts';
import { type Clock, delay } from '../../../src/lib/time/clock.ts';
import type { ReplicaState } from '../../../src/storage/replication/history.ts';
import { Regions } from '../../../src/storage/replication/regions.ts';
import type { VolumeReplica } from '../../../src/storage/replication/volume-replica.ts';

export const blockBytes = 16;
export const blocks = 512;
export const regionBlocks = 16;
const regionBytes = regionBlocks * blockBytes;

/** What a disk holds after a power failure. */
export interface DiskImage {
  stored: Buffer;
  state: ReplicaState;
  marks: Uint32Array;
}

const numbersIn = (content: Buffer) =>
  Uint32Array.from({ length: blocks }, (_, block) => content.readUInt32LE(block * blockBytes));

export class SimulatedDisk implements VolumeReplica {
  readonly size = blocks * blockBytes;
  regions!: Regions;
  readonly #random: Random;
  readonly #clock: Clock;
  /** What reads return, and what survives a crash. */
  #content = Buffer.alloc(this.size);
  readonly #stored = Buffer.alloc(this.size);
  #unsynced: { at: number; data: Uint8Array; write: number }[] = [];
  #writes = 0;
  #state: ReplicaState;
  readonly #marks = new Uint32Array(blocks / regionBlocks);
  /** While set, some writes fail. */
  isFull = false;
  /** The next sync loses part of its data, and reports an error. */
  isFailing = false;
  /** No request completes before this time. */
  hangsUntilMs = 0;
  #failures = 0;
  /** Counts crashes: a request made before a crash never completes. */
  #incarnation = 0;

  constructor(random: Random, clock: Clock, isFirst: boolean) {
    this.#random = random;
    this.#clock = clock;
    this.#state = { term: 0, line: isFirst ? 1 : 0, common: isFirst ? 1 : 0 };
  }

  open(): void {
    const incarnation = this.#incarnation;
    const store = {
      writeState: async (state: ReplicaState) => {
        await this.#work(incarnation);
        this.#checkFreeSpace();
        this.#state = state;
      },
      writeMarks: async (first: number, marks: Uint32Array) => {
        await this.#work(incarnation);
        this.#checkFreeSpace();
        this.#marks.set(marks, first);
      },
    };
    this.regions = new Regions(store, this.#state, this.#marks.slice(), regionBytes);
  }

  crash(): void {
    this.#incarnation++;
    for (const { at, data } of this.#unsynced) if (this.#random.float() < 0.5) this.#stored.set(data, at);
    this.#unsynced = [];
    this.#content = Buffer.from(this.#stored);
  }

  /** The write numbers in its blocks. */
  get numbers(): Uint32Array {
    return numbersIn(this.#content);
  }

  /** The write numbers that survive a power failure. */
  get storedNumbers(): Uint32Array {
    return numbersIn(this.#stored);
  }

  get state(): ReplicaState {
    return this.#state;
  }

  numberIn(block: number): number {
    return this.#content.readUInt32LE(block * blockBytes);
  }

  /** Whether both hold the same writes, damaged or not. */
  equals(other: SimulatedDisk): boolean {
    return this.numbers.every((number, block) => number === other.numberIn(block));
  }

  hasSameBytes(other: SimulatedDisk): boolean {
    return this.#content.equals(other.#content);
  }

  /** Silently corrupts a block, and leaves its number readable. */
  flip(block: number): void {
    for (const bytes of [this.#content, this.#stored]) bytes[(block + 1) * blockBytes - 1]! ^= 1;
  }

  image(): DiskImage {
    return { stored: Buffer.from(this.#stored), state: this.#state, marks: this.#marks.slice() };
  }

  /** This and the next two methods apply while the node is down. */
  restore({ stored, state, marks }: DiskImage): void {
    this.#stored.set(stored);
    this.#content = Buffer.from(stored);
    this.#state = state;
    this.#marks.set(marks);
  }

  /** Mimics FileReplica when the data file is missing. */
  loseFile(): void {
    const { term, line } = this.#state;
    this.restore({ stored: Buffer.alloc(this.size), state: { term, line, common: 0 }, marks: this.#marks });
  }

  wipe(): void {
    this.#marks.fill(0);
    this.#state = { term: 0, line: 0, common: 0 };
    this.loseFile();
  }

  async read(at: number, length: number): Promise<Uint8Array> {
    await this.#work(this.#incarnation);
    return Buffer.from(this.#content.subarray(at, at + length));
  }

  async write(at: number, data: Uint8Array): Promise<void> {
    await this.#work(this.#incarnation);
    this.#checkFreeSpace();
    this.#content.set(data, at);
    this.#unsynced.push({ at, data, write: ++this.#writes });
  }

  zero(at: number, length: number): Promise<void> {
    return this.write(at, Buffer.alloc(length));
  }

  async extents(at: number, length: number): Promise<{ from: number; to: number }[]> {
    await this.#work(this.#incarnation);
    return Array.from({ length: length / blockBytes }, (_, index) => at + index * blockBytes)
      .map((from) => ({ from, to: from + blockBytes }))
      .filter(({ from, to }) => this.#content.subarray(from, to).some(Boolean));
  }

  async releaseUnwritten(): Promise<void> {}

  async keep(_at: number, _length: number): Promise<void> {}

  async allocate(): Promise<void> {}

  async resize(): Promise<void> {}

  async dropCache(): Promise<void> {}

  async sync(): Promise<void> {
    const last = this.#writes;
    const failures = this.#failures;
    await this.#work(this.#incarnation);
    if (this.#failures > failures) throw diskFailure();
    if (this.isFailing) {
      this.isFailing = false;
      this.#failures++;
      this.#unsynced = this.#unsynced.filter(({ write }) => write > last || this.#random.float() < 0.5);
      this.#content = Buffer.from(this.#stored);
      for (const { at, data } of this.#unsynced) this.#content.set(data, at);
      throw diskFailure();
    }
    for (const { at, data, write } of this.#unsynced) if (write <= last) this.#stored.set(data, at);
    this.#unsynced = this.#unsynced.filter(({ write }) => write > last);
  }

  #checkFreeSpace(): void {
    if (this.isFull && this.#random.float() < 0.3) throw Object.assign(new Error('the disk is full'), { code: 'ENOSPC' });
  }

  async #work(incarnation: number): Promise<void> {
    const hangsMs = Math.max(0, this.hangsUntilMs - this.#clock.monotonicMs());
    await delay(this.#clock, hangsMs + this.#random.float() * (this.#random.float() < 0.01 ? 300 : 3));
    if (incarnation !== this.#incarnation) await new Promise(() => {});
  }
}

const diskFailure = () => Object.assign(new Error('the disk has failed'), { code: 'EIO' });

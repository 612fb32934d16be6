/** A replica and a connection whose timing a test controls. */
import { PassThrough } from 'node:stream';
import type { Follower } from '../../../../src/storage/replication/follower/follower.ts';
import type { ReplicaState } from '../../../../src/storage/replication/protocol/history.ts';
import type { Channel, FromReplica, ToReplica } from '../../../../src/storage/replication/protocol/messages.ts';
import { Regions } from '../../../../src/storage/replication/protocol/regions.ts';
import type { VolumeReplica } from '../../../../src/storage/replication/protocol/volume-replica.ts';

type Operation = 'read' | 'write' | 'sync' | 'mark' | 'keep';

export const regionBytes = 64;
const history = { timelines: [{ id: 'first', term: 1, common: 1, checkpoint: 5 }], atMs: 0 };

/** Each byte of zero is a hole. By default it has been in sync in term 1, and was not written since. */
export class MemoryReplica implements VolumeReplica {
  readonly size = 4 * regionBytes;
  readonly content = Buffer.alloc(this.size);
  /** What `keep` has saved. */
  readonly kept = Buffer.alloc(this.size);
  readonly regions: Regions;
  /** Operations await these first. */
  readonly before: Partial<Record<Operation, () => Promise<void>>> = {};

  constructor(state: Partial<ReplicaState> = {}) {
    const store = { writeState: async () => {}, writeMarks: async () => this.before.mark?.() };
    const inSync = { term: 1, line: 1, common: 5, baseline: 'first', history };
    this.regions = new Regions(store, { ...inSync, ...state }, new Uint32Array(4), regionBytes);
  }

  /** The operation hangs until the result is called. */
  hold(operation: Operation): () => void {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.before[operation] = () => promise;
    return resolve;
  }

  fail(operation: Operation, code = 'EIO'): void {
    this.before[operation] = () => Promise.reject(Object.assign(new Error(code), { code }));
  }

  async read(at: number, length: number): Promise<Uint8Array> {
    await this.before.read?.();
    return Buffer.from(this.content.subarray(at, at + length));
  }

  async write(at: number, data: Uint8Array): Promise<void> {
    await this.before.write?.();
    this.content.set(data, at);
  }

  zero(at: number, length: number): Promise<void> {
    return this.write(at, Buffer.alloc(length));
  }

  async extents(at: number, length: number): Promise<{ from: number; to: number }[]> {
    const offsets = [...this.content.keys()].slice(at, at + length);
    return offsets.filter((from) => this.content[from]).map((from) => ({ from, to: from + 1 }));
  }

  async keep(at: number, length: number): Promise<void> {
    await this.before.keep?.();
    this.content.copy(this.kept, at, at, at + length);
  }

  async sync(): Promise<void> {
    await this.before.sync?.();
  }

  async releaseUnwritten(): Promise<void> {}

  async allocate(): Promise<void> {}

  async resize(): Promise<void> {}

  async dropCache(): Promise<void> {}
}

export function connectTo(follower: Pick<Follower, 'follow'>): Channel<ToReplica, FromReplica> {
  const requests = new PassThrough({ objectMode: true });
  const replies = new PassThrough({ objectMode: true });
  const channel = (sent: PassThrough, received: PassThrough) => ({
    received,
    send(message: unknown) {
      if (sent.writable) sent.write(message);
    },
    close() {
      requests.end();
      replies.end();
    },
  });

  void follower.follow(channel(replies, requests));
  return channel(requests, replies);
}

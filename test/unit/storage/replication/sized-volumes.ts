/** Volumes of 100 GiB on disks and a link of a given speed, in virtual time. Each block holds one repeated byte. */
import { PassThrough } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { delay } from '../../../../src/lib/time/clock.ts';
import {
  changedReplicaRecord,
  initialReplicaRecord,
  type ReplicaRecordChange,
} from '../../../../src/machinery/volumes/replica-record.ts';
import { Follower } from '../../../../src/storage/replication/follower/follower.ts';
import { DiskProgress } from '../../../../src/storage/replication/protocol/disk-progress.ts';
import type { FromReplica, ToReplica } from '../../../../src/storage/replication/protocol/messages.ts';
import { Regions } from '../../../../src/storage/replication/protocol/regions.ts';
import type { VolumeReplica } from '../../../../src/storage/replication/protocol/volume-replica.ts';
import { ResyncQueue } from '../../../../src/storage/replication/resync/resync-queue.ts';
import { Writer } from '../../../../src/storage/replication/writer/writer.ts';
import { EventClock } from '../../../simulator/volumes/event-clock.ts';

export const mebibyte = 2 ** 20;
const blockBytes = 64 << 10;
type Node = 'a' | 'b' | 'c';

/** Carries bytes one after the other. */
class Pipe {
  bytesPerSecond = 1e9;
  readonly #clock: EventClock;
  #freeMs = 0;

  constructor(clock: EventClock) {
    this.#clock = clock;
  }

  carry(bytes: number): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    this.#freeMs = Math.max(nowMs, this.#freeMs) + (1_000 * (bytes + 100)) / this.bytesPerSecond;
    return delay(this.#clock, 1 + this.#freeMs - nowMs);
  }
}

class SizedDisk extends Pipe implements VolumeReplica {
  size = 100 * 2 ** 30;
  readonly regions: Regions;
  /** By offset. A missing block is a hole. */
  readonly blocks = new Map<number, number>();
  readonly kept: [at: number, byte: number][] = [];
  readBytes = 0;
  allocatedBytes = 0;
  #unsyncedBytes = 0;

  constructor(clock: EventClock, common: number) {
    super(clock);
    const store = { writeState: () => this.carry(4_096), writeMarks: () => this.carry(4_096) };
    this.regions = new Regions(store, { term: 0, line: common, common }, new Uint32Array());
  }

  /** All that is not zero. */
  get content() {
    return [...this.blocks].filter(([, byte]) => byte > 0).sort(([a], [b]) => a - b);
  }

  async read(at: number, length: number) {
    this.readBytes += length;
    const data = Buffer.allocUnsafe(length);
    for (let from = 0; from < length; from += blockBytes) data.fill(this.blocks.get(at + from) ?? 0, from, from + blockBytes);
    return data;
  }

  async write(at: number, data: Uint8Array) {
    this.#unsyncedBytes += data.length;
    for (let from = 0; from < data.length; from += blockBytes) this.blocks.set(at + from, data[from]!);
  }

  async extents(at: number, length: number) {
    const found = [...this.blocks.keys()].filter((from) => from >= at && from < at + length);
    return found.sort((a, b) => a - b).map((from) => ({ from, to: from + blockBytes }));
  }

  async zero(at: number, length: number) {
    for (const { from } of await this.extents(at, length)) this.blocks.delete(from);
  }

  sync() {
    const synced = this.carry(this.#unsyncedBytes);
    this.#unsyncedBytes = 0;
    return synced;
  }

  async keep(at: number) {
    this.kept.push([at, this.blocks.get(at) ?? 0]);
  }

  async allocate(_at: number, length: number) {
    this.allocatedBytes += length;
  }

  async releaseUnwritten() {
    this.allocatedBytes = 0;
  }

  async resize(size: number) {
    this.size = Math.max(this.size, size);
  }

  async dropCache() {}
}

export class World {
  readonly clock = new EventClock();
  /** From writers to followers. */
  readonly link = new Pipe(this.clock);
  readonly resyncs = new ResyncQueue(this.clock);
  readonly diskProgress = { a: new DiskProgress(), b: new DiskProgress(), c: new DiskProgress() };
  /** These nodes neither answer nor reset their connections. */
  readonly vanished = new Set<string>();
  connections = 0;
  /** False: followers close the connection instead, as those of 1.3.0 do. */
  answersInspect = true;

  /** Returns the virtual seconds that it took. */
  async run(work: Promise<unknown>): Promise<number> {
    let isOver = false;
    void Promise.allSettled([work]).then(() => (isOver = true));
    const seconds = await this.until(() => isOver);
    await work;
    return seconds;
  }

  async until(isDone: () => boolean): Promise<number> {
    const sinceMs = this.clock.monotonicMs();
    for (await setImmediate(); !isDone(); await setImmediate()) {
      if (this.clock.monotonicMs() - sinceMs > 600_000) throw new Error('no progress');
      await this.clock.next();
    }
    return (this.clock.monotonicMs() - sinceMs) / 1_000;
  }

  wait(seconds: number): Promise<number> {
    return this.run(delay(this.clock, seconds * 1_000));
  }
}

export class SizedVolume {
  readonly disks: Record<Node, SizedDisk>;
  readonly changes: string[] = [];
  record = initialReplicaRecord('a', 2);
  writer!: Writer;
  leaseUntilMs = 0;
  /** On new connections, followers name no revision. */
  hasOldFollowers = false;
  isReachable = true;
  readonly #world: World;
  readonly #followers: Record<string, Follower>;

  constructor(world: World) {
    const { clock } = world;
    this.#world = world;
    this.disks = { a: new SizedDisk(clock, 1), b: new SizedDisk(clock, 0), c: new SizedDisk(clock, 0) };
    this.#followers = Object.fromEntries(
      Object.entries(this.disks).map(([node, disk]) => [
        node,
        new Follower(disk, clock, undefined, undefined, world.diskProgress[node as Node]),
      ]),
    );
  }

  change(change: ReplicaRecordChange) {
    this.changes.push(change.type);
    this.record = changedReplicaRecord(this.record, change) ?? this.record;
    this.writer?.follow(this.record);
    return this.record;
  }

  /** Ends the current term, cleanly unless its node has vanished, and begins one on this node. */
  async begin(node: Node): Promise<void> {
    const world = this.#world;
    const { writer, term } = this.record;
    if (writer && !world.vanished.has(writer)) await world.run(this.writer.close());
    this.change({ type: 'end', term, equal: false });

    const record = this.change({ type: 'begin', node, at: 'then' });
    await world.run(this.#followers[node]!.takeOver(record));
    this.writer = new Writer({
      nodeName: node,
      record,
      replica: this.disks[node],
      timeline: `t${record.term}`,
      resyncs: world.resyncs,
      diskProgress: world.diskProgress[node],
      clock: world.clock,
      bootClock: world.clock,
      logger: silentLogger,
      hasQuorum: async () => true,
      onLease: (untilMs) => (this.leaseUntilMs = untilMs),
      change: async (change) => this.change(change),
      connect: async (other) => this.#connect(other),
    });
  }

  place(node: Node): void {
    this.change({ type: 'place', node, at: 'then' });
  }

  /** Places the replica or lets its node return, and waits until it is in sync. */
  join(node: Node): Promise<number> {
    this.#world.vanished.delete(node);
    this.place(node);
    return this.#world.until(() => this.record.current.includes(node));
  }

  /** Runs `copy`, and returns the seconds. */
  save(atMebibyte: number, mebibytes: number, byte: number): Promise<number> {
    return this.#world.run(this.copy(atMebibyte, mebibytes, byte));
  }

  /** Writes as a file system does a large file, with one flush at the end. */
  async copy(atMebibyte: number, mebibytes: number, byte: number): Promise<void> {
    const data = Buffer.alloc(mebibyte / 4, byte);
    for (let done = 0; done < mebibytes; done += 1 / 4) await this.writer.write((atMebibyte + done) * mebibyte, data);
    await this.writer.flush();
  }

  #connect(node: string) {
    const { vanished, link } = this.#world;
    if (vanished.has(node) || !this.isReachable) throw new Error('unreachable');
    this.#world.connections++;

    const isOld = this.hasOldFollowers;
    const toFollower = new PassThrough({ objectMode: true });
    const toWriter = new PassThrough({ objectMode: true });
    const deliver = (to: PassThrough, message: unknown) => vanished.has(node) || to.writableEnded || to.write(message);
    void this.#followers[node]!.follow({
      received: toFollower,
      send: (message: FromReplica) => deliver(toWriter, isOld ? { ...message, revision: undefined } : message),
      close: () => toFollower.end(),
    });

    const send = async (message: ToReplica) => {
      await link.carry('data' in message ? message.data.length : 0);
      if (message.type === 'inspect' && !this.#world.answersInspect) toWriter.end();
      else deliver(toFollower, message);
    };
    return { received: toWriter, send, close: () => toWriter.end() };
  }
}

/** A volume with a writer on node a, and an in-sync replica on node b. */
export async function mirroredVolume(): Promise<{ world: World; volume: SizedVolume } & SizedVolume['disks']> {
  const world = new World();
  const volume = new SizedVolume(world);
  await volume.begin('a');
  await volume.join('b');
  return { world, volume, ...volume.disks };
}

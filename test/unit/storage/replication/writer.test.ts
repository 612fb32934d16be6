/** Two nodes without random faults, for what the simulation cannot assert: when a writer gives up, and what a scrub finds. */

import * as assert from 'uvu/assert';
import { BrokenInvariant } from '../../../../src/lib/assert.ts';
import { errorCode } from '../../../../src/lib/errors.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import { delay } from '../../../../src/lib/time/clock.ts';
import {
  changedReplicaRecord,
  initialReplicaRecord,
  type ReplicaRecordChange,
} from '../../../../src/machinery/volumes/replica-record.ts';
import { Follower } from '../../../../src/storage/replication/follower/follower.ts';
import { covers, haveComparableMarks } from '../../../../src/storage/replication/protocol/history.ts';
import type { FromReplica, ToReplica } from '../../../../src/storage/replication/protocol/messages.ts';
import { ResyncQueue } from '../../../../src/storage/replication/resync/resync-queue.ts';
import { Writer } from '../../../../src/storage/replication/writer/writer.ts';
import { EventClock } from '../../../simulator/volumes/event-clock.ts';
import { channelPair } from '../../../simulator/volumes/simulated-channel.ts';
import { blockBytes, regionBlocks, SimulatedDisk } from '../../../simulator/volumes/simulated-disk.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite('the writer of a replicated volume');

class Pair {
  readonly clock = new EventClock();
  readonly #random = seededRandom(1);
  readonly disks = {
    a: new SimulatedDisk(this.#random, this.clock, true),
    b: new SimulatedDisk(this.#random, this.clock, false),
  };
  readonly #followers: Record<'a' | 'b', Follower>;
  record = changedReplicaRecord(initialReplicaRecord('a', 2), { type: 'place', node: 'b', at: 'then' })!;
  isConnected = true;
  connections = 0;
  /** False: changes of the record get no response. */
  hasQuorum = true;
  /** Runs while a change is on its way to the record. */
  beforeChange: ((change: ReplicaRecordChange) => void) | undefined;
  /** The follower closes its connection after this many more replies. */
  repliesLeft = Number.POSITIVE_INFINITY;
  #leaseUntilMs = 0;

  constructor() {
    for (const disk of Object.values(this.disks)) disk.open();
    this.#followers = { a: new Follower(this.disks.a, this.clock), b: new Follower(this.disks.b, this.clock) };
  }

  /** Whether node a has the replica lease. */
  get hasLease(): boolean {
    return this.#leaseUntilMs > this.clock.monotonicMs();
  }

  takeOver(node: 'a' | 'b', term: number): Promise<void> {
    return this.run(this.#followers[node].takeOver({ term, line: 1 }));
  }

  restartFollower(node: 'a' | 'b'): void {
    void this.#followers[node].end(0);
    this.#followers[node] = new Follower(this.disks[node], this.clock);
  }

  change(change: ReplicaRecordChange) {
    this.record = changedReplicaRecord(this.record, change) ?? this.record;
    return this.record;
  }

  async run<T>(work: Promise<T>): Promise<T> {
    let isOver = false;
    const end = () => (isOver = true);
    work.then(end, end);
    await new Promise((resolve) => setImmediate(resolve));
    while (!isOver) await this.clock.next();
    return work;
  }

  wait(ms: number): Promise<void> {
    return this.run(delay(this.clock, ms));
  }

  /** Begins a term, and lets the other replica join if it can. */
  async begin(node: 'a' | 'b', waitMs = 5_000): Promise<Writer> {
    const { clock } = this;
    const record = this.change({ type: 'begin', node, at: 'then' });
    await this.run(this.#followers[node].end(record.term));
    const writer = new Writer({
      ...{ nodeName: node, record, replica: this.disks[node], timeline: `t${record.term}`, clock, logger: silentLogger },
      resyncs: new ResyncQueue(clock),
      bootClock: clock,
      hasQuorum: async () => this.hasQuorum,
      onLease: (untilMs) => {
        if (node === 'a') this.#leaseUntilMs = untilMs;
      },
      change: async (change) => {
        this.beforeChange?.(change);
        return this.hasQuorum ? this.change(change) : new Promise(() => undefined);
      },
      connect: async (other, signal) => {
        if (!this.isConnected) throw new Error('unreachable');
        this.connections++;
        const end = { signal, clock };
        const [ours, theirs] = channelPair<ToReplica, FromReplica>(clock, this.#random, () => true, [end, end]);
        const send = theirs.send.bind(theirs);
        theirs.send = (message) => {
          send(message);
          if (--this.repliesLeft === 0) theirs.close();
        };
        void this.#followers[other as 'a' | 'b'].follow(theirs);
        return ours;
      },
    });
    if (waitMs > 0) await this.wait(waitMs);
    return writer;
  }

  save(writer: Writer, block: number): Promise<void> {
    return this.run(writer.write(block * blockBytes, Buffer.alloc(blockBytes, 1)).then(() => writer.flush()));
  }
}

test('a disk that hangs fails its requests, and the volume goes on with the other replica', async () => {
  const pair = new Pair();
  const writer = await pair.begin('a');
  pair.disks.a.hangsUntilMs = pair.clock.monotonicMs() + 600_000;
  assert.is(await pair.save(writer, 0).catch(errorCode), 'EIO');
  assert.ok(pair.clock.monotonicMs() < 40_000);
  assert.equal([pair.record.writer, pair.record.current], [undefined, ['b']]);
});

test('a delayed join does not admit a new replica on the same node', async () => {
  const pair = new Pair();
  pair.beforeChange = ({ type }) => {
    if (type !== 'join') return;
    pair.beforeChange = undefined;
    pair.isConnected = false;
    pair.change({ type: 'drop', node: 'b' });
    pair.change({ type: 'place', node: 'b', at: 'later' });
  };
  await pair.begin('a');
  assert.equal(pair.record.current, ['a']);

  pair.isConnected = true;
  await pair.wait(10_000);
  assert.equal(pair.record.current, ['a', 'b']);
});

test('a node does not take over a replica that the previous writer has meanwhile begun to resync', async () => {
  const pair = new Pair();
  const writer = await pair.begin('a');
  pair.isConnected = false;
  pair.change({ type: 'strike', term: 1, nodes: ['b'], at: 'then' });
  writer.follow(pair.record);
  await pair.wait(100);

  // The next hello waits for the disk.
  pair.disks.b.hangsUntilMs = pair.clock.monotonicMs() + 3_000;
  pair.isConnected = true;
  await pair.wait(1_000);
  assert.not.ok(pair.disks.b.state.partial);
  assert.is(await pair.takeOver('b', 2).catch(errorCode), 'Volume');
});

test('a slow disk is kept, and so is one that hangs together with the other', async () => {
  for (const [a, b] of [
    [20_000, 0],
    [90_000, 90_000],
  ] as const) {
    const pair = new Pair();
    const writer = await pair.begin('a');
    await pair.save(writer, 0);
    pair.disks.a.hangsUntilMs = pair.clock.monotonicMs() + a;
    pair.disks.b.hangsUntilMs = pair.clock.monotonicMs() + b;
    await pair.save(writer, 0);
    assert.is(pair.record.writer, 'a');
  }
});

test('a scrub finds a damaged block in either replica, in slices, and changes nothing', async () => {
  for (const damaged of ['a', 'b'] as const) {
    const pair = new Pair();
    const writer = await pair.begin('a');
    for (const block of [0, 5 * regionBlocks]) await pair.save(writer, block);
    pair.disks[damaged].flip(5 * regionBlocks);
    const slice = { from: 0, bytes: blockBytes, bytesPerSecond: 1_000 };
    const first = await pair.run(writer.scrub(slice));
    assert.equal(first.differing, { b: 0 });
    assert.equal(await pair.run(writer.scrub({ ...slice, from: first.next! })), {
      next: undefined,
      differing: { b: blockBytes },
      coversAllData: true,
    });
    assert.not.ok(pair.disks.a.hasSameBytes(pair.disks.b));
  }
});

test('a scrub in a term that has just begun for it waits for the other replica', async () => {
  const pair = new Pair();
  const first = await pair.begin('a');
  await pair.save(first, 0);
  await pair.run(first.close());
  const writer = await pair.begin('a', 0);
  const found = await pair.run(writer.scrub({ from: 0, bytes: 1e9, bytesPerSecond: 1e9 }));
  assert.equal(found, { next: undefined, differing: { b: 0 }, coversAllData: true });
});

test('a replica that was dropped while the writer connected to it joins when it is placed again', async () => {
  const pair = new Pair();
  pair.change({ type: 'drop', node: 'b' });
  const writer = await pair.begin('a');
  const place = { type: 'place', node: 'b', at: 'then' } as const;
  writer.follow(pair.change(place));
  writer.follow(pair.change({ type: 'drop', node: 'b' }));
  await pair.wait(5_000);
  writer.follow(pair.change(place));
  await pair.wait(10_000);
  assert.equal(pair.record.current, ['a', 'b']);
});

test('a replica whose join has failed is provably stale when a write is acknowledged without it', async () => {
  const pair = new Pair();
  pair.isConnected = false;
  const writer = await pair.begin('a');
  await pair.save(writer, 0);

  pair.isConnected = true;
  while (!pair.disks.b.state.history) await pair.wait(0.1);
  pair.isConnected = false;
  pair.restartFollower('b');
  await pair.save(writer, 0);

  assert.equal(pair.record.current, ['a']);
  assert.not.ok(covers(pair.disks.b.state, pair.disks.a.state));
});

test('an unfinished resync starts again in full when the writer was rolled back to an image', async () => {
  const pair = new Pair();
  const image = pair.disks.a.image();
  const first = await pair.begin('a');
  await pair.save(first, 0);
  await pair.run(first.close());
  await pair.run(pair.disks.b.regions.setState({ partial: true }));
  pair.change({ type: 'lose', node: 'b', at: 'then' });
  pair.disks.a.restore(image);
  pair.disks.a.open();

  pair.isConnected = false;
  const second = await pair.begin('a');
  await pair.save(second, regionBlocks);
  await pair.run(second.close());
  pair.isConnected = true;
  await pair.begin('a', 10_000);

  assert.equal(pair.record.current, ['a', 'b']);
  assert.ok(pair.disks.a.hasSameBytes(pair.disks.b));
});

test('writes continue without a quorum, wherever the reconnect of a replica is cut', async () => {
  for (let replies = 1; replies <= 25; replies++) {
    const pair = new Pair();
    const writer = await pair.begin('a');
    await pair.save(writer, 0);

    // With slow reads, a resync can end after its connection.
    const read = pair.disks.a.read.bind(pair.disks.a);
    pair.disks.a.read = (at, length) => delay(pair.clock, 100).then(() => read(at, length));
    pair.hasQuorum = false;
    pair.repliesLeft = replies;
    pair.restartFollower('b');
    await pair.wait(5_000);

    const saved = writer.write(0, Buffer.alloc(blockBytes, 2)).then(() => writer.flush());
    const timedOut = delay(pair.clock, 30_000).then(() => 'timed out');
    assert.is(await pair.run(Promise.race([saved, timedOut])), undefined, `cut after ${replies} replies`);
  }
});

test('writes continue without a quorum when the link of a replica closes while its join is undecided', async () => {
  const pair = new Pair();
  const writer = await pair.begin('a', 0);
  while (!pair.disks.b.state.history) await pair.wait(0.1);
  pair.hasQuorum = false;
  await pair.wait(5_000);
  pair.restartFollower('b');

  const saved = writer.write(0, Buffer.alloc(blockBytes, 2)).then(() => writer.flush());
  const timedOut = delay(pair.clock, 30_000).then(() => 'timed out');
  assert.is(await pair.run(Promise.race([saved, timedOut])), undefined);
  assert.equal(pair.record.current, ['a']);
  assert.ok(pair.disks.a.hasSameBytes(pair.disks.b));
});

test('a writer on an outdated disk stops instead of overwriting the newer replica', async () => {
  const pair = new Pair();
  const first = await pair.begin('a');
  const image = pair.disks.a.image();
  await pair.save(first, 0);
  await pair.wait(3_000);
  first.stop();
  pair.disks.a.restore(image);
  pair.disks.a.open();
  assert.ok((await pair.begin('a')).isStopped);
  assert.is.not(pair.disks.b.numberIn(0), 0);
});

test('a replica gets what was written without it, although the new writer had not noted the last mark', async () => {
  const pair = new Pair();
  const first = await pair.begin('a');
  await pair.save(first, 0);
  const { common } = pair.disks.b.state;
  await pair.run(first.close());
  // The node failed before it stored that mark.
  const image = pair.disks.b.image();
  pair.disks.b.restore({ ...image, state: { ...image.state, common } });
  pair.disks.b.open();
  pair.isConnected = false;
  const second = await pair.begin('b');
  await pair.save(second, 5 * regionBlocks);
  await pair.wait(60_000);
  pair.isConnected = true;
  await pair.wait(20_000);
  assert.equal(pair.record.current, ['b', 'a']);
  assert.ok(pair.disks.a.hasSameBytes(pair.disks.b));
});

test('it does so too if that mark was the first of a term, which skips a number', async () => {
  const pair = new Pair();
  await pair.run((await pair.begin('a')).close());
  const { common } = pair.disks.b.state;
  (await pair.begin('a')).stop();
  pair.change({ type: 'end', term: 2, equal: false });
  const image = pair.disks.b.image();
  pair.disks.b.restore({ ...image, state: { ...image.state, common } });
  pair.disks.b.open();

  pair.isConnected = false;
  await pair.save(await pair.begin('b'), 5 * regionBlocks);
  await pair.wait(60_000);
  pair.isConnected = true;
  await pair.wait(20_000);

  assert.equal(pair.record.current, ['b', 'a']);
  assert.ok(pair.disks.a.hasSameBytes(pair.disks.b));
});

test('a write without the other replica is acknowledged only once the disk proves it, also if the disk was full', async () => {
  const pair = new Pair();
  await pair.run((await pair.begin('a')).close());
  pair.isConnected = false;
  const writer = await pair.begin('a');
  const { regions } = pair.disks.a;
  const setState = regions.setState.bind(regions);
  let failures = 3;
  regions.setState = (change) =>
    failures-- > 0 ? Promise.reject(Object.assign(new Error('the disk is full'), { code: 'ENOSPC' })) : setState(change);
  await pair.save(writer, 0);
  assert.not.ok(covers(pair.disks.b.state, pair.disks.a.state));
});

/** Lets the writer's disk store no state, until the result is called. */
function fillDisk({ regions }: SimulatedDisk): () => void {
  const { setState } = regions;
  regions.setState = () => Promise.reject(Object.assign(new Error('the disk is full'), { code: 'ENOSPC' }));
  return () => (regions.setState = setState);
}

test("a replica that reconnects while the writer's disk is full stays connected and in sync", async () => {
  const pair = new Pair();
  const writer = await pair.begin('a');
  fillDisk(pair.disks.a);
  pair.restartFollower('b');
  await pair.wait(60_000);

  await pair.save(writer, 0);
  assert.equal([pair.record.current, pair.connections], [['a', 'b'], 2]);
});

test("a replica that returns while the writer's disk is full pauses no write, and joins once there is space", async () => {
  const pair = new Pair();
  pair.isConnected = false;
  const writer = await pair.begin('a');
  await pair.save(writer, 0);
  const free = fillDisk(pair.disks.a);
  pair.isConnected = true;
  await pair.wait(60_000);
  assert.is(pair.connections, 1);
  await pair.save(writer, 1);

  free();
  await pair.wait(5_000);
  assert.equal(pair.record.current, ['a', 'b']);
  assert.ok(pair.disks.a.hasSameBytes(pair.disks.b));
});

async function mountOftenAlone(pair: Pair): Promise<void> {
  pair.isConnected = false;
  for (let mount = 0; mount < 140; mount++) {
    const writer = await pair.begin('a', 0);
    await pair.save(writer, 0);
    await pair.run(writer.close());
  }
  assert.ok(pair.disks.a.state.history!.timelines.length <= 130);
}

test('a replica that was absent for any number of mounts is known to be older', async () => {
  const pair = new Pair();
  await pair.run((await pair.begin('a')).close());
  await mountOftenAlone(pair);

  const { a, b } = pair.disks;
  assert.equal([covers(a.state, b.state), covers(b.state, a.state), haveComparableMarks(a.state, b.state)], [true, false, true]);
});

test('a disk from an image has diverged from the newer replica, however often it is mounted alone', async () => {
  const pair = new Pair();
  const writer = await pair.begin('a');
  const image = pair.disks.a.state;
  await pair.save(writer, 1);
  await pair.wait(5_000);
  await pair.run(writer.close());
  await pair.run(pair.disks.a.regions.setState({ history: image.history }));
  await mountOftenAlone(pair);

  const { a, b } = pair.disks;
  assert.equal([covers(a.state, b.state), covers(b.state, a.state)], [false, false]);
});

test('an idle writer keeps its lease', async () => {
  const pair = new Pair();
  await pair.begin('a', 60_000);
  assert.equal([pair.record.current, pair.hasLease], [['a', 'b'], true]);
});

test('a follower takes over only after its grant has expired, also when its process has restarted', async () => {
  for (const restarts of [false, true]) {
    const pair = new Pair();
    await pair.begin('a');
    pair.isConnected = false;
    if (restarts) pair.restartFollower('b');
    pair.change({ type: 'end', term: 1, equal: false });
    assert.ok(pair.hasLease);

    await pair.begin('b', 0);
    assert.not.ok(pair.hasLease);
  }
});

test('after a clean close, the follower takes over without waiting for the lease', async () => {
  const pair = new Pair();
  await pair.run((await pair.begin('a')).close());

  const closedMs = pair.clock.monotonicMs();
  await pair.begin('b', 0);
  assert.ok(pair.clock.monotonicMs() - closedMs < 1_000);
});

test('a node that the record does not name cannot write, and a replica cannot return to an earlier term', async () => {
  const pair = new Pair();
  await pair.begin('a');
  assert.instance(await pair.begin('b').catch((error) => error), BrokenInvariant);
  assert.instance(await pair.run(pair.disks.b.regions.setState({ term: 0 })).catch((error) => error), BrokenInvariant);
});

test('a writer says why a replica gets no resync, until it has joined', async () => {
  const pair = new Pair();
  pair.isConnected = false;
  const writer = await pair.begin('a');
  assert.equal(writer.failures, { b: 'unreachable' });

  pair.isConnected = true;
  await pair.wait(20_000);
  assert.equal([writer.failures, pair.record.current], [{}, ['a', 'b']]);
});

test.run();

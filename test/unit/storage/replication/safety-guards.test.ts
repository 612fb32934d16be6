/** One scripted case for each guard that the simulation reaches only with some seeds. test/long/guards plants their bugs. */
import * as assert from 'uvu/assert';
import { errorCode } from '../../../../src/lib/errors.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { changedReplicaRecord, type ReplicaRecord } from '../../../../src/machinery/volumes/replica-record.ts';
import { Follower } from '../../../../src/storage/replication/follower/follower.ts';
import type { ReplicaState } from '../../../../src/storage/replication/protocol/history.ts';
import { ResyncQueue } from '../../../../src/storage/replication/resync/resync-queue.ts';
import { Writer } from '../../../../src/storage/replication/writer/writer.ts';
import { ManualClock, settle } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { connectTo, MemoryReplica, regionBytes } from './memory-replica.ts';

const behind = { current: ['writer'], behind: { follower: { since: 'then' } } };

class Volume {
  readonly clock = new ManualClock();
  readonly writer = new MemoryReplica({ term: 2 });
  readonly follower: MemoryReplica;
  record: ReplicaRecord = { wanted: 2, step: 1, term: 2, line: 1, writer: 'writer', current: ['writer', 'follower'], behind: {} };
  /** False: a join gets no response. */
  decidesJoins = true;

  constructor(record: Partial<ReplicaRecord> = {}, followerState: Partial<ReplicaState> = {}) {
    Object.assign(this.record, record);
    this.follower = new MemoryReplica(followerState);
  }

  get isInSync(): boolean {
    return this.record.current.includes('follower');
  }

  /** Begins the term, and leaves time for a resync. */
  async begin(): Promise<Writer> {
    const { clock } = this;
    const follower = new Follower(this.follower, clock);
    const writer = new Writer({
      nodeName: 'writer',
      record: this.record,
      replica: this.writer,
      timeline: 'second',
      resyncs: new ResyncQueue(clock),
      connect: async () => connectTo(follower),
      change: async (change) => {
        if (change.type === 'join' && !this.decidesJoins) await new Promise(() => {});
        this.record = changedReplicaRecord(this.record, change) ?? this.record;
        return this.record;
      },
      hasQuorum: async () => true,
      onLease: () => undefined,
      bootClock: clock,
      clock,
      logger: silentLogger,
    });

    await clock.advance(2_000);
    return writer;
  }

  /** `done`, `pending` or an error code, after this time. */
  async outcome(work: Promise<unknown>, ms = 500): Promise<string | undefined> {
    const ended = work.then(() => 'done', errorCode);
    await this.clock.advance(ms);
    return Promise.race([ended, 'pending']);
  }
}

const save = (writer: Writer) => writer.write(0, Buffer.of(1)).then(() => writer.flush());

/** Enough to fill the limits on unsynced and on unconfirmed writes. */
async function writeMany(writer: Writer): Promise<void> {
  for (let count = 0; count < 2_000; count++) await writer.write(0, Buffer.of(1));
}

for (const node of ['writer', 'follower'] as const) {
  test(`the ${node} writes and zeroes only after the mark is on its disk`, async () => {
    const volume = new Volume();
    const { content } = volume[node];
    content.fill(9);
    const writer = await volume.begin();

    for (const [at, change] of [
      [0, () => save(writer)],
      [regionBytes, () => writer.zero(regionBytes, 1).then(() => writer.flush())],
    ] as const) {
      const release = volume[node].hold('mark');
      const changing = change();
      await volume.outcome(changing);
      assert.is(content[at], 9);

      release();
      assert.is(await volume.outcome(changing), 'done');
      assert.is.not(content[at], 9);
    }
  });

  test(`a flush waits for the disk of the ${node}`, async () => {
    const volume = new Volume();
    const writer = await volume.begin();
    const release = volume[node].hold('sync');
    const saving = save(writer);
    assert.is(await volume.outcome(saving), 'pending');

    release();
    assert.is(await volume.outcome(saving), 'done');
  });

  test(`writes wait while the ${node} has too much unsynced data`, async () => {
    const volume = new Volume();
    const writer = await volume.begin();
    const release = volume[node].hold('sync');
    const writing = writeMany(writer);
    assert.is(await volume.outcome(writing), 'pending');

    release();
    assert.is(await volume.outcome(writing), 'done');
  });

  test(`a scrub finds unmarked data that only the ${node} has`, async () => {
    const volume = new Volume();
    const writer = await volume.begin();
    volume[node].content[regionBytes] = 9;

    const scrubbing = writer.scrub({ from: 0, bytes: 1_000, bytesPerSecond: 1_000_000 });
    await volume.outcome(scrubbing);
    assert.ok((await scrubbing).differing.follower);
  });

  test(`a resync equalizes a region that only the ${node} has written`, async () => {
    const volume = new Volume(behind);
    await volume[node].regions.markDirty(0, 1);
    volume[node].content[0] = 9;

    await volume.begin();
    assert.ok(volume.isInSync);
    assert.is(volume.follower.content[0], volume.writer.content[0]);
  });
}

test('a second write to a region waits for the mark that is being written', async () => {
  const { regions } = new MemoryReplica();
  const waits = [regions.markDirty(0, 1), regions.markDirty(1, 1)];
  assert.ok(waits[1]);

  await Promise.all(waits);
  assert.is(regions.markDirty(2, 1), undefined);
});

test('a mark that failed is written again', async () => {
  const replica = new MemoryReplica();
  replica.fail('mark');
  for (const attempt of ['first', 'second']) assert.is(await replica.regions.markDirty(0, 1)?.catch(errorCode), 'EIO', attempt);
});

test('writes that wait for a follower continue when it is given up', async () => {
  const volume = new Volume();
  const writer = await volume.begin();
  volume.follower.hold('write');
  assert.is(await volume.outcome(writeMany(writer), 120_000), 'done');
});

test('a flush waits for a follower whose join is undecided', async () => {
  const volume = new Volume(behind);
  volume.decidesJoins = false;
  const writer = await volume.begin();
  volume.follower.hold('sync');
  assert.is(await volume.outcome(save(writer)), 'pending');
});

test('a write that fails on the writer is reverted on the follower', async () => {
  const volume = new Volume();
  const writer = await volume.begin();
  volume.writer.fail('write', 'ENOSPC');
  assert.is(await volume.outcome(save(writer)), 'ENOSPC');
  assert.is(volume.follower.content[0], 0);
});

test('a writer stops when the record has a later term', async () => {
  const volume = new Volume();
  const writer = await volume.begin();
  writer.follow({ ...volume.record, step: 9, term: 3 });
  assert.is(await volume.outcome(save(writer)), 'EIO');
});

test('a writer stops when its follower has seen a later term', async () => {
  assert.ok((await new Volume({}, { term: 3 }).begin()).isStopped);
});

test('a term whose last mark has failed does not end with equal replicas', async () => {
  const volume = new Volume();
  const writer = await volume.begin();
  volume.writer.regions.setState = () => Promise.reject(Object.assign(new Error('full'), { code: 'ENOSPC' }));
  await volume.outcome(writer.close());
  assert.equal([volume.record.writer, volume.record.equal], [undefined, undefined]);
});

test('a replica that an operator has abandoned is not overwritten', async () => {
  const volume = new Volume({ ...behind, line: 2 });
  volume.follower.content[0] = 9;
  await volume.begin();
  assert.equal([volume.isInSync, volume.follower.content[0]], [false, 9]);
});

test('a takeover waits until the replica is on the disk', async () => {
  const { follower, clock } = new Volume();
  follower.hold('sync');
  const takeover = new Follower(follower, clock).takeOver({ term: 3, line: 1 });
  await settle();
  assert.is(await Promise.race([takeover, 'pending']), 'pending');
});

test('during a resync, the record and the disk show that the replica is incomplete', async () => {
  const volume = new Volume(behind);
  await volume.writer.regions.markDirty(0, 1);
  volume.writer.content[0] = 9;
  volume.writer.hold('read');

  await volume.begin();
  assert.equal([volume.record.behind.follower?.mixed, volume.follower.regions.state.partial], [true, true]);
});

test('a resync passes on the mark of a region that is equal', async () => {
  const volume = new Volume(behind);
  await volume.writer.regions.markDirty(0, 1);
  await volume.begin();
  assert.ok(volume.follower.regions.marks[0]);
});

const unprovable: Record<string, Partial<ReplicaState>> = {
  'no history': { history: undefined },
  'no baseline': { baseline: undefined },
  'another baseline': { baseline: 'other' },
};
for (const [what, state] of Object.entries(unprovable)) {
  test(`a replica with ${what} is compared in full, and keeps its side of a difference`, async () => {
    const volume = new Volume(behind, state);
    volume.writer.content[0] = 1;
    volume.follower.content[0] = 9;

    await volume.begin();
    assert.equal([volume.isInSync, volume.follower.content[0], volume.follower.kept[0]], [true, 1, 9]);
  });
}

test('a difference that cannot be kept is not overwritten', async () => {
  const volume = new Volume(behind, { baseline: undefined });
  volume.follower.content[0] = 9;
  volume.follower.fail('keep', 'ENOSPC');

  await volume.begin();
  assert.equal([volume.isInSync, volume.follower.content[0]], [false, 9]);
});

test('a replica gets its baseline only after the full resync is on its disk', async () => {
  const volume = new Volume(behind, { baseline: 'other' });
  const release = volume.follower.hold('sync');
  await volume.begin();
  assert.is(volume.follower.regions.state.baseline, undefined);

  release();
  await settle();
  assert.is(volume.follower.regions.state.baseline, 'first');
});

test('a writer of an earlier term is refused, also if it has waited for the disk, and does not disconnect the current one', async () => {
  const replica = new MemoryReplica();
  const follower = new Follower(replica, new ManualClock());
  const { state } = replica.regions;
  const greet = (term: number) => {
    const channel = connectTo(follower);
    const replies: unknown[] = [];
    channel.send({ type: 'hello', term, line: 1, mark: 5, size: replica.size, state, isBehind: false });
    const collect = async () => {
      for await (const reply of channel.received) replies.push(reply.type === 'failed' ? reply.code : reply.type);
    };
    void collect();
    return { channel, replies };
  };

  const resume = replica.hold('sync');
  const fenced = follower.end(0);
  const takenOver = follower.takeOver({ term: 2, line: 1 });
  const waiting = greet(1);
  await settle();
  resume();
  await Promise.all([fenced, takenOver, settle()]);

  const current = greet(3);
  await settle();
  const late = greet(1);
  await settle();
  current.channel.send({ type: 'flush', id: 1 });
  await settle();
  assert.equal([waiting.replies, late.replies, current.replies], [['ESTALE'], ['ESTALE'], ['welcome', 'done']]);
});

test.run();

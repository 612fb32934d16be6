/** A replica has one writer at a time, local or remote. */
import * as assert from 'uvu/assert';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { systemRandom } from '../../../../src/lib/random.ts';
import { changedReplicaRecord, initialReplicaRecord } from '../../../../src/machinery/volumes/replica-record.ts';
import { staleTerm } from '../../../../src/storage/replication/follower/follower.ts';
import { failure } from '../../../../src/storage/replication/follower/follower-session.ts';
import { MirroredVolume } from '../../../../src/storage/replication/process/mirrored-volume.ts';
import type { ServedFile } from '../../../../src/storage/replication/process/served-file.ts';
import type { FromReplica } from '../../../../src/storage/replication/protocol/messages.ts';
import { ResyncQueue } from '../../../../src/storage/replication/resync/resync-queue.ts';
import { ManualClock, settle } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { connectTo, MemoryReplica } from './memory-replica.ts';

const first = changedReplicaRecord(initialReplicaRecord('a', 2), { type: 'begin', node: 'a', at: new Date(0).toISOString() })!;
const recordOf = (term: number) => ({ ...first, term });

/** Each change of the record returns `latest`. */
function volumeOnA(latest = first) {
  const clock = new ManualClock();
  const replica = Object.assign(new MemoryReplica(), {
    facts: async () => ({ taken: 0, modifiedMs: 0 }),
    free: async () => 2 ** 40,
    isAtItsPath: async () => true,
    async close() {},
  });
  const mounts: ServedFile[] = [];
  const volume = new MirroredVolume({
    nodeName: 'a',
    file: 'pvc-1.raw',
    replica,
    keepFree: 0,
    mountPoint: {
      async mount(file) {
        mounts.push(file);
        return { users: 0, onIdle: undefined, async remove() {} };
      },
      async remove() {},
    },
    change: async () => latest,
    requestEndpoint: () => Promise.reject(new Error('there is no other node')),
    connect: () => Promise.reject(new Error('there is no other node')),
    hasQuorum: async () => true,
    onLease() {},
    resyncs: new ResyncQueue(clock),
    clock,
    bootClock: clock,
    random: systemRandom,
    logger: silentLogger,
  });

  /** Another node's writer connects, and writes `text`. The result collects the replies. */
  function writeFromB(term: number, text: string) {
    const channel = connectTo({ follow: (accepted) => volume.accept(accepted) });
    channel.send({ type: 'hello', term, line: 1, mark: 9, size: replica.size, state: replica.regions.state, isBehind: false });
    channel.send({ type: 'write', at: 0, data: Buffer.from(text) });

    const replies: FromReplica[] = [];
    void (async () => {
      for await (const reply of channel.received) replies.push(reply);
    })();
    return replies;
  }

  /** Ends term 2 while its write of `text` hangs in the disk. The result lets that write go on. */
  async function leaveHungWrite(text: string) {
    await volume.serve(recordOf(2));
    const release = replica.hold('write');
    const written = mounts[0]!.write(0, Buffer.from(text)).catch((error) => error.code);
    await settle();
    replica.before.write = async () => {};

    volume.fail();
    assert.is(await written, 'EIO');
    assert.is(await volume.rest(), true);
    return release;
  }

  return { clock, volume, replica, mounts, writeFromB, leaveHungWrite, content: () => replica.content.toString('latin1', 0, 3) };
}

test("a hung write of an unmounted volume does not overwrite the next writer's data", async () => {
  const { writeFromB, leaveHungWrite, content } = volumeOnA();
  const release = await leaveHungWrite('old');

  writeFromB(3, 'new');
  await settle();
  release();
  await settle();
  assert.is(content(), 'new');
});

test('the next writer hears that the disk hangs', async () => {
  const { clock, writeFromB, leaveHungWrite } = volumeOnA();
  await leaveHungWrite('old');

  const replies = writeFromB(3, 'new');
  await clock.advance(60_000);
  assert.equal(replies.at(-1), { type: 'here', isHung: true });
});

test("a hung write of an unmounted volume does not overwrite this node's next term", async () => {
  const { volume, mounts, leaveHungWrite, content } = volumeOnA();
  const release = await leaveHungWrite('old');

  const written = volume.serve(recordOf(3)).then(() => mounts[1]!.write(0, Buffer.from('new')));
  await settle();
  release();
  await written;
  await settle();
  assert.is(content(), 'new');
});

test('a writer that connects while a local term starts is admitted only after that term', async () => {
  const { volume, replica, writeFromB, content } = volumeOnA();
  const release = replica.hold('sync');
  const served = volume.serve(recordOf(2));
  await settle();

  const replies = writeFromB(3, 'new');
  await settle();
  release();
  await served;
  await settle();
  assert.is(volume.served?.isStopped, false);
  assert.equal([replies, content()], [[], '\0\0\0']);

  volume.follow({ ...recordOf(3), writer: 'b', step: first.step + 1 });
  writeFromB(3, 'new');
  await settle();
  assert.is(content(), 'new');
});

test('an earlier writer that connects while a local term starts learns that it is deposed', async () => {
  const { volume, replica, writeFromB } = volumeOnA();
  const release = replica.hold('sync');
  const served = volume.serve(recordOf(2));
  const replies = writeFromB(1, 'old');
  await settle();
  release();
  await served;
  await settle();
  assert.equal(replies, [failure(0, staleTerm)]);
});

test('a writer that closes while the cluster is restored makes way for the next one', async () => {
  const restored = changedReplicaRecord(first, { type: 'end', term: first.term, equal: false })!;
  const { clock, volume, writeFromB, content } = volumeOnA(restored);
  await volume.serve({ ...recordOf(2), step: 50, current: ['a', 'b'] });

  // The last mark waits for b, which cannot be reached.
  void volume.rest();
  await clock.advance(60_000);
  writeFromB(3, 'new');
  await settle();
  assert.is(content(), 'new');
});

test('a stopped writer does not resize the replica', async () => {
  const { volume, replica, mounts } = volumeOnA();
  await volume.serve(recordOf(2));
  let isResized = false;
  replica.resize = async () => {
    isResized = true;
  };

  volume.fail();
  assert.is(await mounts[0]!.resize(2 * replica.size).catch((error) => error.code), 'EIO');
  assert.is(isResized, false);
});

test.run();

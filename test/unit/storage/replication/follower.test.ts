/** Writes and flushes of a follower that finish out of order. */
import { PassThrough } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { Follower } from '../../../../src/storage/replication/follower/follower.ts';
import { checkpointOf } from '../../../../src/storage/replication/protocol/history.ts';
import type { FromReplica } from '../../../../src/storage/replication/protocol/messages.ts';
import { Regions } from '../../../../src/storage/replication/protocol/regions.ts';
import type { VolumeReplica } from '../../../../src/storage/replication/protocol/volume-replica.ts';
import { EventClock } from '../../../simulator/volumes/event-clock.ts';
import { test } from '../../../support/uvu.ts';

type Sync = PromiseWithResolvers<void>;

/** Sends the checkpoints 1 and 2, lets `finish` end their syncs, and returns the checkpoint that the replica has stored. */
async function storedCheckpoint(finish: (first: Sync, second: Sync) => void): Promise<number> {
  const syncs: [Sync, Sync] = [Promise.withResolvers(), Promise.withResolvers()];
  const waiting = [...syncs];
  const store = { writeState: async () => undefined, writeMarks: async () => undefined };
  const regions = new Regions(store, { term: 1, line: 1, common: 1 }, new Uint32Array());
  const replica = { size: 0, regions, sync: () => waiting.shift()!.promise } as VolumeReplica;

  const received = new PassThrough({ objectMode: true });
  received.write({ type: 'hello', term: 1, line: 1, mark: 1, size: 0, state: { ...regions.state, baseline: 'first' } });
  for (const checkpoint of [1, 2]) {
    const timelines = [{ id: 'a', term: 1, common: 1, checkpoint }];
    received.write({ type: 'flush', id: checkpoint, history: { timelines, atMs: 0 } });
  }
  received.end();

  const followed = new Follower(replica, new EventClock()).follow({
    received,
    send() {},
    close() {},
  });
  await setImmediate();
  assert.is(waiting.length, 0);
  finish(...syncs);
  await followed;
  return checkpointOf(regions.state.history);
}

test('a checkpoint that is repeated on a full disk does not set a replica back', async () => {
  const stored = await storedCheckpoint((first, second) => {
    second.resolve();
    first.resolve();
  });
  assert.is(stored, 2);
});

test('a replica whose disk has lost writes stores no later checkpoint', async () => {
  const stored = await storedCheckpoint((first, second) => {
    first.reject(new Error('the disk has lost writes'));
    second.resolve();
  });
  assert.is(stored, 0);
});

/** Sends writes of two bytes at these positions, and a flush. The caller finishes the writes that have reached the disk. */
async function writeAndFlush(positions: number[]): Promise<{ started: PromiseWithResolvers<void>[]; replies: string[] }> {
  const started: PromiseWithResolvers<void>[] = [];
  const write: VolumeReplica['write'] = () => {
    started.push(Promise.withResolvers());
    return started.at(-1)!.promise;
  };
  const store = { writeState: async () => undefined, writeMarks: async () => undefined };
  const regions = new Regions(store, { term: 1, line: 1, common: 1 }, new Uint32Array());
  const replica = { size: 0, regions, write, async sync() {} } as VolumeReplica;

  const received = new PassThrough({ objectMode: true });
  received.write({ type: 'hello', term: 1, line: 1, mark: 1, size: 0, state: { ...regions.state, baseline: 'first' } });
  for (const at of positions) received.write({ type: 'write', at, data: new Uint8Array(2) });
  received.end({ type: 'flush', id: 1 });

  const replies: string[] = [];
  const send = ({ type }: FromReplica) => replies.push(type);
  void new Follower(replica, new EventClock()).follow({ received, send, close() {} });
  await setImmediate();
  return { started, replies };
}

test('writes run together unless they overlap, and a flush waits for all of them', async () => {
  const { started, replies } = await writeAndFlush([0, 2, 3]);
  assert.is(started.length, 2);

  for (const write of started) write.resolve();
  await setImmediate();
  assert.equal([started.length, replies], [3, ['welcome']]);

  started[2]!.resolve();
  await setImmediate();
  assert.equal(replies, ['welcome', 'done']);
});

test('no flush is acknowledged after one of several writes has failed', async () => {
  const { started, replies } = await writeAndFlush([0, 2]);
  started[0]!.reject(new Error('the disk has failed'));
  started[1]!.resolve();
  await setImmediate();
  assert.equal(replies, ['welcome', 'failed']);
});

test('a follower whose disk hangs stops reading writes', async () => {
  const { started } = await writeAndFlush(Array.from({ length: 100 }, (_, index) => 2 * index));
  assert.is(started.length, 64);
});

test('a replica that an operator has chosen survives a handshake that waited for its disk', async () => {
  const sync: Sync = Promise.withResolvers();
  const store = { writeState: async () => undefined, writeMarks: async () => undefined };
  const regions = new Regions(store, { term: 1, line: 1, common: 5 }, new Uint32Array());
  const follower = new Follower({ size: 0, regions, sync: () => sync.promise } as VolumeReplica, new EventClock());

  // The first connection hangs in its flush, and the second one waits behind it.
  for (const id of [1, 2]) {
    const received = new PassThrough({ objectMode: true });
    received.write({ type: 'hello', term: 1, line: 1, mark: 5, size: 0, state: { ...regions.state, baseline: 'first' } });
    received.end({ type: 'flush', id });
    void follower.follow({ received, send() {}, close() {} });
    await setImmediate();
  }

  const takenOver = follower.takeOver({ term: 2, line: 2 });
  await setImmediate();
  sync.resolve();
  await takenOver;
  const { term, line, common } = regions.state;
  assert.equal({ term, line, common }, { term: 2, line: 2, common: 5 });
});

test('a writer of an earlier revision is refused, and changes nothing', async () => {
  const state = { term: 1, line: 1, common: 1 };
  const store = { writeState: async () => undefined, writeMarks: async () => undefined };
  const regions = new Regions(store, state, new Uint32Array());

  for (const theirs of [undefined, { ...state, term: 2 }]) {
    const received = new PassThrough({ objectMode: true });
    received.write({ type: 'hello', term: 2, line: 1, mark: 1, size: 0, state: theirs, isBehind: true });
    received.end({ type: 'flush', id: 1 });
    const replies: FromReplica[] = [];
    const send = (reply: FromReplica) => replies.push(reply);
    await new Follower({ size: 0, regions } as VolumeReplica, new EventClock()).follow({ received, send, close() {} });
    assert.equal([replies, regions.state], [[{ type: 'failed', id: 0, code: 'EPROTONOSUPPORT' }], state]);
  }
});

test.run();

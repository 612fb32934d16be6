import { deepStrictEqual } from 'node:assert';
import { Duplex } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { Packr } from 'msgpackr';
import * as assert from 'uvu/assert';
import { errorCode } from '../../../../src/lib/errors.ts';
import { randomBytes, seededRandom } from '../../../../src/lib/random.ts';
import { returnBuffer, takeBuffer } from '../../../../src/storage/replication/protocol/buffer-pool.ts';
import type { ToReplica } from '../../../../src/storage/replication/protocol/messages.ts';
import { packedChannel } from '../../../../src/storage/replication/protocol/packed-socket.ts';
import { EventClock } from '../../../simulator/volumes/event-clock.ts';
import { test } from '../../../support/uvu.ts';

/** It takes no byte, and never resets. */
const toVanishedPeer = () => new Duplex({ read() {}, write() {} });

/** The frames without the fixed layout of writes. */
const plain = {
  packr: new Packr({ useRecords: false, moreTypes: true }),
  frame(value: unknown) {
    const packed = plain.packr.pack(value);
    return Buffer.concat([new Uint8Array(Uint32Array.of(packed.length).buffer), packed]);
  },
  values(bytes: Buffer): ToReplica[] {
    const values = [];
    for (let at = 0; at < bytes.length; at += 4 + bytes.readUInt32LE(at))
      values.push(plain.packr.unpack(bytes.subarray(at + 4, at + 4 + bytes.readUInt32LE(at))));
    return values;
  },
};

/** It reads each chunk only when `take` completes its write, as a full socket does. */
function slowPeer() {
  const packets: Buffer[] = [];
  const waiting: (() => void)[] = [];
  const write = (chunk: Buffer, _: string, done: () => void) =>
    waiting.push(() => {
      packets.push(Buffer.from(chunk));
      done();
    });
  const take = () => waiting.shift()?.();
  const takeAll = () => {
    while (waiting.length > 0) take();
    return packets.map((packet) => plain.values(packet).map(({ type }) => type));
  };
  return { socket: new Duplex({ read() {}, write }), packets, take, takeAll };
}

const writeOf = (bytes: number): ToReplica => ({ type: 'write', at: 0, data: new Uint8Array(bytes) });

function randomMessages(seed: number): ToReplica[] {
  const random = seededRandom(seed);
  const lengths = [0, 1, 4_096, 4_096, 4_096, 70_000, 256 << 10, 500_000];
  return Array.from({ length: 40 }, (_, id): ToReplica => {
    if (random.int(4) === 0) return { type: 'flush', id };
    if (random.int(8) === 0) return { type: 'dirty', regions: new Uint32Array(random.int(9_000)).fill(id) };
    const data = Buffer.alloc(lengths[random.int(lengths.length)]!, randomBytes(random, 7));
    return { type: 'write', at: random.int(2 ** 30) * 512, data };
  });
}

test('small writes wait for their flush, and share its packet', () => {
  const { socket, takeAll } = slowPeer();
  const channel = packedChannel(socket, 1 << 20, new EventClock());
  channel.send(writeOf(4_096));
  channel.send(writeOf(4_096));
  assert.equal(takeAll(), []);

  channel.send({ type: 'flush', id: 1 });
  assert.equal(takeAll(), [['write', 'write', 'flush']]);

  channel.send(writeOf(4_096));
  channel.send({ type: 'dirty', regions: new Uint32Array(100_000) });
  assert.equal(takeAll().slice(1), [['write'], ['dirty']]);
});

test('without a flush, writes are sent when they are old or large', async () => {
  const { socket, takeAll } = slowPeer();
  const clock = new EventClock();
  const channel = packedChannel(socket, 1 << 20, clock);
  channel.send(writeOf(4_096));
  await clock.next();
  assert.is(takeAll().length, 1);

  channel.send(writeOf(128 << 10));
  assert.is(takeAll().length, 2);
});

test('plain msgpack reads what was sent, although buffers are reused while the socket is full', () => {
  for (let seed = 1; seed <= 10; seed++) {
    const random = seededRandom(seed);
    const { socket, packets, take, takeAll } = slowPeer();
    const channel = packedChannel(socket, 1 << 20, new EventClock());
    const messages = [...randomMessages(seed), { type: 'release' } as const];

    for (const message of messages) {
      const data = message.type === 'write' ? Buffer.from(message.data) : undefined;
      channel.send(data ? { ...message, data } : message);
      data?.fill(0);
      if (random.int(2) === 0) take();
      returnBuffer(takeBuffer(384 << 10).fill(0));
    }
    takeAll();
    deepStrictEqual(plain.values(Buffer.concat(packets)), messages);
  }
});

test('messages in either layout arrive whole, however they are split', async () => {
  for (let seed = 1; seed <= 10; seed++) {
    const random = seededRandom(seed);
    const sender = slowPeer();
    const sending = packedChannel(sender.socket, 1 << 20);
    const messages = randomMessages(seed);
    for (const message of messages) sending.send(message);
    sender.takeAll();

    const socket = toVanishedPeer();
    const { received } = packedChannel<never, ToReplica>(socket, 1 << 20);
    const bytes = Buffer.concat([...sender.packets, ...messages.map(plain.frame)]);
    for (let at = 0, length = 0; at < bytes.length; at += length) {
      length = 1 + random.int(random.int(3) === 0 ? 16_384 : 40);
      socket.push(bytes.subarray(at, at + length));
    }
    socket.push(null);

    let count = 0;
    for await (const message of received) {
      deepStrictEqual(message, messages[count++ % messages.length]);
      if (message.type === 'write') returnBuffer(message.data);
    }
    assert.is(count, 2 * messages.length);
  }
});

test('the socket is not read without bound while the receiver is busy', async () => {
  const socket = toVanishedPeer();
  packedChannel(socket, 1 << 20);
  const frame = plain.frame(writeOf(64 << 10));

  let frames = 0;
  for (await setImmediate(); frames < 100 && socket.push(frame); await setImmediate()) frames++;
  assert.ok(frames < 10, `${frames} frames`);
});

test('a frame that is too large ends the connection', async () => {
  const socket = toVanishedPeer();
  const next = packedChannel(socket, 1_000).received[Symbol.asyncIterator]().next();
  socket.push(plain.frame(writeOf(2_000)));
  assert.is(await next.catch(errorCode), 'CorruptState');
  assert.ok(socket.destroyed);
});

test('closing a channel to a vanished peer destroys the socket, however much is unsent', async () => {
  for (const bytes of [10, 1 << 20]) {
    const socket = toVanishedPeer();
    const clock = new EventClock();
    clock.setTimer(5_000, () => undefined);
    const channel = packedChannel(socket, 1 << 20, clock);

    channel.send(Buffer.alloc(bytes));
    channel.close();
    await clock.next();
    assert.ok(socket.destroyed, `${bytes} bytes`);
  }
});

test('a message that arrives slowly is reported before it is complete', async () => {
  const socket = toVanishedPeer();
  const channel = packedChannel(socket, 1 << 20);
  let parts = 0;
  channel.onPartial = () => parts++;
  void channel.received[Symbol.asyncIterator]().next();

  for (const part of [Buffer.of(100, 0, 0, 0), Buffer.alloc(10), Buffer.alloc(10)]) {
    socket.push(part);
    await setImmediate();
  }
  assert.is(parts, 3);
});

test.run();

/** Peers that cannot dial each other, because neither knows an address of the other. */
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { encodeFrame } from '../../../src/lib/streams/frames.ts';
import type { Transport } from '../../../src/transport/types.ts';
import { until } from '../../support/until.ts';
import { test } from '../../support/uvu.ts';
import { addressOf, connectedTo, errorCodeOf, lostConnection, never, startPeer } from './peers.ts';

async function withUnlinked(count: number, run: (peers: Transport[]) => Promise<void>): Promise<void> {
  const peers = await Promise.all(Array.from({ length: count }, () => startPeer()));
  try {
    await run(peers);
  } finally {
    await Promise.all(peers.map((peer) => peer.close()));
  }
}

const hidden = ({ id }: Transport) => ({ id, addresses: [] });

/** All are members of each other, and only the peers in `open` can be dialed. */
function behindNat(peers: Transport[], ...open: Transport[]): void {
  for (const peer of peers) peer.setMembers(peers.map((other) => (open.includes(other) ? addressOf(other) : hidden(other))));
}

const linked = (a: Transport, b: Transport) => Promise.all([connectedTo(a, [b.id]), connectedTo(b, [a.id])]);

const echo = (peer: Transport) => peer.handleStream('echo', (_from, stream) => stream.pipe(stream));

async function echoed(stream: Duplex, text: string): Promise<string> {
  stream.write(text);
  return String((await once(stream, 'data'))[0]);
}

test('frames, questions and streams pass a member that both reach, and prove their origin', async () => {
  await withUnlinked(3, async (peers) => {
    const [a, b, relay] = peers as [Transport, Transport, Transport];
    behindNat(peers, relay);
    await linked(a, b);
    assert.equal([a.relaysTo(b.id), b.relaysTo(a.id), a.relaysTo(relay.id)], [[relay.id], [relay.id], []]);

    const frame = new Promise((resolve) => b.onFrame('consensus', (from, bytes) => resolve([from, String(bytes)])));
    a.send(b.id, 'consensus', Buffer.from('vote'));
    assert.equal(await frame, [a.id, 'vote']);

    b.onRequest(async (from) => Buffer.from(from));
    const { from, response } = await a.request('/ip4/127.0.0.1/tcp/1', Buffer.from('?'), never, b.id);
    assert.equal([from, String(response)], [b.id, a.id]);

    echo(b);
    const sent = randomBytes(8 << 20);
    const stream = await a.openStream(b.id, 'echo', never);
    stream.end(sent);
    const hashOf = (bytes: Buffer) => createHash('sha256').update(bytes).digest('hex');
    assert.is(hashOf(await buffer(stream)), hashOf(sent));
  });
});

test('a link moves to a direct connection without going down; open streams finish, and gossip goes on', async () => {
  await withUnlinked(3, async (peers) => {
    const [a, b, relay] = peers as [Transport, Transport, Transport];
    let heard = '';
    a.subscribe('topic', () => false);
    b.subscribe('topic', (_from, data) => {
      heard = String(data);
      return false;
    });
    const gossiped = (text: string) =>
      until(() => {
        a.publish('topic', Buffer.from(text));
        return heard === text;
      });
    behindNat(peers, relay);
    await linked(a, b);
    await gossiped('relayed');
    echo(b);
    const stream = await a.openStream(b.id, 'echo', never);
    const changes: boolean[] = [];
    a.onConnection((peer, connected) => peer === b.id && changes.push(connected));
    const received = new Set<string>();
    b.onFrame('consensus', (_from, bytes) => received.add(String(bytes)));
    let sent = 0;

    behindNat(peers, relay, b);
    await until(() => {
      assert.ok(a.send(b.id, 'consensus', Buffer.from(String(sent++))));
      return a.relaysTo(b.id)?.length === 0 && b.relaysTo(a.id)?.length === 0;
    });
    await until(() => received.size === sent);
    assert.is(await echoed(stream, 'still open'), 'still open');

    const reset = once(stream, 'error');
    await relay.close();
    await reset;
    await gossiped('direct');
    assert.equal(changes, []);
  });
});

test('another member takes over from a relay that is lost', async () => {
  await withUnlinked(4, async (peers) => {
    const [a, b, ...relays] = peers as [Transport, Transport, Transport, Transport];
    behindNat(peers, ...relays);
    await linked(a, b);
    const used = relays.find(({ id }) => id === a.relaysTo(b.id)?.[0])!;
    const lost = lostConnection(a, b.id);
    await used.close();
    await lost;
    await linked(a, b);
    assert.equal(a.relaysTo(b.id), [relays.find((relay) => relay !== used)!.id]);
  });
});

test('a peer that has no link to the only relay goes through a neighbor that has one', async () => {
  await withUnlinked(4, async (peers) => {
    const [worker, voter, witness, far] = peers as [Transport, Transport, Transport, Transport];
    worker.setMembers([addressOf(voter), hidden(far)]);
    voter.setMembers([hidden(worker), addressOf(witness), hidden(far)]);
    witness.setMembers([hidden(voter), hidden(far)]);
    far.setMembers([hidden(worker), hidden(voter), addressOf(witness)]);
    await linked(worker, far);
    assert.equal(worker.relaysTo(far.id), [voter.id, witness.id]);
    assert.equal(far.relaysTo(worker.id), [witness.id, voter.id]);
    echo(far);
    assert.is(await echoed(await worker.openStream(far.id, 'echo', never), 'hello'), 'hello');
  });
});

test('guests meet through a member of both', async () => {
  await withUnlinked(3, async (peers) => {
    const [a, b, relay] = peers as [Transport, Transport, Transport];
    relay.setMembers([hidden(a), hidden(b)]);
    for (const guest of [a, b]) guest.setMembers([addressOf(relay)]);
    await Promise.all([linked(a, relay), linked(b, relay)]);
    a.introduce(hidden(b));
    b.handleStream('echo', (_from, stream) => stream.pipe(stream), { forGuests: true });
    assert.is.not(await errorCodeOf(a.openStream(b.id, 'echo', never)), 'resolved', 'b does not know a yet');
    b.introduce(hidden(a));
    assert.is(await echoed(await a.openStream(b.id, 'echo', never), 'hello'), 'hello');
  });
});

test('a peer relays only from and to its members, and a removal ends what it relays', async () => {
  await withUnlinked(4, async (peers) => {
    const [a, b, relay, guest] = peers as [Transport, Transport, Transport, Transport];
    behindNat([a, b, relay], relay);
    await linked(a, b);
    guest.introduce(addressOf(relay));
    relay.introduce(addressOf(guest));
    assert.is(await errorCodeOf(guest.openStream(relay.id, 'relay', never)), 'NotMember');

    for (const header of [JSON.stringify({ target: guest.id, furtherMax: 0 }), 'null', '{']) {
      const stream = await a.openStream(relay.id, 'relay', never);
      stream.write(encodeFrame(Buffer.from(header)));
      assert.is(await errorCodeOf(buffer(stream)), 'StreamReset', header);
    }

    const lost = lostConnection(b, a.id);
    relay.setMembers([hidden(b)]);
    await lost;
  });
});

test('a peer that cannot be dialed is asked over the connection that it opens, also by a peer that knows no members yet', async () => {
  const sockets: Socket[] = [];
  const silent = createServer((socket) => sockets.push(socket.on('error', () => undefined)));
  await once(silent.listen(0, '127.0.0.1'), 'listening');
  await withUnlinked(2, async (peers) => {
    const [starting, home] = peers as [Transport, Transport];
    home.onRequest(async () => Buffer.from('index 7'));
    const pending = starting.request(
      `/ip4/127.0.0.1/tcp/${(silent.address() as AddressInfo).port}`,
      Buffer.from('?'),
      never,
      home.id,
    );
    home.setMembers([addressOf(starting)]);
    const { from, response } = await pending;
    assert.equal([from, String(response)], [home.id, 'index 7']);
  }).finally(() => {
    for (const socket of sockets) socket.destroy();
    silent.close();
  });
});

test('a relay takes no more from a source than its target reads', async () => {
  await withUnlinked(3, async (peers) => {
    const [a, b, relay] = peers as [Transport, Transport, Transport];
    // The target's connection to the relay passes through here, and can be stalled.
    let fromRelay: Socket | undefined;
    const proxy = createServer((socket) => {
      fromRelay = connect(Number(relay.addresses()[0]!.split('/').at(-1)), '127.0.0.1');
      for (const one of [socket, fromRelay]) one.on('error', () => undefined).on('close', () => socket.destroy());
      fromRelay.on('data', (data) => socket.write(data));
      socket.pipe(fromRelay);
    });
    await once(proxy.listen(0, '127.0.0.1'), 'listening');
    try {
      relay.setMembers([hidden(a), hidden(b)]);
      a.setMembers([addressOf(relay)]);
      b.setMembers([{ id: relay.id, addresses: [`/ip4/127.0.0.1/tcp/${(proxy.address() as AddressInfo).port}`] }]);
      await Promise.all([linked(a, relay), linked(b, relay)]);
      const opened = new Promise((resolve) => b.handleStream('relayed', (_from, stream) => resolve(stream.resume())));
      const stream = await a.openStream(relay.id, 'relay', never);
      stream.write(encodeFrame(Buffer.from(JSON.stringify({ target: b.id, furtherMax: 0 }))));
      await Promise.all([opened, once(stream, 'data')]);
      fromRelay?.pause();
      let takenMiB = 0;
      const write = (error?: Error | null) => error || (++takenMiB < 64 && stream.write(Buffer.alloc(1 << 20), write));
      stream.write(Buffer.alloc(1 << 20), write);
      // The relay finds the stalled target silent, and resets the stream.
      await once(stream, 'error');
      assert.ok(takenMiB <= 8, `${takenMiB} MiB`);
    } finally {
      fromRelay?.destroy();
      proxy.close();
    }
  });
});

test.run();

/** Limits on what non-members and members may request of a peer. */
import { yamux } from '@chainsafe/libp2p-yamux';
import type { Connection } from '@libp2p/interface';
import { tcp } from '@libp2p/tcp';
import { tls } from '@libp2p/tls';
import { multiaddr } from '@multiformats/multiaddr';
import { createLibp2p } from 'libp2p';
import * as assert from 'uvu/assert';
import { encodeFrame } from '../../../src/lib/streams/frames.ts';
import { Connections } from '../../../src/transport/connections.ts';
import { toDuplex } from '../../../src/transport/duplex.ts';
import { readFrame } from '../../../src/transport/duplex-frame.ts';
import { requestBytesMax, requestProtocol } from '../../../src/transport/requests.ts';
import { test } from '../../support/uvu.ts';
import { errorCodeOf, never, withPeers } from './peers.ts';

/** A stub with what connection tracking needs; `aborted` shows whether it was closed. */
function connectionOf(peer: string) {
  const connection = {
    remotePeer: { toString: () => peer },
    remoteAddr: { toString: () => '/ip4/10.0.0.9/tcp/1' },
    direction: 'inbound',
    status: 'open',
    streams: [] as Connection['streams'],
    abort() {
      connection.status = 'aborted';
    },
  };
  return connection as typeof connection & Connection;
}

test('64 non-members are admitted, members always, and a silent non-member is disconnected', () => {
  let nowMs = 0;
  const connections = new Connections({
    id: 'a',
    isMember: (peer) => peer === 'b',
    isGuest: (peer) => peer === 'guest',
    nowMs: () => nowMs,
    onOpen: () => undefined,
    isLinkDirect: () => false,
  });
  const nonMembers = Array.from({ length: 64 }, (_, n) => connectionOf(`stranger-${n}`));
  for (const nonMember of nonMembers) {
    assert.ok(connections.admits('another'));
    connections.opened(nonMember);
  }
  assert.equal(
    ['another', 'b', 'guest'].map((peer) => connections.admits(peer)),
    [false, true, true],
  );
  const guest = connectionOf('guest');
  connections.opened(guest);

  const [asking, responded, idle] = [nonMembers[0]!, nonMembers[1]!, nonMembers[2]!];
  connections.requestStarted(asking);
  connections.requestStarted(responded);
  nowMs = 10_000;
  connections.requestEnded(responded);
  nowMs = 15_000;
  connections.tick();
  assert.is(idle.status, 'open');
  nowMs = 15_001;
  connections.tick();
  assert.equal([asking.status, responded.status, idle.status], ['open', 'open', 'aborted']);
  for (const nonMember of nonMembers) if (nonMember.status !== 'open') connections.closed(nonMember);
  assert.ok(connections.admits('another'));

  // A guest may take longer, as between two layers of an image.
  guest.streams.push({} as Connection['streams'][number]);
  nowMs = 100_000;
  connections.tick();
  guest.streams.pop();
  nowMs = 160_000;
  connections.tick();
  assert.is(guest.status, 'open');
  nowMs = 160_001;
  connections.tick();
  assert.is(guest.status, 'aborted');
});

test('sixteen requests are served at a time, and the next one is rejected at once', async () => {
  await withPeers(2, async ([a, b]) => {
    const held = Promise.withResolvers<void>();
    const full = Promise.withResolvers<void>();
    let begun = 0;
    a!.onRequest(async () => {
      if (++begun === 16) full.resolve();
      await held.promise;
      return Buffer.from('yes');
    });
    const request = () => errorCodeOf(b!.requestFromMember(a!.id, Buffer.from('?'), never));
    const first = Array.from({ length: 16 }, request);
    await full.promise;
    assert.is(await request(), 'RequestFailed');
    held.resolve();
    assert.equal(new Set(await Promise.all(first)), new Set(['resolved']));
    assert.is(await request(), 'resolved');
  });
});

test('a question of more than 64 KiB is not taken in, though the asker sends it', async () => {
  await withPeers(1, async ([peer]) => {
    const lengths: number[] = [];
    peer!.onRequest(async (_from, request) => {
      lengths.push(request.length);
      return Buffer.from('yes');
    });
    // A client without the limit that our own callers keep.
    const nonMember = await createLibp2p({ transports: [tcp()], connectionEncrypters: [tls()], streamMuxers: [yamux()] });
    const send = async (length: number) => {
      const connection = await nonMember.dial(multiaddr(peer!.addresses()[0]!));
      const duplex = toDuplex(await connection.newStream(requestProtocol));
      duplex.on('error', () => undefined);
      duplex.write(encodeFrame(Buffer.alloc(length)));
      return await errorCodeOf(readFrame(duplex, requestBytesMax, never));
    };
    try {
      assert.is(await send(requestBytesMax), 'resolved');
      assert.is(await send(requestBytesMax + 1), 'StreamReset');
      assert.equal(lengths, [requestBytesMax]);
    } finally {
      await nonMember.stop();
    }
  });
});

test.run();

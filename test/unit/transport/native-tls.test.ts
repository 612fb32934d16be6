/** Our TLS and libp2p's must interoperate, and ours must never mistake one peer for another. */
import { X509Certificate } from 'node:crypto';
import { yamux } from '@chainsafe/libp2p-yamux';
import { identify } from '@libp2p/identify';
import { tcp } from '@libp2p/tcp';
import { tls } from '@libp2p/tls';
import { verifyPeerCertificate } from '@libp2p/tls/utils';
import { multiaddr } from '@multiformats/multiaddr';
import { createLibp2p } from 'libp2p';
import * as assert from 'uvu/assert';
import { identityCertificate } from '../../../src/transport/certificate.ts';
import { generateIdentity, readIdentity } from '../../../src/transport/identity.ts';
import { test } from '../../support/uvu.ts';
import { errorCodeOf, never, roundTrip, startPeer, withPeers } from './peers.ts';

test("libp2p's own implementation reaches a peer of ours, is reached by it, and each learns who the other is", async () => {
  await withPeers(1, async ([peer]) => {
    const other = await createLibp2p({
      addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
      transports: [tcp()],
      connectionEncrypters: [tls()],
      streamMuxers: [yamux()],
      services: { identify: identify() },
    });
    try {
      const connection = await other.dial(multiaddr(peer!.addresses()[0]!));
      assert.is(connection.remotePeer.toString(), peer!.id);
      assert.is(connection.multiplexer, '/yamux/1.0.0');
      connection.abort(new Error('the other way now'));
      const inbound = new Promise<string>((resolve) => {
        other.addEventListener('connection:open', ({ detail }) => {
          if (detail.direction === 'inbound') resolve(detail.remotePeer.toString());
        });
      });
      const address = other.getMultiaddrs()[0]!.toString();
      assert.match(await errorCodeOf(peer!.request(address, Buffer.from('?'), never)), 'could not negotiate /kontiki/ask/1');
      assert.is(await inbound, peer!.id);
    } finally {
      await other.stop();
    }
  });
});

test('a node proves its identity regardless of the clocks', async () => {
  const { id, key } = readIdentity((await generateIdentity()).privateKey);
  const { cert } = await identityCertificate(key);
  const present = Date.now;
  try {
    for (const year of [1980, 2020, 2100]) {
      Date.now = () => Date.UTC(year, 0);
      assert.is((await verifyPeerCertificate(new X509Certificate(cert).raw)).toString(), id);
    }
  } finally {
    Date.now = present;
  }
});

test('a peer is not taken for a member whose address it has', async () => {
  await withPeers(1, async ([peer]) => {
    const [impostor, member] = [await startPeer(), await generateIdentity()];
    try {
      peer!.setMembers([{ id: member.id, addresses: impostor.addresses() }]);
      // Each request is a round trip; meanwhile the link keeps dialing the address.
      impostor.onRequest(async () => Buffer.alloc(0));
      for (let requests = 0; requests < 8; requests++) await roundTrip(peer!, impostor);
      assert.is(peer!.connected().includes(member.id), false);
      assert.is(peer!.send(member.id, 'consensus', Buffer.from('secret')), false);
    } finally {
      await impostor.close();
    }
  });
});

test('what one callback sends on several streams arrives together, so that the other side wakes up once', async () => {
  await withPeers(2, async ([a, b]) => {
    const seen: string[] = [];
    const all = new Promise<void>((resolve) => {
      b!.onFrame('consensus', () => {
        seen.push('consensus');
        queueMicrotask(() => seen.push('the end of the callback'));
      });
      b!.onFrame('gossip', () => {
        seen.push('gossip');
        setImmediate(resolve);
      });
    });
    a!.send(b!.id, 'consensus', Buffer.from('one'));
    a!.send(b!.id, 'gossip', Buffer.from('two'));
    await all;
    assert.equal(seen, ['consensus', 'gossip', 'the end of the callback']);
  });
});

test.run();

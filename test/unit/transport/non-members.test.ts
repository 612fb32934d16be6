import * as assert from 'uvu/assert';
import type { Transport } from '../../../src/transport/types.ts';
import { test } from '../../support/uvu.ts';
import { addressOf, connectedTo, errorCodeOf, introduce, never, roundTrip, startPeer, withPeers } from './peers.ts';

async function withNonMember(run: (peers: Transport[], nonMember: Transport) => Promise<void>): Promise<void> {
  const nonMember = await startPeer();
  try {
    await withPeers(2, (peers) => run(peers, nonMember));
  } finally {
    await nonMember.close();
  }
}

test('a non-member may send requests, and is answered by a peer that it knows only by address', async () => {
  await withNonMember(async ([a], nonMember) => {
    a!.onRequest(async (from, request) => Buffer.from(`${from} said ${Buffer.from(request)}`));
    const { from, response } = await nonMember.request(a!.addresses()[0]!, Buffer.from('let me in'), never);
    assert.is(from, a!.id);
    assert.is(Buffer.from(response).toString(), `${nonMember.id} said let me in`);
  });
});

test('a question that cannot be answered is an error for the one who asks', async () => {
  await withNonMember(async ([a], nonMember) => {
    const address = a!.addresses()[0]!;
    assert.is(await errorCodeOf(nonMember.request(address, Buffer.from('?'), never)), 'RequestFailed', 'nobody answers there');
    a!.onRequest(async () => {
      throw new Error('no idea');
    });
    assert.is(await errorCodeOf(nonMember.request(address, Buffer.from('?'), never)), 'RequestFailed');
    assert.is(await errorCodeOf(nonMember.request(address, Buffer.alloc(70_000), never)), 'RequestFailed', 'too long');
    assert.is(
      await errorCodeOf(nonMember.request('/ip4/127.0.0.1/tcp/1', Buffer.from('?'), never)),
      'RequestFailed',
      'nobody there',
    );
  });
});

test('a question ends with its signal', async () => {
  await withNonMember(async ([a], nonMember) => {
    const abort = new AbortController();
    a!.onRequest(() => {
      abort.abort(new Error('changed my mind'));
      return new Promise(() => {});
    });
    assert.is(await errorCodeOf(nonMember.request(a!.addresses()[0]!, Buffer.from('?'), abort.signal)), 'Error: changed my mind');
  });
});

test('a non-member gets no frames, streams or gossip, although it believes it is a member', async () => {
  await withNonMember(async ([a, b], nonMember) => {
    const received: string[] = [];
    a!.onFrame('consensus', (from) => received.push(from));
    a!.handleStream('secrets', (from) => received.push(from));
    a!.subscribe('news', (from) => received.push(from) > 0);
    nonMember.subscribe('news', (_from, data) => received.push(`the stranger heard ${Buffer.from(data)}`) > 0);
    const requested: string[] = [];
    a!.onRequest(async (from) => {
      requested.push(from);
      return new Uint8Array();
    });
    nonMember.setMembers([addressOf(a!)]);
    // Each answered request is a round trip on its own connection; meanwhile the link dials and is refused.
    for (let i = 0; i < 30; i++) {
      await roundTrip(nonMember, a!);
      assert.is(nonMember.send(a!.id, 'consensus', Buffer.from('vote for me')), false);
      const code = await errorCodeOf(nonMember.openStream(a!.id, 'secrets', never));
      assert.is.not(code, 'resolved');
      nonMember.publish('news', Buffer.from('lies'));
      a!.publish('news', Buffer.from('the truth'));
    }
    assert.equal(nonMember.connected(), []);
    assert.equal(received, []);
    assert.ok(requested.length > 0);
    assert.equal(a!.connected(), [b!.id]);
  });
});

test('one that asked and was made a member joins the others', async () => {
  await withNonMember(async ([a, b], nonMember) => {
    a!.onRequest(async () => {
      introduce([a!, b!]);
      for (const peer of [a!, b!]) peer.setMembers([a!, b!, nonMember].map(addressOf));
      return Buffer.from(JSON.stringify([a!, b!].map(addressOf)));
    });
    const { response } = await nonMember.request(a!.addresses()[0]!, Buffer.from('let me in'), never);
    nonMember.setMembers(JSON.parse(Buffer.from(response).toString()));
    await Promise.all([
      connectedTo(nonMember, [a!.id, b!.id]),
      connectedTo(a!, [b!.id, nonMember.id]),
      connectedTo(b!, [a!.id, nonMember.id]),
    ]);
  });
});

test('one that joins before the others know of it gets in as soon as they do', async () => {
  await withNonMember(async ([a, b], nonMember) => {
    nonMember.setMembers([addressOf(a!), addressOf(b!)]);
    a!.onRequest(async () => new Uint8Array());
    for (let i = 0; i < 5; i++) await roundTrip(nonMember, a!);
    assert.equal(nonMember.connected(), []);
    for (const peer of [a!, b!]) peer.setMembers([a!, b!, nonMember].map(addressOf));
    await Promise.all([
      connectedTo(nonMember, [a!.id, b!.id]),
      connectedTo(a!, [b!.id, nonMember.id]),
      connectedTo(b!, [a!.id, nonMember.id]),
    ]);
  });
});

test.run();

/** Peers without a link that a third peer has introduced to each other. */
import { text } from 'node:stream/consumers';
import { setImmediate as turn } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { Guests, guestMs } from '../../../src/transport/guests.ts';
import type { Transport } from '../../../src/transport/types.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';
import { addressOf, errorCodeOf, never, startPeer } from './peers.ts';

/** The first offers a service to guests, and one to members only. */
async function withTwo(
  run: (host: Transport, guest: Transport, received: string[]) => Promise<void>,
  clock?: ManualClock,
): Promise<void> {
  const [host, guest] = await Promise.all([startPeer(undefined, undefined, clock), startPeer()]);
  const received: string[] = [];
  const respond = (from: string, stream: NodeJS.WritableStream) => {
    received.push(from);
    stream.end('an image');
  };
  host.handleStream('images', respond, { forGuests: true });
  host.handleStream('secrets', respond);
  try {
    await run(host, guest, received);
  } finally {
    await Promise.all([host.close(), guest.close()]);
  }
}

const asks = async (requester: Transport, requested: Transport, service = 'images') => {
  const stream = await requester.openStream(requested.id, service, never);
  stream.end();
  return text(stream);
};

test('who was introduced uses what is open to guests, and nothing else', async () => {
  await withTwo(async (host, guest, received) => {
    assert.is(await errorCodeOf(asks(guest, host)), 'NotConnected', 'nobody has introduced them');
    host.introduce(addressOf(guest));
    guest.introduce(addressOf(host));
    assert.equal(await Promise.all([asks(guest, host), asks(guest, host), asks(guest, host)]), Array(3).fill('an image'));
    assert.equal(received, Array(3).fill(guest.id));
    assert.equal([guest.connectedGuests(), host.connectedGuests()], [[host.id], [guest.id]]);
    assert.is(await errorCodeOf(asks(guest, host, 'secrets')), 'NotMember');
    assert.equal([received.length, host.connected(), guest.connected()], [3, [], []]);
  });
});

test('who cannot reach the other one uses the connection that this one has made', async () => {
  await withTwo(async (host, guest) => {
    host.introduce(addressOf(guest));
    guest.introduce({ id: host.id, addresses: ['/ip4/127.0.0.1/tcp/1'] });
    assert.is.not(await errorCodeOf(asks(guest, host)), 'resolved');
    host.callGuest(guest.id);
    while (guest.connectedGuests().length === 0) await turn();
    assert.is(await asks(guest, host), 'an image');
  });
});

test('an introduction that the other side does not know opens nothing, and is forgotten', async () => {
  await withTwo(async (host, guest, received) => {
    guest.introduce(addressOf(host));
    assert.is(await errorCodeOf(asks(guest, host)), 'NotMember');
    assert.not(guest.isGuest(host.id));
    host.introduce(addressOf(guest));
    guest.introduce(addressOf(host));
    assert.is(await asks(guest, host), 'an image', 'over a new connection');
    assert.is(received.length, 1);
  });
});

test('who is no longer a guest loses what is open, too', async () => {
  await withTwo(async (host, guest) => {
    host.handleStream('images', () => undefined, { forGuests: true });
    host.introduce(addressOf(guest));
    guest.introduce(addressOf(host));
    const stream = await guest.openStream(host.id, 'images', never);
    const cut = new Promise((resolve) => stream.once('close', resolve));
    host.dismiss(guest.id);
    await cut;
    // At first the connection may still seem open.
    for (let code = ''; code !== 'NotMember'; code = await errorCodeOf(asks(guest, host))) {
      assert.is.not(code, 'resolved');
      await turn();
    }
  });
});

test('an idle connection is closed', async () => {
  const clock = new ManualClock();
  const use = async (host: Transport, guest: Transport) => {
    host.introduce(addressOf(guest));
    guest.introduce(addressOf(host));
    assert.is(await asks(guest, host), 'an image');
    assert.is(guest.connectedGuests().length, 1);
    while (guest.connectedGuests().length > 0) await clock.advance(1_000);
    assert.ok(clock.monotonicMs() > 60_000);
  };
  await withTwo(use, clock);
});

test('an introduction ends after a while, and the earliest ends when there are too many', () => {
  let nowMs = 0;
  const guests = new Guests({ nowMs: () => nowMs, dial: () => Promise.reject(new Error('nobody is there')) });
  guests.add({ id: 'first', addresses: [] });
  nowMs = guestMs - 1;
  assert.ok(guests.has('first'));
  for (let number = 0; number < 300; number++) guests.add({ id: `later-${number}`, addresses: [] });
  assert.equal([guests.has('first'), guests.has('later-0'), guests.has('later-299')], [false, false, true]);
  nowMs += guestMs;
  assert.not(guests.has('later-299'));
});

test.run();

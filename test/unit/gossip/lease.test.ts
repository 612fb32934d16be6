import * as assert from 'uvu/assert';
import { FencingLease, fencedAfterMs, leaseMs } from '../../../src/gossip/lease.ts';
import { abortable } from '../../../src/lib/async/deferred.ts';
import { RepeatingTask } from '../../../src/lib/async/repeating-task.ts';
import { alignedClock } from '../../../src/lib/time/aligned-clock.ts';
import { type Clock, includingSuspend } from '../../../src/lib/time/clock.ts';
import { ManualClock, settle } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';

/** Peers a (the leader) and b, with a test-controlled network and quorum. One clock: the leases only measure durations. */
function pair() {
  const clock = new ManualClock();
  const world = {
    term: 5,
    leader: 'a',
    quorum: true,
    network: true,
    dead: false,
    confirming: [] as (() => void)[],
    slow: false,
    isKnown: true,
    getsResponses: false,
    /** When voters last heard from the leader of an earlier term. */
    formerLeaderAtMs: {} as Record<string, number>,
  };
  const fencingLeases: Record<string, FencingLease> = {};
  const sleep = { ms: 0 };
  const leaseClock: Clock = { ...includingSuspend(clock), monotonicMs: () => clock.monotonicMs() + sleep.ms };
  const make = (id: string) =>
    new FencingLease({
      id,
      consensus: {
        status: () => ({
          role: world.leader === id ? 'leader' : 'follower',
          term: world.term,
          leader: world.isKnown ? world.leader : undefined,
          membership: { voters: ['a', 'b', 'c'], votersOutgoing: [], learners: [] },
        }),
        async confirmLeadership(signal) {
          if (world.slow) await abortable(new Promise<void>((resolve) => world.confirming.push(resolve)), signal);
          if (!world.quorum) throw new Error('no quorum');
        },
      },
      send: (to, frame) => {
        if (world.network) fencingLeases[to]?.receive(id, frame);
        return world.network;
      },
      isDead: (peer) => peer === 'b' && world.dead,
      heartbeatMs: () => 500,
      getsResponses: () => world.getsResponses,
      formerLeaderAtMs: (peer, term) => (term === world.term ? world.formerLeaderAtMs[peer] : undefined),
      clock,
      leaseClock,
      onError: (error) => {
        throw error;
      },
    });
  const [a, b] = [make('a'), make('b')];
  Object.assign(fencingLeases, { a, b });
  a.start();
  b.start();
  const beat = () => {
    for (const fencingLease of [a, b]) fencingLease.withHeartbeat();
    clock.setTimer(500, beat);
  };
  clock.setTimer(500, beat);
  return { clock, sleep, world, a, b, end: () => Promise.all([a.stop(), b.stop()]) };
}

test('leader and follower hold a lease while the quorum confirms', async () => {
  const { clock, a, b, end } = pair();
  await clock.advance(30_000);
  for (const fencingLease of [a, b]) assert.ok(fencingLease.remainingMs() > leaseMs - 600);
  await end();
});

test('on the clock of a daemon, each heartbeat takes one request along and none goes alone', async () => {
  for (const [heartbeatMs, isAlone] of [
    [500, false],
    [1_000, false],
    [1_000, true],
  ] as const) {
    const exact = new ManualClock();
    const clock = alignedClock(exact, 250);
    const counts = { requests: 0, heartbeats: 0 };
    const fencingLease = new FencingLease({
      id: 'b',
      consensus: { status: () => ({ role: 'follower', term: 1, leader: 'a' }), confirmLeadership: async () => undefined },
      send: () => ++counts.requests > 0,
      ...{ isDead: () => false, isAlone: () => isAlone, heartbeatMs: () => heartbeatMs },
      ...{ clock, onError: assert.unreachable as never },
    });
    const run = () => {
      counts.heartbeats++;
      fencingLease.withHeartbeat();
    };
    const heartbeats = new RepeatingTask({
      health: undefined,
      clock,
      intervalMs: heartbeatMs,
      run,
      onError: assert.unreachable as never,
    });
    for (const task of [heartbeats, fencingLease]) task.start();
    await exact.advance(20_100);
    assert.is(counts.requests, counts.heartbeats, `every ${heartbeatMs} ms`);
    await Promise.all([heartbeats.stop(), fencingLease.stop()]);
  }
});

test('a confirmation is given up when no answer comes, and leaves no timer behind when one comes', async () => {
  const { clock, world, a, b, end } = pair();
  await clock.advance(1_000);
  world.slow = true;
  await clock.advance(leaseMs);
  for (const fencingLease of [a, b]) assert.is(fencingLease.remainingMs(), 0);
  world.slow = false;
  await clock.advance(2_000);
  for (const fencingLease of [a, b]) assert.ok(fencingLease.remainingMs() > 0);
  assert.is(clock.timers, 3, 'the next questions of both, and the next heartbeat');
  await end();
});

test('peers whose heartbeats are answered share a round, and get their grants with the answer', async () => {
  const { clock, world, a, b, end } = pair();
  await clock.advance(400);
  world.getsResponses = true;
  await clock.advance(200);
  const respond = async () => {
    await a.grantGathered();
    a.withHeartbeat('b');
  };
  const heldMs = b.remainingMs();
  await a.grantGathered();
  assert.is(b.remainingMs(), heldMs, 'granted, but not yet told');
  await respond();
  assert.is(b.remainingMs(), leaseMs - 100, 'counted from the request, which came with the last heartbeat');
  await clock.advance(1_000);
  world.quorum = false;
  await respond();
  assert.is(b.remainingMs(), leaseMs - 1_100);
  assert.is(a.fencedAtMs('b'), 500 + fencedAfterMs);
  await end();
});

test('an answered peer whose request is late waits for the shared round, unless it was unreachable', async () => {
  for (const [awayMs, isAlone] of [
    [1_500, false],
    [3_000, true],
  ] as const) {
    const { clock, world, b, end } = pair();
    await clock.advance(1_100);
    Object.assign(world, { getsResponses: true, network: false });
    await clock.advance(awayMs);
    world.network = true;
    await clock.advance(400);
    assert.is(b.remainingMs() === leaseMs, isAlone, `${awayMs} ms`);
    await end();
  }
});

test('a suspended node has no lease when it wakes, until it is granted again', async () => {
  const { clock, sleep, b, end } = pair();
  await clock.advance(1_000);
  sleep.ms += 60_000;
  assert.is(b.remainingMs(), 0);
  await clock.advance(1_000);
  assert.ok(b.remainingMs() > 0);
  await end();
});

test('a leader without a quorum loses its own lease and grants none', async () => {
  const { clock, world, a, b, end } = pair();
  await clock.advance(1_000);
  world.quorum = false;
  await clock.advance(leaseMs);
  for (const fencingLease of [a, b]) assert.is(fencingLease.remainingMs(), 0);
  await end();
});

test('a partitioned follower loses its lease in time', async () => {
  const { clock, world, a, b, end } = pair();
  await clock.advance(1_000);
  world.network = false;
  await clock.advance(leaseMs);
  assert.is(b.remainingMs(), 0);
  assert.ok(a.remainingMs() > 0);
  await end();
});

test('a node that the leader declares dead gets no more leases, though it reaches the leader: it is fenced in time', async () => {
  const { clock, world, a, b, end } = pair();
  await clock.advance(10_000);
  world.dead = true;
  const fencedMs = a.fencedAtMs('b')!;
  assert.is(fencedMs, 10_000 + fencedAfterMs, 'counted from the last request that was granted');
  await clock.advance(3_000);
  assert.is(a.fencedAtMs('b'), fencedMs);
  assert.ok(b.remainingMs() > 0);
  await clock.advance(fencedMs - clock.monotonicMs());
  assert.is(b.remainingMs(), 0);
  assert.is(b.fencedAtMs('a'), undefined, 'a peer that does not lead knows nothing');
  await end();
});

test('fencing counts from the coming of a request, like the lease, however long the quorum takes to confirm', async () => {
  const { clock, world, a, b, end } = pair();
  await clock.advance(10_400);
  world.slow = true;
  await clock.advance(500);
  for (const confirm of world.confirming.splice(0)) confirm();
  await settle();
  Object.assign(world, { network: false, dead: true });
  assert.is(a.fencedAtMs('b'), 10_500 + fencedAfterMs);
  assert.is(b.remainingMs(), leaseMs - 400);
  world.slow = false;
  await end();
});

test('a node that is unreachable for three seconds, and found again within two more, keeps its lease', async () => {
  const { clock, world, b, end } = pair();
  // Partitioned just before it would have renewed.
  await clock.advance(10_499);
  world.network = false;
  await clock.advance(5_000);
  assert.ok(b.remainingMs() > 0);
  await end();
});

test('a grant without a duration, as a leader of 1.3.0 sends it, lasts 3.8 s', async () => {
  const { clock, b, end } = pair();
  const receive = b.receive.bind(b);
  b.receive = (from, frame) => receive(from, frame.subarray(0, 5));
  await clock.advance(10_000);
  assert.is(b.remainingMs(), 3_800);
  await end();
});

test('a returning node is granted what it requested while it was dead, counted from then', async () => {
  const { clock, world, a, b, end } = pair();
  await clock.advance(10_000);
  world.dead = true;
  await clock.advance(leaseMs - 100);
  assert.ok(b.remainingMs() < 300);
  world.dead = false;
  a.revived('b');
  await settle();
  assert.ok(b.remainingMs() > leaseMs - 600);
  assert.ok(b.remainingMs() < leaseMs);
  await end();
});

test('after an outage the last leader is asked, and answers as soon as it can send', async () => {
  const { clock, world, a, b, end } = pair();
  await clock.advance(10_000);
  Object.assign(world, { isKnown: false, dead: true });
  await clock.advance(leaseMs - 100);
  assert.ok(b.remainingMs() <= 100);
  // The node's heartbeats arrive again before the leader has a link to it.
  Object.assign(world, { dead: false, network: false });
  a.revived('b');
  await settle();
  assert.ok(b.remainingMs() <= 100);
  world.network = true;
  a.revived('b');
  await settle();
  assert.ok(b.remainingMs() > leaseMs - 600);
  await end();
});

test('a node that returns to a busy leader gets what the last round still allows, and the rest when the next one has ended', async () => {
  const { clock, world, b, end } = pair();
  await clock.advance(10_000);
  world.network = false;
  await clock.advance(3_400);
  Object.assign(world, { network: true, slow: true });
  const { length } = world.confirming;
  b.requestNow('a');
  await settle();
  assert.is(b.remainingMs(), leaseMs - 400, 'as if it had asked when that round began');
  assert.ok(world.confirming.length > length);
  for (const confirm of world.confirming.splice(0)) confirm();
  await settle();
  assert.is(b.remainingMs(), leaseMs);
  world.slow = false;
  await end();
});

test('a leader grants nothing based on a round of an earlier term', async () => {
  const { clock, world, b, end } = pair();
  await clock.advance(10_000);
  world.network = false;
  await clock.advance(leaseMs);
  Object.assign(world, { network: true, slow: true, term: 7 });
  b.requestNow('a');
  await settle();
  assert.is(b.remainingMs(), 0);
  world.slow = false;
  for (const confirm of world.confirming.splice(0)) confirm();
  await end();
});

test('a formerly partitioned leader asks each voter that it reconnects to, while little is left of its lease', async () => {
  const { clock, world, a, b, end } = pair();
  await clock.advance(10_000);
  assert.not.ok(a.mayNeed('b', true), 'it leads');
  Object.assign(world, { network: false, quorum: false });
  await clock.advance(leaseMs - 500);
  // The other node has been elected meanwhile, which this one does not know.
  Object.assign(world, { network: true, quorum: true, leader: 'b', term: 6, isKnown: false });
  assert.not.ok(a.mayNeed('w', false), 'a worker never leads');
  assert.ok(a.mayNeed('b', true));
  a.requestNow('b');
  await settle();
  assert.is(a.remainingMs(), leaseMs);
  assert.ok(b.ledSinceMs() !== undefined);
  await end();
});

test('a new leader counts from its election: it does not know what its predecessor has granted', async () => {
  const { clock, world, a, end } = pair();
  await clock.advance(10_000);
  Object.assign(world, { term: 6, dead: true });
  a.ledSinceMs();
  await clock.advance(500);
  assert.is(a.fencedAtMs('b'), 10_000 + fencedAfterMs);
  await end();
});

test('a new leader counts from when a majority last heard its predecessor, as soon as they have reported that', async () => {
  const { clock, world, a, end } = pair();
  await clock.advance(10_000);
  Object.assign(world, { term: 6, dead: true });
  a.ledSinceMs();
  await clock.advance(500);
  world.formerLeaderAtMs = { a: 9_400 };
  assert.is(a.fencedAtMs('b'), 10_000 + fencedAfterMs, 'the others may have heard it since');
  world.formerLeaderAtMs = { a: 9_400, c: 9_550 };
  assert.is(a.fencedAtMs('b'), 9_550 + fencedAfterMs);
  world.formerLeaderAtMs = { a: 9_400, c: 10_400 };
  assert.is(a.fencedAtMs('b'), 9_550 + fencedAfterMs, 'c has started anew, and no longer knows');
  await end();
});

test('a new leader is asked at once, since little may be left of the lease', async () => {
  const { clock, world, a, end } = pair();
  await clock.advance(10_400);
  Object.assign(world, { term: 6, leader: 'b' });
  a.leaderChanged();
  await settle();
  assert.is(a.remainingMs(), leaseMs);
  await end();
});

test('a confirmation that spans a change of term grants nothing', async () => {
  const { clock, world, b, end } = pair();
  world.slow = true;
  await clock.advance(leaseMs);
  world.term = 6;
  for (const confirm of world.confirming.splice(0)) confirm();
  await settle();
  assert.is(b.remainingMs(), 0);
  world.slow = false;
  for (const confirm of world.confirming.splice(0)) confirm();
  await end();
});

test('the lease counts from the asking, and an unknown grant or strange frame counts for nothing', async () => {
  const { clock, world, b, end } = pair();
  world.network = false;
  await clock.advance(leaseMs + 500);
  b.receive('a', Uint8Array.of(2, 0, 0, 3, 231));
  b.receive('a', Uint8Array.of(2, 0));
  b.receive('a', Uint8Array.of(9, 0, 0, 0, 1));
  assert.is(b.remainingMs(), 0);
  // The response to the first request, which was sent at the very start.
  b.receive('a', Uint8Array.of(2, 0, 0, 0, 1));
  assert.is(b.remainingMs(), 0);
  b.receive('c', Uint8Array.of(2, 0, 0, 0, 2));
  assert.is(b.remainingMs(), 0, 'only the leader that was asked may grant');
  await end();
});

test('only the peer that was asked can grant a lease', async () => {
  const { clock, b, end } = pair();
  const receive = b.receive.bind(b);
  b.receive = (_from, frame) => receive('c', frame);
  await clock.advance(2 * leaseMs);
  assert.is(b.remainingMs(), 0);
  await end();
});

test('a node that is declared dead during the quorum round gets no grant from it', async () => {
  const { clock, world, b, end } = pair();
  await clock.advance(1_000);
  world.slow = true;
  await clock.advance(600);
  const remainingMs = b.remainingMs();

  world.dead = true;
  for (const confirm of world.confirming) confirm();
  await settle();
  assert.is(b.remainingMs(), remainingMs);
  await end();
});

test.run();

/** What a peer does about nodes that gossip declares dead. */

import { unpack } from 'msgpackr';
import * as assert from 'uvu/assert';
import { GossipLoop } from '../../../src/gossip/gossip-loop.ts';
import { decodeHeartbeat, encodeHeartbeat, type Heartbeat } from '../../../src/gossip/index.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import type { PeerThreadOptions } from '../../../src/peer/peer-protocol.ts';
import type { GossipHandler, Transport } from '../../../src/transport/types.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';
import { heartbeat } from './cluster.ts';

/** A loop whose links report these peers as connected, and that receives no heartbeats. */
function loop(connected: string[], more: Partial<PeerThreadOptions> = {}, agentReady: boolean[] = []) {
  const clock = new ManualClock();
  const again: string[] = [];
  const greetings: Uint8Array[] = [];
  const fences = new Map<string, number>();
  const fenced: { nodeName: string; atMs: number }[] = [];
  const reports: { atMs: number; dead: number }[] = [];
  let hear: GossipHandler = () => false;
  const transport = {
    addresses: () => [],
    publish: (_topic: string, data: Uint8Array) => agentReady.push(decodeHeartbeat(data).agentReady),
    allowLongSilence: () => undefined,
    sendToAll: (_purpose: string, frame: Uint8Array) => agentReady.push(decodeHeartbeat(frame.subarray(1)).agentReady),
    subscribe: (_topic: string, handler: GossipHandler) => {
      hear = handler;
    },
    connected: () => connected,
    connections: () => new Map(connected.map((peer) => [peer, `/ip4/10.0.0.${peer.charCodeAt(0)}/tcp/7420`])),
    relaysTo: (peer: string) => (connected.includes(peer) ? [] : undefined),
    reconnect: (peer: string) => again.push(peer),
    send: (_to: string, _purpose: string, frame: Uint8Array) => greetings.push(frame) > 0,
  } as unknown as Transport;
  const gossip = new GossipLoop({
    options: { id: 'a', nodeName: 'one', incarnation: 1, agentSocket: '/nowhere', ...more } as never,
    transport,
    clock,
    logger: silentLogger,
    own: () => ({ stateHashes: [], leaseMs: 0, syncMs: 0, diskLow: false, quorum: undefined }),
    fencedAtMs: (peer) => fences.get(peer),
    counts: async () => new Map(),
    onStateJudged: () => undefined,
    onHealth: (views) => {
      reports.push({ atMs: clock.monotonicMs(), dead: views.filter(({ verdict }) => verdict === 'dead').length });
      for (const view of views) if (view.fenced) fenced.push({ nodeName: view.nodeName, atMs: clock.monotonicMs() });
    },
    onRevived: () => undefined,
    onAddresses: () => undefined,
    callAgent: async () => undefined,
    holdsLog: () => true,
  });
  gossip.setMembers(['a', 'b', 'c'].map((id) => ({ id, addresses: [], nodeName: id })));
  gossip.start();
  const pass = (ms: number) => clock.advance(ms);
  const heard = (peer: string, sequence: number, change: Partial<Heartbeat>) =>
    hear(peer, encodeHeartbeat(heartbeat(peer, sequence, change)), 'b');
  return { clock, gossip, again, pass, heard, greetings, fences, fenced, reports };
}

test('a node that gossip declares dead despite a live link is reconnected now and then', async () => {
  const { gossip, again, pass } = loop(['b']);
  for (let polls = 0; !gossip.isDead('b') && polls < 200; polls++) await pass(250);
  assert.ok(gossip.isDead('b'));
  await pass(4_500);
  assert.equal(again, [], 'it may hang, and its link about to end');
  await pass(1_000);
  assert.equal(again, ['b']);
  await pass(4_000);
  assert.equal(again, ['b'], 'the new connection gets its time');
  await pass(1_500);
  assert.equal(again, ['b', 'b']);
  await gossip.stop();
});

test('a peer reaches all when it has links to all nodes but dead ones', async () => {
  const connected = ['b'];
  const { gossip, pass } = loop(connected);
  assert.not.ok(gossip.reachesAll());
  connected.push('c');
  assert.ok(gossip.reachesAll());
  assert.not.ok(gossip.reachesAll('b'), 'it has not said so');
  connected.length = 0;
  for (let polls = 0; !(gossip.isDead('b') && gossip.isDead('c')) && polls < 200; polls++) await pass(250);
  assert.ok(gossip.reachesAll());
  await gossip.stop();
});

test('a live node without a link to this one is about to lose its lease, unless it has just stopped or started', async () => {
  const connected = ['b', 'c'];
  const { gossip, heard, pass } = loop(connected);
  heard('c', 1, { leaseMs: 1_500 });
  assert.not.ok(gossip.endsLease(), 'there is a link');
  connected.pop();
  assert.not.ok(gossip.endsLease(), 'it has just come, and its link may follow');
  await pass(500);
  assert.ok(gossip.endsLease());
  heard('c', 2, { leaseMs: 3_400 });
  assert.not.ok(gossip.endsLease(), 'it may have ended');
  heard('c', 3, { leaseMs: 0 });
  assert.not.ok(gossip.endsLease(), 'there is nothing to save');
  await gossip.stop();
});

test('a forwarded heartbeat of an unknown worker is neither judged nor listed in own heartbeats', async () => {
  const { gossip, pass, heard, greetings } = loop(['b', 'c']);
  assert.not(heard('z', 1, {}));
  await pass(30_000);
  gossip.greet('b');
  const { heardMs } = decodeHeartbeat(greetings.at(-1)!.subarray(1));
  assert.equal([gossip.isDead('z'), Object.keys(heardMs)], [false, []]);
  await gossip.stop();
});

test('a node that greets over its new link is alive, before gossip has reached it', async () => {
  const { gossip, pass } = loop(['b']);
  for (let polls = 0; !gossip.isDead('b') && polls < 200; polls++) await pass(250);
  await pass(250);
  const other = loop([], { id: 'b', nodeName: 'two' });
  await other.pass(500);
  other.gossip.greet('a');
  gossip.receive('c', other.greetings[0]!);
  assert.ok(gossip.isDead('b'), 'nobody greets for another one');
  gossip.receive('b', other.greetings[0]!);
  assert.not.ok(gossip.isDead('b'));
  await Promise.all([gossip.stop(), other.gossip.stop()]);
});

test('a witness that is too old counts as dead until it shows a later release', async () => {
  const { gossip, heard, pass, again } = loop(['b']);
  for (let sequence = 1; sequence < 60; sequence++) {
    heard('b', sequence, { version: '1.2.0' });
    await pass(500);
  }
  assert.equal([gossip.isTooOld('b'), gossip.isDead('b'), again], [true, true, []]);

  heard('b', 1, { version: '1.3.0', incarnation: 2 });
  assert.equal([gossip.isTooOld('b'), gossip.isDead('b')], [false, false]);
  await gossip.stop();
});

test('heartbeats have the fields that 1.3.0 needs', async () => {
  const { gossip, greetings } = loop(['b']);
  gossip.greet('b');
  const { fencedAfterMs, overLinks } = unpack(greetings[0]!.subarray(2));
  assert.equal([fencedAfterMs, overLinks], [6_000, true]);
  await gossip.stop();
});

test('the fencing of a dead node is reported at once, not with the next heartbeat', async () => {
  const { clock, gossip, pass, fences, fenced } = loop([]);
  for (let polls = 0; !(gossip.isDead('b') && gossip.isDead('c')) && polls < 200; polls++) await pass(250);
  const nowMs = clock.monotonicMs();
  fences.set('b', nowMs + 1_110).set('c', nowMs + 1_180.5);
  await pass(1_109);
  assert.equal(fenced, []);
  await pass(100);
  const late = ['b', 'c'].map((nodeName) => fenced.find((each) => each.nodeName === nodeName)!.atMs - nowMs);
  assert.ok(late[0]! <= 1_112 && late[1]! <= 1_183, late.join());
  await gossip.stop();
  assert.is(clock.timers, 0);
});

test('a voter’s report on earlier leaders counts in its own term, from when it was received', async () => {
  const { clock, gossip, heard, pass } = loop(['b']);
  heard('b', 1, { quorum: { votes: true, term: 5, logged: 0, formerLeaderMs: 300 } });
  const atMs = clock.monotonicMs() - 300;
  await pass(100);
  assert.is(gossip.formerLeaderAtMs('b', 5), atMs);
  assert.is(gossip.formerLeaderAtMs('b', 6), undefined, 'it may still hear the leader of term 5');
  await gossip.stop();
});

test('a returning node is left alone until its heartbeats could have arrived, however long it was unreachable', async () => {
  const connected: string[] = [];
  const { gossip, again, pass } = loop(connected);
  for (let polls = 0; !gossip.isDead('b') && polls < 200; polls++) await pass(250);
  await pass(10_000);
  for (const _attempt of [1, 2, 3]) {
    connected.push('b');
    await pass(4_000);
    connected.pop();
    await pass(250);
  }
  assert.equal(again, []);
  await gossip.stop();
});

test('one that lives in gossip, and one without a link, is left alone', async () => {
  const { gossip, again, pass } = loop([]);
  for (let polls = 0; !gossip.isDead('c') && polls < 200; polls++) await pass(250);
  assert.ok(gossip.isDead('c'));
  await pass(10_000);
  assert.equal(again, []);
  await gossip.stop();
});

test('a thousand nodes that return one by one are reported a few times a second, and the first at once', async () => {
  const { gossip, pass, heard, reports } = loop([]);
  const workers = Array.from({ length: 1_000 }, (_, number) => `worker-${number}`);
  const members = workers.map((id) => ({ id, addresses: [], nodeName: id, log: 'none' as const }));
  gossip.setMembers([{ id: 'a', addresses: [], nodeName: 'a' }, ...members]);
  for (let polls = 0; !gossip.isDead('worker-0') && polls < 200; polls++) await pass(250);
  await pass(1_000);
  reports.length = 0;
  for (const [number, worker] of workers.slice(0, 40).entries()) {
    heard(worker, 1, {});
    await pass(50);
    if (number === 0) assert.is(reports.at(-1)?.dead, 999);
  }
  assert.ok(reports.length <= 8, `${reports.length} reports in two seconds`);
  await pass(500);
  assert.is(reports.at(-1)?.dead, 960);
  await gossip.stop();
});

test('a thousand nodes that are fenced one by one are reported a few times a second', async () => {
  const { gossip, pass, fences, fenced, reports } = loop([]);
  const ids = Array.from({ length: 1_000 }, (_, number) => `w${number}`);
  gossip.setMembers([{ id: 'a', addresses: [], nodeName: 'a' }, ...ids.map((id) => ({ id, addresses: [], nodeName: id }))]);
  for (const [number, id] of ids.entries()) fences.set(id, 20_000 + number * 2);
  await pass(20_000);
  reports.length = 0;
  await pass(2_600);
  assert.ok(reports.length <= 12, `${reports.length} reports`);
  assert.is(new Set(fenced.map(({ nodeName }) => nodeName)).size, ids.length);
  await gossip.stop();
});

test.run();

/** How heartbeats are routed. */

import * as assert from 'uvu/assert';
import { HeartbeatRouter } from '../../../src/gossip/heartbeat-router.ts';
import type { Heartbeat } from '../../../src/gossip/index.ts';
import type { Member } from '../../../src/peer/peer-protocol.ts';
import type { GossipHandler } from '../../../src/transport/types.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';
import { heartbeat } from './cluster.ts';

test('heartbeats go over links, unless a living member has none', () => {
  const connected = ['b'];
  const dead = new Set<string>();
  const last = new Map<string, Heartbeat>();
  const sent: string[] = [];
  const received: string[] = [];
  const router = new HeartbeatRouter({
    self: 'a',
    transport: {
      connected: () => connected,
      send: (to, _purpose, frame) => sent.push(`${to} ${frame.length}`) > 0,
      sendToAll: (_purpose, frame) => {
        router.receive('a', frame);
      },
      publish: () => void sent.push('gossipsub'),
      subscribe: () => undefined,
      allowLongSilence: () => undefined,
    },
    clock: new ManualClock(),
    last: (peer) => last.get(peer),
    isDead: (peer) => dead.has(peer),
    onHeartbeat: (from, content, by) => received.push(`${from} ${content.join()} ${by}`) > 0,
  });
  router.setMembers(['a', 'b', 'c'].map((id) => ({ id, addresses: [], nodeName: id })));
  const beat = () => router.send(() => Uint8Array.of(7, 8));

  beat();
  assert.equal(sent.splice(0), ['gossipsub'], 'c lives, and has no link');
  dead.add('c');
  beat();
  assert.equal(sent, []);
  assert.equal(received.splice(0), ['a 7,8 a']);
  connected.push('c');
  beat();
  assert.is(received.length, 1);
  router.receive('b', Uint8Array.of(1, 7, 8));
  assert.is(received.length, 1, 'that was no heartbeat');
  router.sendTo('b', Uint8Array.of(7, 8));
  assert.equal(sent, ['b 3']);
});

test('in a large cluster workers are answered by members that hold the log, and speak half as often above 50 members', async () => {
  const clock = new ManualClock();
  const workers = Array.from({ length: 50 }, (_, number) => `w${number}`);
  const members: Member[] = [...['a', 'b'].map((id) => ({ id })), ...workers.map((id) => ({ id, log: 'none' as const }))].map(
    (member) => ({ ...member, addresses: [], nodeName: member.id }),
  );
  const last = new Map<string, Heartbeat>();
  let sent: string[] = [];
  let byGossipsub: GossipHandler = () => false;
  let timeout: (peer: string) => boolean = () => false;
  const routerOf = (self: string) => {
    const router = new HeartbeatRouter({
      self,
      transport: {
        connected: () => members.map(({ id }) => id),
        send: (to, _purpose, frame) => sent.push(`${to}: ${frame[1]}`) > 0,
        sendToAll: () => void sent.push('all'),
        publish: () => void sent.push('gossipsub'),
        subscribe: (_topic, handler) => {
          byGossipsub = handler;
        },
        allowLongSilence: (allowsLongSilence) => {
          timeout = allowsLongSilence;
        },
      },
      clock,
      last: (peer) => last.get(peer),
      isDead: () => false,
      onHeartbeat: () => false,
      onResponse: (to) => void sent.push(`with it to ${to}`),
    });
    router.setMembers(members);
    return router;
  };
  const holder = routerOf('a');
  const beat = () =>
    holder.send(({ answeredEveryMs, stateHashes }) => Uint8Array.of(answeredEveryMs && stateHashes?.length === 0 ? 2 : 1));
  beat();
  assert.equal(sent, ['b: 1'], 'workers that have not spoken yet get nothing');
  sent = [];
  holder.receive('w3', Uint8Array.of(5, 0));
  holder.receive('w3', Uint8Array.of(5, 0));
  holder.receive('b', Uint8Array.of(5, 0));
  await clock.advance(100);
  assert.equal(sent, ['with it to w3', 'w3: 2']);
  holder.start();
  sent = [];
  byGossipsub('w5', Uint8Array.of(0), 'b');
  await clock.advance(100);
  assert.equal(sent, ['with it to w5', 'w5: 2'], 'one that lacks a link to another node');
  assert.equal([holder.everyMs(), holder.intervalOf('b'), holder.intervalOf('w3')], [500, 500, 1_000]);

  const worker = routerOf('w3');
  assert.is(worker.everyMs(), 500, 'nobody has said that it answers');
  last.set('a', heartbeat('a', 1, { answeredEveryMs: 1_000 }));
  assert.is(worker.everyMs(), 500, 'b does not answer');
  last.set('b', heartbeat('b', 2, { answeredEveryMs: 1_000 }));
  assert.equal([worker.everyMs(), worker.intervalOf('a')], [1_000, 1_000]);
  assert.equal(['w3', 'b'].map(timeout), [true, false], 'a worker that is late keeps its connection');
  worker.start();
  assert.equal(['a', 'w4'].map(timeout), [true, false], 'and so does a busy leader');
  worker.stop();
  holder.stop();
});

test.run();

/** Around the membership reconciler: refreshing and removing records, tokens, learned addresses, and how a node detects its removal. */

import * as assert from 'uvu/assert';
import { listTokens, revokeToken, TokenCleaner } from '../../../../src/cluster/membership/join/tokens.ts';
import { MembershipTask, recordedMembers } from '../../../../src/cluster/membership/leader.ts';
import { RemovalWatch } from '../../../../src/cluster/membership/leave/removal-watch.ts';
import { announceRestart } from '../../../../src/cluster/membership/planned-restart.ts';
import { createLogger } from '../../../../src/lib/logging/logger.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import type { NodeHealth } from '../../../../src/machinery/nodes/node-health.ts';
import { LearnedAddresses } from '../../../../src/peer/learned-addresses.ts';
import type { PeerThread } from '../../../../src/peer/peer-thread-handle.ts';
import { encodeRecord, memberKey, nodeNameKey, type TokenRecord, tokenKey } from '../../../../src/records/cluster-records.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { storeOfOne } from '../state/single-node-store.ts';

const hour = 3_600_000;
const logger = createLogger('test', 'error');

test('learned addresses come before recorded ones, and only while their peer is a member', () => {
  const learned = new LearnedAddresses();
  const members = [
    { id: 'b', nodeName: 'two', addresses: ['/ip4/10.0.0.2/tcp/7420'] },
    { id: 'c', nodeName: 'three', addresses: ['/ip4/10.0.0.3/tcp/7420'] },
  ];
  assert.is(learned.learn('b', ['/ip4/10.1.0.2/tcp/7420']), true);
  assert.is(learned.learn('b', ['/ip4/10.1.0.2/tcp/7420']), false, 'no news');
  assert.is(learned.learn('c', ['nonsense', '/ip4/10.0.0.3/tcp/7420/p2p/x']), false, 'nothing that can be dialed');
  assert.equal(
    learned.merge(members).map((member) => member.addresses),
    [['/ip4/10.1.0.2/tcp/7420', '/ip4/10.0.0.2/tcp/7420'], ['/ip4/10.0.0.3/tcp/7420']],
  );
  learned.hint('/ip4/10.1.0.9/tcp/7420');
  assert.equal(
    learned.merge(members).map((member) => member.addresses[0]),
    ['/ip4/10.1.0.2/tcp/7420', '/ip4/10.1.0.9/tcp/7420'],
    'a hint is for those that have not said themselves where they are',
  );
  learned.merge([]);
  assert.equal(learned.merge(members)[0]?.addresses, ['/ip4/10.1.0.9/tcp/7420', '/ip4/10.0.0.2/tcp/7420']);
});

test('tokens are listed, revoked, and cleaned up well after they have expired', async () => {
  const { store, put } = await storeOfOne();
  const now = 10 * hour;
  const expiries = { fresh: now + 1, late: now - 1, old: now - hour - 1 };
  for (const [id, expiresMs] of Object.entries(expiries)) {
    await put(tokenKey(id), encodeRecord({ id, secretHash: 'ab', expiresMs, ttlMs: expiresMs }));
  }
  assert.equal(
    listTokens(store, now).map(({ id, expired }) => [id, expired]),
    [
      ['fresh', false],
      ['late', true],
      ['old', true],
    ],
  );
  for (let n = 0; n < 130; n++)
    await put(tokenKey(`t${n}`), encodeRecord({ id: `t${n}`, secretHash: 'ab', expiresMs: 0, ttlMs: 0 }));
  const early = (id: string, startMs: number): TokenRecord => ({ id, secretHash: 'ab', expiresMs: startMs + hour, ttlMs: hour });
  await put(tokenKey('early'), encodeRecord(early('early', now + hour / 2)));
  await put(tokenKey('absurd'), encodeRecord(early('absurd', now + 9 * hour)));
  const ofWrongClock = listTokens(store, now).filter(({ id }) => ['early', 'absurd'].includes(id));
  assert.ok(ofWrongClock.every(({ expired }) => expired));
  const clock = new ManualClock(now);
  const cleaner = new TokenCleaner(store, clock);
  const cleaned = () => cleaner.deleteExpired(new AbortController().signal);
  assert.is(await cleaned(), 0, 'the clock may be wrong');
  await clock.advance(hour);
  assert.equal([await cleaned(), await cleaned(), await cleaned()], [128, 5, 0]);
  await revokeToken(store, 'fresh');
  assert.equal(
    listTokens(store, now).map(({ id }) => id),
    ['early'],
  );
  await revokeToken(store, 'fresh').then(
    () => assert.unreachable(),
    (error: Error) => assert.match(error.message, /join token fresh not found; see: kontiki token list/),
  );
});

test("a node's time as dead counts from the first verdict that the leader saw, and ends with the verdict", async () => {
  const { store, put } = await storeOfOne();
  const member = { addresses: [], apiAddress: '', apiPort: 1 };
  await put(memberKey('b'), encodeRecord({ ...member, id: 'b', nodeName: 'two', wanted: 'voter' }));
  await put(memberKey('c'), encodeRecord({ ...member, id: 'c', nodeName: 'three' }));
  let verdict: 'alive' | 'dead' = 'dead';
  const health: NodeHealth = {
    get: (nodeName) => (nodeName === 'two' ? { nodeName, verdict, agentReady: true, lastHeartbeatMs: 0 } : undefined),
    list: () => [],
    onChange: () => () => undefined,
  };
  const since = new Map<string, number>();
  const at = (nowMs: number) => recordedMembers(store, health, since, nowMs).get('b');
  assert.equal(at(1_000), { wanted: 'voter', deadForMs: 0, log: 'held' });
  assert.equal(at(5_000), { wanted: 'voter', deadForMs: 4_000, log: 'held' });
  verdict = 'alive';
  assert.equal(at(6_000), { wanted: 'voter', deadForMs: undefined, log: 'held' });
  verdict = 'dead';
  assert.equal(at(7_000), { wanted: 'voter', deadForMs: 0, log: 'held' });
  assert.equal(recordedMembers(store, health, since, 1).get('c'), { wanted: 'auto', deadForMs: undefined, log: 'held' });
});

/** A watch of 'd' whose members b and c give these answers; undefined for no response. */
function watched(responses: Record<string, { from?: string; member: unknown } | undefined>) {
  const removedBy: string[] = [];
  let refused = true;
  let requests = 0;
  const watch = new RemovalWatch({
    clock: systemClock,
    logger,
    refusers: async () => (refused ? Object.keys(responses).map((id) => ({ id, nodeName: `node-${id}`, addresses: [id] })) : []),
    sendRequest: async (address) => {
      requests++;
      const response = responses[address];
      if (!response) throw new Error('nobody there');
      const bytes = Buffer.from(JSON.stringify({ type: 'standing', member: response.member }));
      return { from: response.from ?? address, response: bytes };
    },
    onRemoved: (by) => removedBy.push(by),
  });
  return {
    removedBy,
    asked: () => requests,
    setRefused: (value: boolean) => {
      refused = value;
    },
    rounds: async (count: number) => {
      for (let round = 0; round < count; round++) await watch.round();
    },
  };
}

test('a rejected node queries the members, and believes one that reports its removal, once', async () => {
  const watch = watched({ b: undefined, c: { member: false } });
  await watch.rounds(4);
  assert.equal(watch.removedBy, ['node-c']);
});

test('it queries no member while it is not rejected, nor right at the start', async () => {
  const watch = watched({ b: { member: false } });
  watch.setRefused(false);
  await watch.rounds(3);
  watch.setRefused(true);
  await watch.rounds(1);
  assert.is(watch.asked(), 0);
});

test('only the answer of the member itself counts, and only a clear one', async () => {
  for (const response of [{ from: 'stranger', member: false }, { member: true }, { member: undefined }, undefined]) {
    const watch = watched({ b: response });
    await watch.rounds(3);
    assert.equal(watch.removedBy, []);
    assert.is(watch.asked(), 2);
  }
});

test('nothing is kept of a removed node', async () => {
  const { store, put } = await storeOfOne();
  const record = { id: 'b', nodeName: 'two', addresses: [], apiAddress: '10.0.0.2', apiPort: 6443, wanted: 'gone' as const };
  await put(memberKey('b'), encodeRecord(record));
  await put(nodeNameKey('two'), Buffer.from('"b"'));
  await announceRestart(store, { nodeName: 'two', incarnation: 1 }, systemClock, new AbortController().signal);
  const membership = { voters: ['a'], votersOutgoing: [], learners: [] };
  const status = { id: 'a', role: 'leader', term: 1, leader: 'a', lastIndex: 1, membership, progress: {} };
  const clock = new ManualClock();
  const task = new MembershipTask({
    peer: { changes: 0, call: async () => status } as unknown as PeerThread,
    nodeHealth: { get: () => undefined } as unknown as NodeHealth,
    ...{ store, clock, logger },
  });
  task.start();
  await clock.until(() => store.list('/kontiki/').records.length === 0, 'all records of it are deleted');
  await task.stop();
});

test.run();

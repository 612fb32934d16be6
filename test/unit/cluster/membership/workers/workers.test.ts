/** Worker nodes: whom they query, what they receive, and what their record holds. */

import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { tmpdir } from 'node:os';
import { type Duplex, PassThrough, Readable } from 'node:stream';
import * as assert from 'uvu/assert';
import { linuxGitops } from '../../../../../src/cluster/gitops/linux/index.ts';
import { controlPlaneSize } from '../../../../../src/cluster/membership/control-plane-size.ts';
import { initialLogRole } from '../../../../../src/cluster/membership/join/join-service.ts';
import { DemotionWatch } from '../../../../../src/cluster/membership/leave/demotion-watch.ts';
import type { MemberResponder } from '../../../../../src/cluster/membership/member-requests.ts';
import { clusterRoutes } from '../../../../../src/cluster/membership/workers/cluster-routes.ts';
import { memberFeed } from '../../../../../src/cluster/membership/workers/feed.ts';
import { KnownMembers } from '../../../../../src/cluster/membership/workers/known-members.ts';
import type { ConsensusStatus } from '../../../../../src/consensus/types.ts';
import { workerRoutes } from '../../../../../src/daemon/control/worker-calls.ts';
import type { ObservedVoter } from '../../../../../src/gossip/types.ts';
import { linuxHost } from '../../../../../src/host/linux/index.ts';
import { silentLogger } from '../../../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../../../src/lib/random.ts';
import { duplexOf } from '../../../../../src/lib/streams/duplex-of.ts';
import { decodeJson } from '../../../../../src/lib/text/bytes.ts';
import { systemClock } from '../../../../../src/lib/time/clock.ts';
import { endpointSlices } from '../../../../../src/machinery/resources/resources.ts';
import { chooseVoter, VoterRelay } from '../../../../../src/peer/voter-relay.ts';
import {
  encodeRecord,
  type LogRole,
  type MemberRecord,
  memberKey,
  type Wanted,
} from '../../../../../src/records/cluster-records.ts';
import { meshMax } from '../../../../../src/records/links.ts';
import { putOwnFacts, setLogRole } from '../../../../../src/records/member-record.ts';
import type { MemberUpdate } from '../../../../../src/rpc/messages/membership.ts';
import { calls } from '../../../../../src/rpc/table.ts';
import { ManualClock } from '../../../../support/manual-clock.ts';
import { test } from '../../../../support/uvu.ts';
import { testRegistry } from '../../../api/widgets.ts';
import { storeOfOne } from '../../state/single-node-store.ts';

const noSettings = { held: [], loadBalancer: { addresses: [] } } as unknown as MemberUpdate['settings'];

const random = seededRandom(1);
const observed = (peer: string, more: Partial<ObservedVoter> = {}): ObservedVoter => ({
  peer,
  verdict: 'alive',
  leaseMs: 3_000,
  ...more,
});

test('a worker accepts every command that a control-plane node accepts', () => {
  const known = workerRoutes({} as never);
  const names = Object.keys(calls).filter((name) => !/ \/(cluster|past|upgrade\/file)/.test(name));
  assert.equal(
    names.filter((name) => !(name in known)),
    [],
  );
});

test('a worker reports its status while the nodes that it queries fail one after another', async () => {
  const pending: { path: string; reject: (error: Error) => void }[] = [];
  const unhandled: unknown[] = [];
  const note = (error: unknown) => unhandled.push(error);
  process.on('unhandledRejection', note);
  const routes = workerRoutes({
    config: { nodeName: 'w', api: { port: 6443 }, manifestsPath: '/nonexistent' },
    relay: { call: (path: string) => new Promise((_, reject) => pending.push({ path, reject })) },
    peer: { call: async () => ({ by: undefined, term: 1, leader: undefined }) },
    host: linuxHost(),
    gitops: linuxGitops(linuxHost().clock),
    quorum: { check: async () => undefined },
    agent: {},
    parts: () => [],
    members: () => [],
    settings: () => undefined,
  } as never);
  const response = routes['GET /status']!(undefined as never, new AbortController().signal);
  while (pending.length < 3) await new Promise((resolve) => setImmediate(resolve));
  for (const { reject } of pending.toReversed()) {
    reject(new Error('socket hang up'));
    await new Promise((resolve) => setImmediate(resolve));
  }
  assert.is(((await response) as { nodeName: string }).nodeName, 'w');
  process.off('unhandledRejection', note);
  assert.equal(unhandled, []);
});

test('the voter that serves is kept as long as it is as good as any', () => {
  const voters = [observed('a'), observed('b'), observed('c', { leaseMs: 0 }), observed('d', { verdict: 'suspect' })];
  const linked = ['a', 'b', 'c', 'd', 'learner'];
  for (const present of ['a', 'b']) assert.is(chooseVoter(linked, voters, present, random), present);
  for (const present of ['c', 'd', 'learner', 'gone', undefined]) {
    assert.ok(['a', 'b'].includes(chooseVoter(linked, voters, present, random) ?? ''), `from ${present}`);
  }
  assert.is(chooseVoter(['b', 'c'], voters, 'a', random), 'b', 'it is linked no more');
});

test('without a quorum the reachable voter stays, and a node never heard from is better than none', () => {
  const cut = [observed('a', { leaseMs: 0 }), observed('b', { leaseMs: 0 })];
  assert.is(chooseVoter(['a', 'b'], cut, 'b', random), 'b');
  assert.is(chooseVoter(['unheard'], [], undefined, random), 'unheard');
  assert.is(chooseVoter(['unheard', 'a'], cut, undefined, random), 'a');
  assert.is(chooseVoter([], cut, 'a', random), undefined);
});

/** A stream of which the test has both ends. */
function streamPair(): { near: Duplex; far: Duplex } {
  const [there, back] = [new PassThrough(), new PassThrough()];
  return { near: duplexOf(back, there), far: duplexOf(there, back) };
}

function relay(peers: Record<string, 'takes' | 'refuses' | 'is busy'>, voters: ObservedVoter[]) {
  const asked: string[] = [];
  const made = new VoterRelay({
    linked: () => Object.keys(peers),
    voters: () => voters,
    openStream: async (peer) => {
      asked.push(peer);
      if (peers[peer] === 'refuses') throw new Error(`${peer} refuses`);
      const { near, far } = streamPair();
      for (const end of [near, far]) end.on('error', () => undefined);
      if (peers[peer] === 'takes') far.write(`\n${peer}`);
      else far.end();
      return near;
    },
    clock: systemClock,
    random,
    logger: silentLogger,
  });
  return { made, asked };
}

test('a stream that one does not take is opened to another, and its bytes are those of the other side', async () => {
  const { made, asked } = relay({ a: 'refuses', b: 'is busy', c: 'takes' }, [observed('a'), observed('b'), observed('c')]);
  const stream = await made.open('door-api', AbortSignal.timeout(240_000));
  assert.is(asked.at(-1), 'c');
  assert.is(made.present, 'c');
  assert.is(String(await new Promise((resolve) => stream.once('data', resolve))), 'c');
  const other = await relay({ a: 'takes', b: 'takes' }, [observed('a')]).made.open(
    'door-control',
    AbortSignal.timeout(240_000),
    'a',
  );
  assert.is(String(await new Promise((resolve) => other.once('data', resolve))), 'b', 'the node that is excepted is not asked');
});

test('open streams to a node end when it is cut off, and not before', async () => {
  const voters = [observed('a')];
  const peers: Record<string, 'takes'> = { a: 'takes' };
  const { made } = relay(peers, voters);
  const stream = await made.open('door-api', AbortSignal.timeout(240_000));
  const closed = new Promise((resolve) => stream.once('close', resolve));
  made.review();
  assert.is(stream.destroyed, false);
  peers.b = 'takes';
  voters.splice(0, 1, observed('a', { leaseMs: 0 }), observed('b'));
  made.review();
  assert.is(made.present, 'b');
  await closed;
  const gone = new AbortController();
  const waiting = relay({}, []).made.open('door-api', gone.signal);
  gone.abort(new Error('the caller disconnected'));
  await waiting.then(
    () => assert.unreachable(),
    (error: Error) => assert.is(error.message, 'the caller disconnected'),
  );
});

const record = (id: string, more: Partial<MemberRecord> = {}): MemberRecord => ({
  ...{ id, nodeName: `node-${id}`, addresses: ['/ip4/10.0.0.1/tcp/7420'], apiAddress: '10.0.0.1', apiPort: 6443 },
  ...more,
});

test('new members are known at once although the disk is full, and written down when it no longer is', () => {
  const parent = mkdtempSync(`${tmpdir()}/kontiki-members-`);
  try {
    const file = `${parent}/data/members.json`;
    const known = new KnownMembers(linuxHost().files, file);
    const members = [{ id: 'a', nodeName: 'node-a', addresses: ['/ip4/10.0.0.1/tcp/7420'] }];
    const reported: unknown[] = [];
    const take = () => known.take(members, (update) => reported.push(update));
    // Nothing can be written there yet.
    assert.throws(take);
    assert.equal([known.list, reported], [members, [members]]);
    mkdirSync(`${parent}/data`);
    take();
    assert.is(reported.length, 1);
    assert.equal(new KnownMembers(linuxHost().files, file).list, members);
  } finally {
    rmSync(parent, { recursive: true });
  }
});

test('the control plane has as many nodes as can vote, and includes all nodes of a tiny cluster', () => {
  assert.equal([1, 2, 3, 4, 5, 6, 7, 300].map(controlPlaneSize), [1, 2, 3, 3, 5, 5, 5, 5]);
});

test('a newcomer holds the log from the start when it will be needed', () => {
  const others = (text: string) =>
    [...text].map((mark, n) => {
      const log: LogRole | undefined = { h: 'held', c: 'called', n: 'none', d: 'dismissed' }[mark] as LogRole | undefined;
      const wanted: Wanted = mark === 'w' ? 'client' : mark === 'g' ? 'gone' : 'auto';
      return record(String(n), { wanted, ...(log ? { log } : {}) });
    });
  const table: [string, string][] = [
    ['h', 'held'],
    ['hh', 'held'],
    ['hhh', 'none'],
    ['hhhn', 'held'],
    ['hhhc', 'held'],
    ['hhhhh', 'none'],
    ['hhd', 'held'],
    ['hhhw', 'none'],
    ['hhg', 'held'],
    ['oo', 'held'],
    ['ooo', 'none'],
  ];
  for (const [before, role] of table) assert.is(initialLogRole(others(before)), role, before);
});

test("a log role changes only from the expected one, and others' changes to a record are preserved", async () => {
  const { store, put } = await storeOfOne();
  const log = () => decodeJson<MemberRecord>(store.get(memberKey('b'))?.value ?? Buffer.from('{}')).log;
  assert.is(await setLogRole(store, 'b', ['none'], 'called'), false, 'no record');
  await put(memberKey('b'), encodeRecord(record('b', { wanted: 'voter', log: 'none' })));
  assert.is(await setLogRole(store, 'b', ['held'], 'dismissed'), false);
  assert.is(log(), 'none');
  assert.is(await setLogRole(store, 'b', ['none'], 'called'), true);
  assert.is(log(), 'called');
  assert.is(await putOwnFacts(store, record('b', { apiPort: 7, log: 'held' })), true);
  const now = decodeJson<MemberRecord>(store.get(memberKey('b'))?.value ?? Buffer.from('{}'));
  assert.equal([now.apiPort, now.wanted, now.log], [7, 'voter', 'called']);
  assert.is(await putOwnFacts(store, record('c')), false, 'who was removed does not come back');
  await put(memberKey('old'), encodeRecord(record('old')));
  await putOwnFacts(store, record('old'));
  assert.is(decodeJson<MemberRecord>(store.get(memberKey('old'))?.value ?? Buffer.from('{}')).log, 'held');
});

test('members are watched line by line, starting from a consistent read, and again after a disconnect', async () => {
  const { store, put } = await storeOfOne();
  await put(memberKey('b'), encodeRecord(record('b', { log: 'none' })));
  let index = 5;
  const settings = () => noSettings;
  const { clientOf: client } = await testRegistry();
  const given = {
    host: linuxHost(),
    store,
    applied: () => index,
    responder: {} as MemberResponder,
    ca: {} as never,
    settings,
    client,
    clock: systemClock,
  };
  const routes = clusterRoutes(given);
  const seen: MemberUpdate[] = [];
  const waiting: { count: number; resolve: () => void }[] = [];
  const reached = (count: number) => new Promise<void>((resolve) => waiting.push({ count, resolve }));
  let response: Readable | undefined;
  const feed = memberFeed({
    relay: {
      stream: async (_name, _body, signal) => {
        const bytes = await routes['GET /cluster/members']({ worker: 'w' }, signal);
        response = Readable.from(bytes as AsyncIterable<Uint8Array>, { objectMode: false });
        return response as never;
      },
    },
    onUpdate: async (update) => {
      seen.push(update);
      for (const { count, resolve } of waiting) if (seen.length >= count) resolve();
      if (seen.length === 2) throw new Error('the connection breaks');
    },
    clock: systemClock,
    logger: silentLogger,
  });
  const first = reached(1);
  feed.start();
  await first;
  assert.equal(seen[0], { index: 5, members: [{ ...plain(record('b')), log: 'none' }], settings: settings() });
  index = 9;
  const third = reached(3);
  await setLogRole(store, 'b', ['none'], 'called');
  await third;
  assert.is(seen[1]?.index, 9);
  assert.is(seen[2]?.members[0]?.log, 'called', 'told again after the loss');
  await feed.stop();
});

test('members can be watched while a diverged state is replaced, and again afterwards', async () => {
  const { store, local, put } = await storeOfOne();
  await put(memberKey('b'), encodeRecord(record('b', { log: 'none' })));
  const routes = clusterRoutes({
    host: linuxHost(),
    ...{ store, applied: () => 1, responder: {} as MemberResponder, ca: {} as never, clock: systemClock },
    settings: () => noSettings,
    client: (await testRegistry()).clientOf,
  });
  const { signal } = new AbortController();
  const first = async () => {
    const update = (await routes['GET /cluster/members']({ worker: 'w' }, signal)) as AsyncGenerator<Uint8Array>;
    const { value } = await update.next();
    return { news: update, members: decodeJson<MemberUpdate>(value as Uint8Array).members };
  };
  const { news } = await first();
  // Until the restore has ended, nothing may be read.
  store.suspend('it differs from the others');
  const { chunks, ...position } = local.snapshot();
  await local.restore(position, chunks);
  store.suspend(undefined);
  assert.is((await news.next()).done, true, 'the worker asks again');
  assert.equal((await first()).members, [{ ...plain(record('b')), log: 'none' }]);
});

test('a worker that serves again is taken into the service of the API, but not in a large cluster', async () => {
  const { store, put } = await storeOfOne();
  const { client } = await testRegistry();
  const slice = { metadata: { name: 'kubernetes' }, addressType: 'IPv4', ports: [{ port: 6443 }], endpoints: [] };
  await client.create(endpointSlices, slice, { namespace: 'default' });
  const routes = clusterRoutes({ store, client: () => client, clock: systemClock } as never);
  const serves = async (number: number) => {
    const worker = record(`w${number}`, { log: 'none', apiAddress: `10.0.0.${number}`, apiPort: 6443 });
    await put(memberKey(worker.id), encodeRecord(worker));
    await routes['POST /cluster/serves']({ nodeName: worker.nodeName }, new AbortController().signal);
    return (await client.get(endpointSlices, 'kubernetes', { namespace: 'default' })).endpoints?.length;
  };
  for (let number = 1; number <= meshMax; number++) assert.is(await serves(number), number);
  assert.is(await serves(meshMax + 1), meshMax);
});

const plain = ({ id, nodeName, addresses }: MemberRecord) => ({ id, addresses, nodeName });

test('a leaderless node drops its log when the others know it as a worker, even if it missed its demotion', async () => {
  for (const log of ['dismissed', 'none', 'called', 'held', undefined] as const) {
    const clock = new ManualClock();
    const update: MemberUpdate = {
      index: 7,
      settings: noSettings,
      members: [{ id: 'a', nodeName: 'a', addresses: [], ...(log && { log }) }],
    };
    const dismissed: number[] = [];
    const watch = new DemotionWatch({
      id: 'a',
      status: () => ({ role: 'follower', leader: undefined }) as ConsensusStatus,
      relay: { stream: async () => Readable.from([Buffer.from(`${JSON.stringify(update)}\n`)]) as unknown as IncomingMessage },
      onDismissed: (index) => dismissed.push(index),
      ...{ clock, logger: silentLogger },
    });
    watch.start();
    await clock.advance(2_000);
    await watch.stop();
    assert.equal(dismissed, log === 'held' || log === undefined ? [] : [7], log);
  }
});

test.run();

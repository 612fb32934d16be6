import * as assert from 'uvu/assert';
import { RoleIndex } from '../../../../src/api/access/rbac/role-index.ts';
import { type ConsensusCalls, ConsensusStore } from '../../../../src/cluster/state/consensus-store.ts';
import type { Entry } from '../../../../src/consensus/types.ts';
import { abortable } from '../../../../src/lib/async/deferred.ts';
import { KontikiError } from '../../../../src/lib/errors.ts';
import { systemRandom } from '../../../../src/lib/random.ts';
import { type Clock, systemClock } from '../../../../src/lib/time/clock.ts';
import type { StatusError } from '../../../../src/machinery/values/status.ts';
import { encodeTransaction, Store } from '../../../../src/store/index.ts';
import { ManualClock, settle } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';

/** A single-peer log in which the test decides the outcome of each proposal. */
async function replicated(
  outcomeOf: (attempt: number) => 'commit' | 'drop' | 'commitButFail',
  readIndexes: Promise<void>[] = [],
  solePeriod = () => 0,
  clock: Clock = systemClock,
) {
  const store = await Store.open();
  let [index, attempts, reads] = [0, 0, 0];
  const commit = (data: Uint8Array) => clusterStore.apply([{ index: ++index, term: 1, kind: 'normal', data }]);
  const consensus: ConsensusCalls = {
    async propose(data) {
      attempts += 1;
      const outcome = outcomeOf(attempts);
      if (outcome === 'drop') throw new KontikiError('ProposalDropped', 'no leader');
      commit(data);
      if (outcome === 'commitButFail') throw new KontikiError('ProposalUnknown', 'the leader was lost');
      return { index };
    },
    async readIndex() {
      await readIndexes[reads++];
      return index;
    },
    solePeriod,
  };
  const clusterStore: ConsensusStore = new ConsensusStore({
    store,
    consensus,
    requestPrefix: 'peer-1',
    clock,
    random: systemRandom,
    immediate: setImmediate,
  });
  return { clusterStore, store, consensus, attempts: () => attempts, reads: () => reads };
}

const put = (key: string, modRevision: number) => ({
  conditions: [{ key, modRevision }],
  operations: [{ type: 'put' as const, key, value: Buffer.from('v') }],
});

test('a write is answered with the result that the store gave', async () => {
  const { clusterStore } = await replicated(() => 'commit');
  assert.equal(await clusterStore.write(put('/a', 0)), { ok: true, revision: 1 });
  const second = await clusterStore.write(put('/a', 0));
  assert.is(second.ok, false);
  assert.ok(clusterStore.get('/a'));
});

test('a retry leaves out a write that was aborted meanwhile', async () => {
  const term = new AbortController();
  const { clusterStore, store } = await replicated((attempt) => {
    term.abort(new Error('leadership lost'));
    return attempt === 1 ? 'drop' : 'commit';
  });
  await Promise.allSettled([clusterStore.write(put('/controller', 0), term.signal), clusterStore.write(put('/user', 0))]);
  assert.equal([store.get('/controller') !== undefined, store.get('/user') !== undefined], [false, true]);
});

test('writes count as alone only after a few in a row, so the first of a wave of many does not', async () => {
  const { clusterStore, consensus } = await replicated(() => 'commit');
  let [lone, number] = [0, 0];
  consensus.proposeOnly = (data) => {
    lone++;
    return consensus.propose(data);
  };
  const write = () => clusterStore.write(put(`/${number++}`, 0));
  for (let wave = 0; wave < 5; wave++) {
    await write();
    await Promise.all([write(), write()]);
  }
  assert.is(lone, 0);
  for (let count = 0; count < 10; count++) await write();
  assert.is(lone, 7);
});

test('a dropped proposal is sent again', async () => {
  const { clusterStore, attempts } = await replicated((attempt) => (attempt < 3 ? 'drop' : 'commit'));
  assert.is((await clusterStore.write(put('/a', 0))).ok, true);
  assert.is(attempts(), 3);
});

test('a write whose answer was lost succeeds once and is not reported as a conflict', async () => {
  const { clusterStore } = await replicated((attempt) => (attempt === 1 ? 'commitButFail' : 'commit'));
  assert.equal(await clusterStore.write(put('/a', 0)), { ok: true, revision: 1 });
  assert.is(clusterStore.revision, 1);
});

test('a single node confirms its first read, and later ones only after something was sent', async () => {
  let period = 1;
  const { clusterStore, reads } = await replicated(
    () => 'commit',
    [],
    () => period,
  );
  await clusterStore.barrier();
  await Promise.all([clusterStore.barrier(), clusterStore.barrier()]);
  assert.is(reads(), 1);
  period = 2;
  await clusterStore.barrier();
  await clusterStore.barrier();
  assert.is(reads(), 2);
  period = 0;
  await clusterStore.barrier();
  await clusterStore.barrier();
  assert.is(reads(), 4);
  clusterStore.suspend('its state is odd');
  period = 2;
  const refused = await clusterStore.barrier().then(
    () => 'served',
    (error: Error) => error.message,
  );
  assert.match(refused, /its state is odd/);
});

test('a read does not count for a period that began while it was confirmed', async () => {
  let period = 0;
  const response = Promise.withResolvers<void>();
  const { clusterStore, reads } = await replicated(
    () => 'commit',
    [response.promise],
    () => period,
  );
  const first = clusterStore.barrier();
  period = 1;
  response.resolve();
  await first;
  await clusterStore.barrier();
  assert.is(reads(), 2);
});

test('a write with unknown outcome is reported as such, even if this peer stops serving before the retry', async () => {
  const { clusterStore } = await replicated(() => {
    clusterStore.suspend('its state is odd');
    throw new KontikiError('ProposalUnknown', 'the leader was lost');
  });
  const outcome = await clusterStore.write(put('/a', 0)).then(
    () => 'done',
    (error: Error) => error.message,
  );
  assert.match(outcome, /may still take effect/);
});

test('writes of one turn share proposals, up to a weight, and each has a result of its own', async () => {
  const { clusterStore, attempts } = await replicated((attempt) => (attempt === 1 ? 'drop' : 'commit'));
  const results = await Promise.all(['/a', '/b', '/a'].map((key) => clusterStore.write(put(key, 0))));
  assert.equal(
    results.map(({ ok }) => ok),
    [true, true, false],
  );
  assert.is(attempts(), 2, 'the first was dropped');
  const heavy = { conditions: [], operations: [{ type: 'put' as const, key: '/c', value: Buffer.alloc(200 << 10) }] };
  await Promise.all([heavy, heavy, heavy].map((write) => clusterStore.write(write)));
  assert.is(attempts(), 5);
});

test('writes of consecutive event loop iterations share an entry', async () => {
  const { clusterStore, attempts } = await replicated(() => 'commit', [], undefined, new ManualClock());
  const writes: Promise<unknown>[] = [];
  for (const key of ['/a', '/b', '/c']) {
    writes.push(clusterStore.write(put(key, 0)));
    await new Promise(setImmediate);
  }

  await Promise.all(writes);
  assert.is(attempts(), 1);
});

/** Replaces this peer's state with another's, as a snapshot from the leader does. */
async function restoreFrom(other: Store, store: Store, clusterStore: ConsensusStore) {
  const { index, term, chunks } = other.snapshot();
  await store.restore({ index, term }, chunks);
  clusterStore.notifyRestored();
}

/** No proposal is applied here: the entries go to the leader's store. */
async function behind(requestIdsMax: number) {
  const options = { requestIdsMax };
  const [store, leader] = [await Store.open(options), await Store.open(options)];
  const apply = (data: Uint8Array) => leader.apply([{ index: leader.applied.index + 1, term: 1, kind: 'normal', data }]);
  const next = Promise.withResolvers<void>();
  const clusterStore = new ConsensusStore({
    store,
    consensus: {
      async propose(data) {
        apply(data);
        next.resolve();
        return { index: leader.applied.index };
      },
      readIndex: async () => leader.applied.index,
    },
    requestPrefix: 'peer-1',
    clock: systemClock,
    random: systemRandom,
    immediate: setImmediate,
  });
  const others = (count: number) => {
    for (let n = 0; n < count; n++) {
      const value = Buffer.from('of another');
      apply(encodeTransaction({ requestId: `other-${n}`, conditions: [], operations: [{ type: 'put', key: '/b', value }] }));
    }
  };
  return { store, leader, clusterStore, others, proposed: next.promise };
}

test('a write whose entry this peer gets only within a snapshot is answered with what it did', async () => {
  const { store, leader, clusterStore, others, proposed } = await behind(10);
  const write = clusterStore.write(put('/a', 0));
  await proposed;
  others(5);
  await restoreFrom(leader, store, clusterStore);
  assert.equal(await write, { ok: true, revision: 1 });
});

test('a write that may lie behind what a snapshot remembers is answered with 503, and never sent again', async () => {
  const { store, leader, clusterStore, others, proposed } = await behind(10);
  const write = clusterStore.write(put('/a', 0));
  await proposed;
  others(10);
  let outcome: unknown;
  write.catch((error: Error) => {
    outcome = error.message;
  });
  await restoreFrom(leader, store, clusterStore);
  await settle();
  assert.match(String(outcome), /may still take effect/);
});

test('a write of unknown fate is sent again only when this peer has applied what came before', async () => {
  const store = await Store.open({ requestIdsMax: 3 });
  const log: Entry[] = [];
  const append = (data: Uint8Array) => void log.push({ index: log.length + 1, term: 1, kind: 'normal', data });
  let attempts = 0;
  const clusterStore: ConsensusStore = new ConsensusStore({
    store,
    consensus: {
      async propose(data) {
        attempts++;
        append(data);
        // The reply is lost, this peer is partitioned, and others write so much that the request ID is evicted.
        for (let n = 0; n < 5; n++) {
          const value = Buffer.from(`newer ${n}`);
          append(encodeTransaction({ requestId: `other-${n}`, conditions: [], operations: [{ type: 'put', key: '/a', value }] }));
        }
        throw new KontikiError('ProposalUnknown', 'the leader did not answer');
      },
      async readIndex() {
        setImmediate(() => clusterStore.apply(log.slice(store.applied.index)));
        return log.length;
      },
    },
    requestPrefix: 'peer-1',
    clock: systemClock,
    random: systemRandom,
    immediate: setImmediate,
  });
  const value = Buffer.from('mine');
  const result = await clusterStore.write({ conditions: [], operations: [{ type: 'put', key: '/a', value }] });
  assert.equal(result, { ok: true, revision: 1 });
  await clusterStore.barrier();
  assert.is(attempts, 1);
  assert.is(Buffer.from(store.get('/a')!.value).toString(), 'newer 4');
});

test('an aborted write rejects with the reason of its signal', async () => {
  const { clusterStore } = await replicated(() => 'drop');
  const abort = new AbortController();
  const write = clusterStore.write(put('/a', 0), abort.signal);
  abort.abort(new Error('gone'));
  try {
    await write;
    assert.unreachable();
  } catch (error) {
    assert.is((error as Error).message, 'gone');
  }
});

test('a write or read that no quorum confirms is answered with 503 after fifteen seconds; so many writes wait and no more', async () => {
  const clock = new ManualClock();
  const silence = new Promise<never>(() => undefined);
  const clusterStore = new ConsensusStore({
    store: await Store.open(),
    consensus: { propose: () => silence, readIndex: (signal) => abortable(silence, signal) },
    ...{ requestPrefix: 'peer-1', clock, random: systemRandom },
    immediate: setImmediate,
  });
  const outcomes: number[] = [];
  const note = (error: StatusError) => void outcomes.push(error.status.code ?? 0);
  for (let n = 0; n < 10_000; n++) clusterStore.write(put('/a', 0)).catch(note);
  await settle();
  assert.equal(outcomes, []);
  clusterStore.write(put('/a', 0)).catch(note);
  await settle();
  assert.equal(outcomes.splice(0), [503]);
  clusterStore.barrier().catch(note);
  await clock.advance(14_999);
  assert.equal(outcomes, []);
  await clock.advance(1);
  assert.equal([outcomes.length, ...new Set(outcomes)], [10_001, 503]);
});

test('reads that come while another one waits for a quorum wait no longer than that', async () => {
  const clock = new ManualClock();
  const silence = new Promise<never>(() => undefined);
  const clusterStore = new ConsensusStore({
    store: await Store.open(),
    consensus: { propose: () => silence, readIndex: (signal) => abortable(silence, signal) },
    ...{ requestPrefix: 'peer-1', clock, random: systemRandom },
    immediate: setImmediate,
  });
  const waitedMs: number[] = [];
  for (const pauseMs of [0, 500, 500, 5_000, 100]) {
    await clock.advance(pauseMs);
    const sinceMs = clock.monotonicMs();
    clusterStore.barrier().catch(() => waitedMs.push(clock.monotonicMs() - sinceMs));
  }
  await clock.until(() => waitedMs.length === 5, 'all are answered');
  assert.ok(
    waitedMs.every((ms) => ms >= 14_000 && ms <= 15_000),
    `they waited for ${waitedMs.join(', ')} ms`,
  );
});

test('barriers asked for during a round share the next one', async () => {
  const first = Promise.withResolvers<void>();
  const { clusterStore, reads } = await replicated(() => 'commit', [first.promise]);
  const all = [clusterStore.barrier(), clusterStore.barrier(), clusterStore.barrier()];
  first.resolve();
  await Promise.all(all);
  assert.is(reads(), 2);
  await clusterStore.barrier();
  assert.is(reads(), 3);
});

test('waiting for a revision ends when it is applied', async () => {
  const { clusterStore } = await replicated(() => 'commit');
  const reached = clusterStore.waitForRevision(2);
  await clusterStore.write(put('/a', 0));
  await clusterStore.write(put('/b', 0));
  await reached;
  assert.is(clusterStore.revision, 2);
});

test('while it is suspended everything is refused with the reason, and entries are applied all the same', async () => {
  const { clusterStore } = await replicated(() => 'commit');
  await clusterStore.write(put('/a', 0));
  clusterStore.suspend('its state is odd');
  const refused = /is not serving requests: its state is odd/;
  for (const request of [() => clusterStore.get('/a'), () => clusterStore.list('/')]) assert.throws(request, refused);
  const listener = { onEvents: () => undefined, onEnd: () => undefined };
  assert.throws(() => clusterStore.watch('/', 0, listener), refused);
  for (const pending of [clusterStore.write(put('/b', 0)), clusterStore.barrier(), clusterStore.waitForRevision(1)]) {
    const error = await pending.then(
      () => undefined,
      (reason: Error) => reason,
    );
    assert.match(error?.message ?? 'answered', refused);
  }
  assert.is(clusterStore.revision, 1);
  clusterStore.suspend(undefined);
  assert.ok(clusterStore.get('/a'));
});

test('while this peer is not serving it rejects requests; store watchers survive a restore', async () => {
  const { clusterStore, store } = await replicated(() => 'commit');
  const index = new RoleIndex(clusterStore.local);
  const other = await replicated(() => 'commit');
  const role = { apiVersion: 'rbac.authorization.k8s.io/v1', kind: 'ClusterRole', metadata: { name: 'reader' }, rules: [] };
  const key = '/registry/rbac.authorization.k8s.io/clusterroles/reader';
  const value = Buffer.from(JSON.stringify(role));
  await other.clusterStore.write({ conditions: [], operations: [{ type: 'put', key, value }] });

  clusterStore.suspend('its state is wrong');
  assert.throws(() => clusterStore.list('/'), /this node is not serving requests: its state is wrong/);
  const { index: at, term, chunks } = other.store.snapshot();
  await store.restore({ index: at, term }, chunks);
  assert.equal(index.rulesOf({ kind: 'ClusterRole', name: 'reader' }, undefined), []);
  clusterStore.suspend(undefined);
  assert.is(clusterStore.list('/').records.length, 1);
  index.close();
});

test.run();

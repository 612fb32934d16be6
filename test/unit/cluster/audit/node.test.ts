import { randomBytes } from 'node:crypto';
import * as assert from 'uvu/assert';
import { auditDelayMsMax } from '../../../../src/cluster/audit/node.ts';
import { auditDayBytesMax, auditDaysMax, dayMs } from '../../../../src/cluster/audit/record.ts';
import { memberRecords } from '../../../../src/records/cluster-records.ts';
import type { ClusterStore } from '../../../../src/store/types.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { until } from '../../../support/until.ts';
import { test } from '../../../support/uvu.ts';
import { MemoryCluster } from '../../api/memory-cluster.ts';
import { AuditNodes, secretRead } from './audit-nodes.ts';

const { signal } = new AbortController();

async function setUp(store?: MemoryCluster, clock = new ManualClock()) {
  store ??= await MemoryCluster.open();
  const nodes = new AuditNodes(store, clock);
  const read = async () => {
    const { entries, missing } = await nodes.read(0, () => true, signal);
    const gaps = missing.flatMap((gap) => ('node' in gap ? `${gap.reason} ${gap.node}` : []));
    return { entries, missing, gaps, counts: entries.map(({ name, count }) => `${name} ${count}`) };
  };
  return { store, clock, nodes, read, now: (name: string, user = 'ann') => secretRead(user, name, clock.wallMs()) };
}

/** The store of one node, whose writes can fail before or after they are applied. */
function failing(store: MemoryCluster) {
  const faults = { isDown: false, losesResponse: false };
  const write: ClusterStore['write'] = async (transaction) => {
    if (faults.isDown) throw new Error('no quorum');
    const result = await store.write(transaction);
    if (faults.losesResponse) throw new Error('timeout');
    return result;
  };
  return { faults, store: { local: store, barrier: () => store.barrier(), write } as unknown as ClusterStore };
}

test('a new entry is stored soon, its repetitions later as a count, and an idle node writes nothing', async () => {
  const { store, clock, nodes, read, now } = await setUp();
  const writer = await nodes.start('a');
  const { writes } = store;
  writer.add(now('db'));
  await clock.advance(1_000);
  await until('the entry is stored', () => store.writes === writes + 1);

  for (let second = 0; second < 100; second++) {
    writer.add(now('db'));
    await clock.advance(1_000);
  }
  assert.is(store.writes, writes + 1);
  await clock.advance(auditDelayMsMax);
  await until('the count is stored', () => store.writes === writes + 2);

  await clock.advance(dayMs);
  await writer.expire(clock.wallMs(), signal);
  assert.equal((await read()).counts, ['db 101']);
  assert.is(store.writes, writes + 2);
});

test('a write whose response was lost is not counted twice, also not after a restart', async () => {
  const { store, nodes, read, now } = await setUp();
  const own = failing(store);
  const writer = await nodes.start('a', own.store);
  writer.add(now('first'));
  own.faults.losesResponse = true;
  await writer.flush(signal).then(
    () => assert.unreachable(),
    () => undefined,
  );
  writer.add(now('second'));
  await writer.stop();

  await nodes.start('a');
  const { counts, gaps } = await read();
  assert.equal([counts.sort(), gaps], [['first 1', 'second 1'], []]);
});

test('a stop loses nothing, with or without a quorum', async () => {
  const { store, nodes, read, now } = await setUp();
  const first = await nodes.start('a');
  first.add(now('first'));
  await first.stop();
  assert.is(nodes.files.size, 0);

  const own = failing(store);
  const second = await nodes.start('a', own.store);
  own.faults.isDown = true;
  second.add(now('second'));
  await second.stop();

  await nodes.start('a');
  const { counts, gaps } = await read();
  assert.equal([counts.sort(), gaps, nodes.files.size], [['first 1', 'second 1'], [], 0]);
});

test('a stop without a quorum and with a full disk succeeds, and leaves a gap', async () => {
  const { store, nodes, read } = await setUp();
  const own = failing(store);
  const writer = await nodes.start('a', own.store);
  own.faults.isDown = true;
  nodes.files.set = () => {
    throw new Error('no space left on device');
  };
  await writer.stop();

  await nodes.start('a');
  assert.equal((await read()).gaps, ['node-lost a']);
});

test('a crashed node is named while it is down, after its restart, and after its removal', async () => {
  const { store, nodes, read, now } = await setUp();
  await nodes.start('a');
  const writer = await nodes.start('b');
  writer.add(now('stored'));
  await writer.flush(signal);
  writer.add(now('lost'));
  nodes.writers.delete('b');
  assert.equal((await read()).gaps, ['node-silent b']);

  await nodes.start('b');
  assert.equal((await read()).gaps, ['node-lost b']);

  nodes.writers.delete('b');
  await memberRecords.at('b').write(store, undefined);
  const { counts, gaps } = await read();
  assert.equal([counts, gaps], [['stored 1'], ['node-lost b', 'node-lost b']]);
});

test('the time in which a node ran an older release is reported: during an upgrade, and after a rollback', async () => {
  const { nodes, read } = await setUp();
  await nodes.addMember('old');
  await nodes.start('a');
  assert.equal((await read()).gaps, ['node-silent old']);

  const upgraded = await nodes.start('old');
  assert.equal((await read()).gaps, ['node-lost old']);

  await upgraded.stop();
  nodes.nextIncarnation('old');
  await nodes.start('old');
  assert.equal((await read()).gaps, ['node-lost old', 'node-lost old']);
});

test('after a restore, the time since the backup is reported, also if the node had stopped without a quorum', async () => {
  const { store, clock, nodes, now } = await setUp();
  const own = failing(store);
  const writer = await nodes.start('a', own.store);
  const backup = await store.copy();
  await clock.advance(60_000);
  writer.add(now('later'));
  await writer.flush(signal);
  own.faults.isDown = true;
  await writer.stop();

  const restored = await setUp(backup, clock);
  restored.nodes.nextIncarnation('a');
  restored.nodes.files.set('a', nodes.files.get('a')!);
  await restored.nodes.start('a');
  const [from, to] = [clock.startMs, clock.wallMs()].map((atMs) => new Date(atMs).toISOString());
  assert.equal((await restored.read()).missing.at(-1), { reason: 'node-lost', node: 'a', from, to });
});

test('a flood keeps the state bounded, is counted in full, and takes nothing from others', async () => {
  const { store, nodes, read, now } = await setUp();
  const writer = await nodes.start('a');
  const [rounds, perRound] = [12, 3_000];
  for (let round = 0; round < rounds; round++) {
    for (let index = 0; index < perRound; index++) {
      writer.add(now(randomBytes(100).toString('hex'), 'noisy'));
      if (index === perRound / 2) writer.add(now(`quiet-${round}`));
    }
    await writer.flush(signal);
  }

  const { entries } = await read();
  const countOf = (name: string) => entries.reduce((sum, { user, count }) => sum + (user === name ? count : 0), 0);
  assert.is(entries.filter(({ user, action }) => user === 'ann' && action === 'secret-read').length, rounds);
  assert.is(countOf('noisy'), rounds * perRound);
  assert.ok(store.list('/kontiki/audit/').records.reduce((sum, { value }) => sum + value.length, 0) < auditDayBytesMax);
});

test('old days expire, and the record then reports its new start', async () => {
  const { clock, nodes, read, now } = await setUp();
  const writer = await nodes.start('a');
  writer.add(now('old'));
  await writer.flush(signal);
  clock.offMs = (auditDaysMax + 1) * dayMs;
  writer.add(now('new'));
  await writer.flush(signal);

  await writer.expire(clock.wallMs(), signal);
  const { counts, missing } = await read();
  assert.equal(counts, ['new 1']);
  assert.equal(missing, [{ reason: 'record-horizon', to: new Date(clock.startMs + dayMs).toISOString() }]);
});

test.run();

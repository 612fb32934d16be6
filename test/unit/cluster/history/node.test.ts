import { Readable } from 'node:stream';
import * as assert from 'uvu/assert';
import { historyHandlers } from '../../../../src/cluster/history/calls.ts';
import { HistoryReconciler } from '../../../../src/cluster/history/node.ts';
import type { ConsensusStatus } from '../../../../src/consensus/types.ts';
import { Archive } from '../../../../src/history/archive.ts';
import type { RemoteHistory } from '../../../../src/history/backfill.ts';
import { parseName } from '../../../../src/history/files.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { memberKey } from '../../../../src/records/cluster-records.ts';
import { Store } from '../../../../src/store/store.ts';
import { ManualClock, settle } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { MemoryDirectory } from '../../history/memory-directory.ts';
import { put, write } from '../../store/entries.ts';

const gib = 2 ** 30;

async function node(id: string, open: (peer: string) => RemoteHistory) {
  const store = await Store.open();
  const dir = new MemoryDirectory();
  const archive = await Archive.open(dir);
  const clock = new ManualClock();
  const disk = { state: { low: false, totalBytes: 100 * gib, freeBytes: 50 * gib, lowBytes: 0, reserveBytes: 0 } };
  const status = { id, membership: { voters: ['a', 'b'], votersOutgoing: [], learners: [] } } as unknown as ConsensusStatus;
  const settings = { keepMs: 7 * 86_400_000, bytesMax: gib };
  const reconciler = new HistoryReconciler({
    ...{ store, archive, settings, disk, open, clock, missed: [], logger: silentLogger },
    isTrusted: () => true,
    status: () => status,
  });
  return { store, dir, archive, clock, disk, reconciler };
}

const noOther = (): RemoteHistory => ({ files: async () => [], read: async () => assert.unreachable() as never });

test('a node that joined later gets the earlier history', async () => {
  const a = await node('a', noOther);
  for (let n = 1; n <= 20; n++) write(a.store, [put(`k${n % 3}`, `${n}`)]);
  const other: RemoteHistory = {
    async files() {
      const { files } = await historyHandlers(a.reconciler)['GET /past/files']({}, AbortSignal.timeout(240_000));
      return files.flatMap(({ name, bytes }) => parseName(name, bytes) ?? []);
    },
    read: (name) => historyHandlers(a.reconciler)['POST /past/file']({ name }, AbortSignal.timeout(240_000)),
  };
  const b = await node('b', () => other);
  const { index, term, chunks } = a.store.snapshot();
  await b.store.restore({ index, term }, chunks);
  write(a.store, [put('k1', 'last')]);
  write(b.store, [put('k1', 'last')]);
  b.reconciler.start();
  while (!b.archive.files.some(({ kind, from }) => kind === 'changes' && from === 1)) await settle();
  await b.reconciler.close();
  for (const revision of [3, 12, 20, 21]) {
    const [there, here] = [await a.reconciler.reader.stateAt(revision), await b.reconciler.reader.stateAt(revision)];
    assert.equal(here.list('').records, there.list('').records);
  }
});

test('a witness is not asked for history', async () => {
  const requested: string[] = [];
  const c = await node('c', (peer) => {
    requested.push(peer);
    return noOther();
  });
  write(c.store, [put(memberKey('a'), JSON.stringify({ id: 'a', nodeName: 'a', addresses: [], log: 'witness' }))]);
  c.reconciler.start();
  while (!requested.includes('b')) await settle();
  await c.reconciler.close();
  assert.equal(requested, ['b']);
});

test('locally corrupt history is fetched from another node during a read', async () => {
  const a = await node('a', noOther);
  const other: RemoteHistory = {
    files: async () => a.archive.files.flatMap(({ name, bytes }) => parseName(name, bytes) ?? []),
    read: async (name) => Readable.from([a.dir.files.get(name)]),
  };
  const b = await node('b', () => other);
  for (let n = 1; n <= 20; n++) for (const { store } of [a, b]) write(store, [put('k', `${n}`)]);
  for (const { reconciler } of [a, b]) await reconciler.close();
  const damage = ({ files }: MemoryDirectory) => {
    const [name = ''] = [...files.keys()].filter((one) => one.startsWith('changes'));
    const damaged = Buffer.from(files.get(name) ?? []);
    damaged[20]! ^= 0x10;
    files.set(name, damaged);
  };
  const values = async () => {
    const found: string[] = [];
    for await (const { value, missing } of b.reconciler.reader.versionsOf('k')) found.push(missing ? 'missing' : `${value}`);
    return found;
  };
  damage(b.dir);
  assert.equal(
    await values(),
    Array.from({ length: 20 }, (_, n) => `${20 - n}`),
  );
  // The same part is corrupt on every node.
  for (const { dir } of [a, b]) damage(dir);
  assert.equal(await values(), ['missing']);
});

const day = 86_400_000;

/** Returns their names, oldest first. The last is a day old. */
async function addDailyStates(archive: Archive, nowMs: number, count: number): Promise<string[]> {
  const names = Array.from({ length: count }, (_, index) => {
    const atMs = nowMs - (count - index) * day;
    return `state-${index + 1}-${index + 1}-${atMs}-${atMs}`;
  });
  for (const name of names) await archive.add(name, [Buffer.from('a state')]);
  return names;
}

test('a clock that stays far ahead costs a day of the history at most', async () => {
  const { archive, clock, reconciler } = await node('a', noOther);
  const names = await addDailyStates(archive, clock.wallMs(), 7);
  clock.offMs = 365 * day;
  for (let hours = 0; hours < 3; hours++) {
    await clock.advance(3_600_000);
    reconciler.start();
    await reconciler.close();
  }
  assert.equal(
    names.slice(1).filter((name) => !archive.files.some((file) => file.name === name)),
    [],
  );
});

test("nothing is dropped by its age while the nodes' clocks differ", async () => {
  const { store, archive, clock, reconciler } = await node('a', noOther);
  const [oldest] = await addDailyStates(archive, clock.wallMs(), 9);
  const hasOldest = async (endedMs?: number) => {
    for (let hours = 0; hours < 3; hours++) {
      write(store, [put('/kontiki/alerts', JSON.stringify({ alerts: [{ name: 'ClockWrong', endedMs }], receivers: [] }))]);
      await clock.advance(3_600_000);
      reconciler.start();
      await reconciler.close();
    }
    return archive.files.some(({ name }) => name === oldest);
  };

  assert.equal([await hasOldest(), await hasOldest(1)], [true, false]);
});

test('a clock that is ahead for some seconds drops nothing; what is old goes', async () => {
  const { archive, clock, reconciler } = await node('a', noOther);
  /** The node polls once after this time. */
  const pollAfter = async (ms: number) => {
    await clock.advance(ms);
    reconciler.start();
    await reconciler.close();
    return archive.files.length;
  };
  await addDailyStates(archive, clock.wallMs(), 6);
  const count = await pollAfter(0);
  assert.equal([await pollAfter(day / 48), await pollAfter(day / 48)], [count, count]);
  const right = clock.wallMs.bind(clock);
  clock.wallMs = () => right() + 30 * day;
  assert.is(await pollAfter(10_000), count);
  clock.wallMs = right;
  assert.is(await pollAfter(10_000), count);
  await pollAfter(3 * day);
  assert.ok((await pollAfter(day / 24)) < count);
});

test('a full disk drops the history, which restarts when there is free space', async () => {
  const { store, dir, clock, disk, reconciler } = await node('a', noOther);
  write(store, [put('a', '1')]);
  reconciler.start();
  await reconciler.close();
  assert.ok(dir.files.size > 0);
  disk.state.low = true;
  reconciler.start();
  await reconciler.close();
  assert.equal(
    [...dir.files.keys()].map((name) => name.split('-')[0]),
    ['truncated'],
  );
  write(store, [put('a', '2')]);
  disk.state.low = false;
  reconciler.start();
  await reconciler.close();
  write(store, [put('a', '3')]);
  clock.advance(1);
  assert.is(Buffer.from((await reconciler.reader.stateAt(3)).get('a')?.value ?? []).toString(), '3');
});

test.run();

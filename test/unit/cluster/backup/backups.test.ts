/** Which node backs up the state, and when: nodes that share one backup record, under simulated time. */

import { json } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { newRecoveryKey } from '../../../../src/backup/encryption.ts';
import { backupName, backupOf } from '../../../../src/backup/state-names.ts';
import { statusText } from '../../../../src/cli/nodes/status-text.ts';
import { backupLines } from '../../../../src/cli/recovery/backup-text.ts';
import { recordHandlers, remoteBackupRecords } from '../../../../src/cluster/backup/calls.ts';
import { imageBackups } from '../../../../src/cluster/backup/image-backups.ts';
import { currentBackupKey, setBackupKey } from '../../../../src/cluster/backup/key.ts';
import type { BackupTask } from '../../../../src/cluster/backup/linux/tasks.ts';
import { BackupScheduler, type BackupSchedulerOptions } from '../../../../src/cluster/backup/node.ts';
import { backupStatus, overdueVolumes, volumeCoverage } from '../../../../src/cluster/backup/plan.ts';
import type { PointUpdate } from '../../../../src/cluster/backup/point-update.ts';
import {
  type BackupRecords,
  backupStateIn,
  reportedImagesIn,
  StoredBackupRecords,
} from '../../../../src/cluster/backup/record.ts';
import { unencryptedBackups } from '../../../../src/cluster/problems/detectors/backups.ts';
import { examineProblems } from '../../../../src/doctor/cluster-problems.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { systemRandom } from '../../../../src/lib/random.ts';
import { delay } from '../../../../src/lib/time/clock.ts';
import type { PersistentVolume } from '../../../../src/machinery/kinds/kind-types.ts';
import { backedUp, backupWanted } from '../../../../src/machinery/volumes/backups.ts';
import { localSource } from '../../../../src/machinery/volumes/local.ts';
import { memberKey } from '../../../../src/records/cluster-records.ts';
import type { BackupState } from '../../../../src/rpc/messages/backup.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { storeOfOne } from '../state/single-node-store.ts';

const [minute, hour] = [60_000, 3_600_000];
const noInventory = async () => ({ volumes: [], nodes: [], damaged: [] });
const names = ['one', 'two', 'three'];

interface Options {
  everyMs: number;
  takesMs: number;
  pruneRounds?: number;
  /** A verification reads one of these per round. */
  archives?: string[];
}

/** Nodes whose backups take a while. `fails` gives the reason why one cannot make any; a node in `cut` is partitioned. */
async function cluster({ everyMs, takesMs, pruneRounds = 1, archives = [] }: Options) {
  const clock = new ManualClock();
  const { store, put } = await storeOfOne();
  for (const nodeName of names) await put(memberKey(nodeName), Buffer.from(JSON.stringify({ id: nodeName, nodeName })));
  const stored = new StoredBackupRecords(store);
  const [fails, cut] = [new Map<string, string>(), new Set<string>()];
  const [busy, overlaps, saved, pruned] = [new Set<string>(), [] as string[], [] as string[], [] as string[]];
  const decided: boolean[] = [];
  const recordsOf = (nodeName: string): BackupRecords => {
    const reach = async <T>(call: Promise<T>): Promise<T> => {
      if (!cut.has(nodeName)) return call;
      call.catch(() => undefined);
      throw new Error('no quorum');
    };
    const none = () => reach(Promise.resolve());
    return {
      read: (signal) => none().then(() => stored.read(signal)),
      moveTurn: (change, signal) => none().then(() => stored.moveTurn(change, signal)),
      setMaker: (change, signal) => none().then(() => stored.setMaker(change, signal)),
      setImages: (report, signal) => none().then(() => stored.setImages(report, signal)),
      setLast: (last, signal) => none().then(() => stored.setLast(last, signal)),
    };
  };
  const runOf =
    (nodeName: string) =>
    async ({ name, isUndecided }: BackupTask, content: AsyncIterable<Uint8Array>, signal: AbortSignal) => {
      if (name) decided.push(!isUndecided);
      if (busy.size > 0) overlaps.push(`${nodeName} beside ${[...busy]}`);
      busy.add(nodeName);
      try {
        await delay(clock, name ? takesMs : 1_000, signal);
        if (fails.has(nodeName)) throw new Error(fails.get(nodeName));
        (name ? saved : pruned).push(nodeName);
        if (name) return { bytes: 7 };

        const { progress, last, verification } = (await json(content)) as PointUpdate;
        if (archives.length > 0) {
          const after = archives[archives.indexOf(last?.points?.archives?.after ?? '') + 1];
          return { status: { kept: [], damaged: [], archives: { startedMs: verification?.nowMs, damaged: [], after } } };
        }
        const rounds = 1 + (progress?.done.rounds ?? 0);
        return rounds < pruneRounds ? { progress: { done: { rounds } } } : {};
      } finally {
        busy.delete(nodeName);
      }
    };
  const schedulers = names.map(
    (nodeName) =>
      new BackupScheduler({
        ...{
          nodeName,
          records: recordsOf(nodeName),
          run: runOf(nodeName) as BackupSchedulerOptions['run'],
          clock,
          logger: silentLogger,
        },
        settings: { place: { to: '/nas', onRootDisk: false, s3: { addressing: 'auto' } }, everyMs, keep: 3 },
        clusterId: async () => '0123456789',
        random: systemRandom,
        inventory: noInventory,
        snapshot: async () => (async function* () {})(),
      }),
  );
  for (const scheduler of schedulers) scheduler.start();
  const readRecord = () => stored.read(new AbortController().signal);
  const stop = () => Promise.all(schedulers.map((scheduler) => scheduler.stop()));
  return { clock, store, put, fails, cut, busy, overlaps, saved, decided, pruned, schedulers, news: readRecord, stop };
}

test('one node at a time makes the backups, one per period', async () => {
  for (const takesMs of [5_000, 30_000]) {
    const { clock, overlaps, saved, pruned, stop } = await cluster({ everyMs: 2 * minute, takesMs });
    await clock.advance(hour);
    assert.equal(overlaps, []);
    assert.ok(saved.length >= 26 && saved.length <= 31, `${saved.length} backups`);
    assert.is(pruned.length, saved.length);
    await stop();
  }
});

test("a volume's first backup is followed by one of the state, which does not shift the schedule", async () => {
  const { clock, put, saved, cut, news, stop } = await cluster({ everyMs: 6 * hour, takesMs: 1_000 });
  const backUp = (uid: string) => {
    const metadata = { name: 'data', uid, annotations: { [backedUp]: new Date(clock.wallMs()).toISOString() } };
    return put('/registry/core/persistentvolumes/data', Buffer.from(JSON.stringify({ metadata, status: { phase: 'Bound' } })));
  };
  const countAfter = (ms: number) => clock.advance(ms).then(() => saved.length);
  assert.is(await countAfter(hour), 1);
  const { nextMs } = backupStatus(await news(), clock.wallMs());

  await backUp('new');
  assert.is(await countAfter(minute / 2), 2);
  await backUp('new');
  assert.is(await countAfter(hour), 2);

  cut.add(saved[0]!);
  await backUp('replaced');
  assert.is(await countAfter(15 * minute), 3, 'another node steps in');
  assert.is(backupStatus(await news(), clock.wallMs()).nextMs, nextMs);
  assert.is(await countAfter(4 * hour), 4);
  await stop();
});

test("a requested backup waits for another node's", async () => {
  const { clock, saved, busy, schedulers, stop } = await cluster({ everyMs: hour, takesMs: 30_000 });
  await clock.advance(10_000);
  const requested = schedulers[names.findIndex((name) => !busy.has(name))]!.now();
  await clock.advance(2 * minute);
  assert.equal([saved.length, (await requested).nodeName], [2, saved[1]]);
  await stop();
});

test('pruning goes on between backups until it has finished', async () => {
  const { clock, saved, pruned, stop } = await cluster({ everyMs: hour, takesMs: 1_000, pruneRounds: 4 });
  await clock.advance(10 * minute);
  assert.equal([saved.length, pruned.length], [1, 4]);
  await stop();
});

test('the verification of image archives goes on between backups until it has finished', async () => {
  const { clock, saved, pruned, stop } = await cluster({ everyMs: hour, takesMs: 1_000, archives: ['a', 'b'] });
  await clock.advance(10 * minute);
  assert.equal([saved.length, pruned.length], [1, 3]);
  await stop();
});

test('a node reports its images before and during their upload', async () => {
  const { clock, store, schedulers, stop } = await cluster({ everyMs: hour, takesMs: 1_000 });
  const ids = ['web'];
  const { task } = imageBackups({
    source: {
      list: async () => ids.map((id) => ({ id, references: [], sizeBytes: 1, pinned: false, addedAtMs: 0 })),
      save: (_, signal) => delay(clock, hour, signal),
    },
    agentSocket: '',
    stagingDir: '',
    nodeName: 'one',
    scheduler: schedulers[0]!,
    records: new StoredBackupRecords(store),
    clusterId: async () => '0123456789',
    clock,
    logger: silentLogger,
  });
  task.start();
  await clock.advance(minute);
  assert.equal(reportedImagesIn(store), [{ node: 'one', id: 'web' }]);

  ids.push('db');
  await clock.advance(minute);
  assert.is(reportedImagesIn(store).at(-1)?.id, 'db');
  await Promise.all([task.stop(), stop()]);
});

test('a backup that takes over an hour gets more time in the next attempt', async () => {
  const { clock, saved, schedulers, stop } = await cluster({ everyMs: 6 * hour, takesMs: 1.1 * hour });
  for (const other of schedulers.slice(1)) await other.stop();
  await clock.advance(2.5 * hour);
  assert.equal(saved, ['one']);
  await stop();
});

test('a resumed state keeps its time and gets no record from a changed inventory; a request resumes nothing', async () => {
  for (const isChanged of [false, true]) {
    const clock = new ManualClock();
    const { store } = await storeOfOne();
    const savedMs = clock.wallMs() - 10 * minute;
    const name = backupName(savedMs, '01234567');
    const updates: PointUpdate[] = [];
    const run = async ({ staging }: BackupTask, content: AsyncIterable<Uint8Array>) => {
      if (!staging) updates.push((await json(content)) as PointUpdate);
      return staging?.mayResume ? { resumed: { name, note: isChanged ? 'other' : staging.note } } : {};
    };
    const scheduler = new BackupScheduler({
      nodeName: 'one',
      records: new StoredBackupRecords(store),
      run: run as BackupSchedulerOptions['run'],
      stagingDir: '/staged',
      settings: { place: { to: '/nas', onRootDisk: false, s3: { addressing: 'auto' } }, everyMs: hour, keep: 3 },
      clusterId: async () => '01234567',
      inventory: noInventory,
      snapshot: async () => (async function* () {})(),
      clock,
      random: systemRandom,
      logger: silentLogger,
    });

    scheduler.start();
    await clock.advance(minute);
    const { last } = backupStateIn(store);
    assert.equal(
      [last?.name, last?.savedMs, updates.map(({ added }) => added?.name)],
      [name, savedMs, [isChanged ? undefined : name]],
    );
    assert.is((await scheduler.now()).savedMs, clock.wallMs());
    await scheduler.stop();
  }
});

test('a partitioned node gives up before another takes over, and removes nothing', async () => {
  const { clock, cut, busy, overlaps, saved, pruned, stop } = await cluster({ everyMs: hour, takesMs: 10 * minute });
  await clock.until(() => busy.size > 0, 'the first backup is begun');
  const [first = ''] = busy;
  cut.add(first);
  await clock.until(() => saved.length > 0, 'another node has made it', 20 * minute);
  assert.not.equal(saved, [first]);
  await clock.advance(minute);
  assert.equal([overlaps, pruned.includes(first)], [[], false]);
  await stop();
});

test('when one node fails the next tries at once; the status shows why, and what is overdue', async () => {
  const { clock, fails, saved, news, stop } = await cluster({ everyMs: hour, takesMs: 1_000 });
  fails.set('one', 'not mounted').set('two', 'not mounted');
  await clock.until(() => saved.length > 0, 'the third node has made one');
  assert.equal(saved, ['three']);
  fails.set('three', 'full');
  const text = async () => {
    const backups = backupStatus({ ...(await news()), key: { recipient: null, sinceMs: 0 } }, clock.wallMs());
    return statusText({ nodeName: 'a', pid: 1, backups }).split('\n').slice(1, -1);
  };
  assert.match((await text()).join('\n'), /^backups: next due 2030-01-01 01:00 UTC; .* 00:00 UTC by three to \/nas$/);
  await clock.advance(2 * hour);
  const [first = '', ...problems] = await text();
  assert.match(first, /^backups: OVERDUE since 2030-01-01 01:00 UTC; /);
  assert.equal(problems, ['  FAILED on one: not mounted', '  FAILED on three: full', '  FAILED on two: not mounted']);
  await stop();
});

test('unencrypted backups are reported until an explicit choice is made', async () => {
  const { store, put } = await storeOfOne();
  const signal = new AbortController().signal;
  const makers = [{ nodeName: 'one', to: '/nas', everyMs: hour, sinceMs: 0 }];
  const reported = () => {
    const status = backupStatus({ ...backupStateIn(store), makers }, 0);
    const items = unencryptedBackups(status);
    const findings = examineProblems({ items, more: 0, unknown: [] }).filter(({ about }) => about === 'backups');
    return [backupLines(status).length, items.length, findings.length];
  };
  assert.equal(reported(), [2, 1, 1]);
  assert.equal(unencryptedBackups({ makers: [] }), []);
  const { recipient } = await newRecoveryKey();
  const set = (requested: Record<string, unknown>) =>
    setBackupKey(store, requested, 5, signal).then(
      (key) => key.recipient,
      ({ code }) => code,
    );
  for (const bad of [{ recipient }, { revision: 0 }, { recipient: `${recipient.slice(0, -1)}1`, revision: 0 }])
    assert.is(await set(bad), 400);
  assert.is(await set({ recipient, revision: 0 }), recipient);
  assert.equal(reported(), [1, 0, 0]);
  assert.is(await set({ recipient: '', revision: 0 }), 409);
  const { revision, ...key } = await currentBackupKey(store, signal);
  assert.equal(key, { recipient, sinceMs: 5 });
  await put('/unrelated', Buffer.from('x'));
  assert.is(await set({ recipient: '', revision }), null);
  assert.equal(reported(), [1, 0, 0]);
});

test('a backup passes to its target whether an encryption choice was made', async () => {
  const { clock, store, saved, decided, stop } = await cluster({ everyMs: hour, takesMs: 1_000 });
  await clock.until(() => saved.length > 0, 'the first is made');
  await setBackupKey(store, { recipient: '', revision: 0 }, 5, new AbortController().signal);
  await clock.until(() => saved.length > 1, 'the second is made', 2 * hour);
  assert.equal(decided, [false, true]);
  await stop();
});

test('a person can have one made at any time, through a worker as well', async () => {
  const { clock, saved, schedulers, busy, news, stop } = await cluster({ everyMs: hour, takesMs: 5_000 });
  await clock.until(() => saved.length > 0 && busy.size === 0, 'the first is made');
  await clock.advance(minute);
  const pending = schedulers[1]!.now();
  await clock.advance(minute);
  assert.is((await pending).nodeName, 'two');
  assert.is((await news()).last?.savedMs, (await pending).savedMs);

  const routes = recordHandlers({ read: news } as never, clock, noInventory);
  const relay = {
    call: (name: keyof typeof routes, body: never, signal: AbortSignal) => routes[name](body, signal),
  };
  const records = remoteBackupRecords(relay as never);
  assert.equal(await records.read(new AbortController().signal), await news());
  await stop();
});

test("a worker gets another node's lease only after the control plane has seen it expire", async () => {
  const clock = new ManualClock();
  const { signal } = new AbortController();
  const stored = new StoredBackupRecords((await storeOfOne()).store);
  const handlers = recordHandlers(stored, clock, noInventory);
  const worker = remoteBackupRecords({
    call: (_: unknown, body: never) => handlers['POST /cluster/backups'](body, signal),
  } as never);
  const held = (beat: number) => ({ nodeName: 'one', id: 'a', beat });
  const own = { nodeName: 'worker', id: 'b', beat: 0 };
  const take = (beat: number) => worker.moveTurn({ from: held(beat), to: own }, signal);
  await stored.moveTurn({ to: held(0) }, signal);
  assert.is(await take(0), false);
  assert.is(await take(1), false);
  await clock.advance(2 * minute);
  await stored.moveTurn({ from: held(0), to: held(1) }, signal);
  assert.equal((await worker.read(signal)).turn, held(1));
  await clock.advance(minute);
  assert.is(await take(1), false, 'the renewal has restarted the wait');
  await clock.advance(minute / 2);
  assert.is(await take(1), true);
  assert.is(await worker.moveTurn({ from: own, to: { ...own, beat: 1 } }, signal), true, 'it renews its own lease at once');
});

test('changed settings apply at once: another target, none, and one again', async () => {
  const { clock, saved, schedulers, news, stop } = await cluster({ everyMs: hour, takesMs: 1_000 });
  await clock.until(() => saved.length > 0, 'the first is made');
  const makers = async () => (await news()).makers.map(({ to, everyMs }) => `${to} ${everyMs / minute}`);
  const applySettings = async (to: string | undefined, every: number) => {
    const backupTarget = to === undefined ? undefined : { to, onRootDisk: false, s3: { addressing: 'auto' as const } };
    for (const scheduler of schedulers) scheduler.follow(backupTarget && { place: backupTarget, everyMs: every, keep: 3 });
    await clock.advance(1_000);
  };
  await applySettings('s3://other', 10 * minute);
  assert.equal(await makers(), Array(3).fill('s3://other 10'));
  await clock.until(() => saved.length > 1, 'the next is made by the new period', 11 * minute);
  await applySettings(undefined, 0);
  assert.equal(await makers(), []);
  const before = saved.length;
  await clock.advance(hour);
  assert.is(saved.length, before);
  await applySettings('/nas', hour);
  await clock.until(() => saved.length > before, 'an overdue one is made', minute);
  await stop();
});

test('a lower retention is applied at once, by one backup', async () => {
  const { clock, saved, pruned, schedulers, stop } = await cluster({ everyMs: hour, takesMs: 1_000 });
  for (const [keep, count] of [
    [3, 1],
    [9, 1],
    [1, 2],
  ] as const) {
    for (const scheduler of schedulers) scheduler.follow({ ...scheduler.settings!, keep });
    await clock.advance(5 * minute);
    assert.equal([saved.length, pruned.length], [count, count]);
  }
  await stop();
});

test('the node that made the last backup makes the next, since the others may lack the target', async () => {
  const { clock, saved, stop } = await cluster({ everyMs: 10 * minute, takesMs: 1_000 });
  await clock.advance(2 * hour);
  assert.equal([new Set(saved).size, saved.length > 10], [1, true]);
  await stop();
});

test('a manual backup waits until the same node has finished the scheduled one', async () => {
  const { clock, saved, overlaps, schedulers, busy, news, stop } = await cluster({ everyMs: hour, takesMs: 5_000 });
  await clock.until(() => busy.size > 0, 'the first is begun');
  const [name = ''] = busy;
  const pending = schedulers[names.indexOf(name)]!.now();
  await clock.advance(minute);
  assert.is((await pending).nodeName, name);
  assert.equal([saved, overlaps], [[name, name], []]);
  assert.ok((await news()).makers.every(({ problem }) => !problem));
  await stop();
});

test('a time in the future, which only a wrong clock writes, holds up no backup', () => {
  const maker = { nodeName: 'one', to: '/nas', everyMs: hour, sinceMs: 0 };
  const last = { name: 'x', to: '/nas', nodeName: 'one', savedMs: 100 * hour, bytes: 1 };
  const readRecord: BackupState = { makers: [maker], last };
  assert.is(backupStatus(readRecord, 10 * hour).nextMs, 10 * hour);
  assert.is(backupStatus({ makers: [], last }, 500 * hour).isOverdue, false);
});

test("the status drops a node's failure when another node has made a backup since", () => {
  const maker = { nodeName: 'one', to: '/nas', everyMs: hour, sinceMs: 0 };
  const failed = { ...maker, problem: { message: 'full', atMs: 2 * hour } };
  const makersAfter = (savedMs: number) =>
    backupStatus({ makers: [failed], last: { name: 'x', to: '/nas', nodeName: 'two', savedMs, bytes: 1 } }, 3 * hour).makers;
  assert.equal([makersAfter(hour), makersAfter(3 * hour)], [[failed], [maker]]);
});

test('volumes without a backup are reported, with the reason if their node makes none', () => {
  const volume = (name: string, node: string, savedMs?: number) => ({
    metadata: {
      name,
      creationTimestamp: new Date(0).toISOString(),
      annotations: { [backupWanted]: 'true', ...(savedMs === undefined ? {} : { [backedUp]: new Date(savedMs).toISOString() }) },
    },
    spec: { csi: localSource(name, node), claimRef: { namespace: 'default', name } },
    status: { phase: 'Bound' },
  });
  const volumes = [
    volume('fine', 'one', 9 * hour),
    volume('old', 'one', 8 * hour),
    volume('new', 'one'),
    volume('elsewhere', 'two', 9 * hour),
  ];
  const makers = [{ nodeName: 'one', to: '/nas', everyMs: hour, sinceMs: 0 }];
  const shared = overdueVolumes(volumes as object as PersistentVolume[], makers, 10 * hour, hour);
  assert.equal(
    shared.map(({ claim }) => claim),
    ['default/old', 'default/new'],
    'the cluster says where all nodes make backups',
  );
  const overdue = overdueVolumes(volumes as object as PersistentVolume[], makers, 10 * hour);
  const status = { ...backupStatus({ makers: [] }, 0), overdueVolumes: overdue };
  assert.equal(backupLines(status).slice(1), [
    'backups of 3 volumes: OVERDUE; kubectl describe pvc shows why',
    '  default/old on one: last backup 1970-01-01 08:00 UTC',
    '  default/new on one: never backed up',
    '  default/elsewhere on two: last backup 1970-01-01 09:00 UTC; backup.to is not set',
  ]);
});

test('the status shows a volume backup that has failed, until the volume has a later one', () => {
  const coverage = (savedMs: number) => {
    const annotations = {
      'kontiki.io/backup-failure': JSON.stringify({ error: 'no space', failedMs: 2_000 }),
      [backedUp]: new Date(savedMs).toISOString(),
    };
    const volume = {
      metadata: { name: 'v', annotations },
      spec: { claimRef: { namespace: 'a', name: 'b' } },
      status: { phase: 'Bound' },
    };
    return volumeCoverage([volume as object as PersistentVolume]);
  };

  assert.equal(
    [coverage(1_000).failedVolumes, coverage(3_000).failedVolumes],
    [[{ claim: 'a/b', message: 'no space' }], undefined],
  );
  assert.match(backupLines({ makers: [], isOverdue: false, ...coverage(1_000) }).join(), 'no space');
});

test('a name has the time and the cluster', () => {
  const name = backupName(Date.UTC(2030, 0, 3), '01234567-89');
  assert.equal([name, backupOf(name)?.savedAt], ['2030-01-03T000000Z-01234567.snapshot', '2030-01-03T00:00:00Z']);
});

test('a node that cannot confirm its lease removes nothing, although the lease has not expired yet', async () => {
  const { clock, cut, busy, saved, pruned, stop } = await cluster({ everyMs: hour, takesMs: 1_000 });
  await clock.until(() => busy.size > 0, 'the first backup is begun');
  for (const name of names) cut.add(name);
  await clock.advance(10_000);
  await stop();
  assert.equal([saved.length, pruned], [1, []]);
});

test('a node whose lease another has taken removes nothing, although it can still read the records', async () => {
  const { clock, store, busy, saved, pruned, news, stop } = await cluster({ everyMs: hour, takesMs: 1_000 });
  await clock.until(() => busy.size > 0, 'the first backup is begun');
  const takeover = { from: (await news()).turn, to: { nodeName: 'four', id: 'taken', beat: 0 } };
  assert.ok(await new StoredBackupRecords(store).moveTurn(takeover, new AbortController().signal));

  await clock.advance(5_000);
  await stop();
  assert.equal([saved.length, pruned], [1, []]);
});

test.run();

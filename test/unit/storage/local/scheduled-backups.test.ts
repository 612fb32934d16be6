/** When a node backs up its local volumes, as their PVCs request. The disk and the backup target are recording fakes. */

import * as assert from 'uvu/assert';
import type { Hold } from '../../../../src/backup/hold.ts';
import { type BackupSettings, TargetError } from '../../../../src/backup/target.ts';
import { timedName } from '../../../../src/backup/timed-name.ts';
import { claimDir } from '../../../../src/backup/volumes/catalog.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import { delay } from '../../../../src/lib/time/clock.ts';
import type { Client } from '../../../../src/machinery/client/client.ts';
import { Informer } from '../../../../src/machinery/client/informer.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../src/machinery/kinds/kind-types.ts';
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import { persistentVolumeClaims, persistentVolumes, pods } from '../../../../src/machinery/resources/resources.ts';
import {
  backedUp,
  backupChange,
  backupErrorOf,
  backupHoldOf,
  backupProgress,
  backupRequest,
  backupResponseOf,
  backupRetry,
  backupSeries,
  backupTargetMissing,
  backupWanted,
  damagedBackupsOf,
} from '../../../../src/machinery/volumes/backups.ts';
import { localSize, localSource } from '../../../../src/machinery/volumes/local.ts';
import { moveTarget } from '../../../../src/machinery/volumes/moving.ts';
import type { CaptureListeners } from '../../../../src/storage/capture/run-capture.ts';
import type { BackupTask, PruneTask } from '../../../../src/storage/capture/tasks.ts';
import { ScheduledBackups } from '../../../../src/storage/local/scheduled-backups.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { testRegistry } from '../../api/widgets.ts';

const hour = 3_600_000;
const accessModes = ['ReadWriteOnce'];
const capacity = { storage: '1' };
const volumeOf = (name: string, node: string, annotations: Record<string, string>) => ({
  metadata: { name, annotations: { [localSize]: '1', ...annotations } },
  spec: {
    accessModes,
    capacity,
    csi: localSource(name, node),
    claimRef: { namespace: 'default', name: `claim-${name}`, uid: name },
  },
  status: { phase: 'Bound' },
});

interface Failures {
  with?: string;
  /** A target, or the prefix of PVC names. */
  hung?: string;
  /** How long the volume of each of these PVCs takes to read, in minutes. */
  reading?: Record<string, number>;
  isUnmounted?: boolean;
  removing?: string;
  damaged?: string[];
  hold?: Hold;
}

async function createBound(client: Client, volume: ReturnType<typeof volumeOf>): Promise<void> {
  const created = await client.create<PersistentVolume>(persistentVolumes, volume);
  await client.update(persistentVolumes, { ...created, status: volume.status }, { subresource: 'status' });
}

async function node(
  settings: (Partial<BackupSettings> & { everyMs: number; to?: string }) | undefined,
  work: (parts: {
    client: Client;
    clock: ManualClock;
    saved: string[];
    /** The id of each backup, and the reason that was logged for its retention. */
    series: { id: string; reason: unknown }[];
    reported: string[];
    tasks: BackupTask[];
    prunings: PruneTask[];
    fail: Failures;
    /** The number of captures. */
    running: { now: number; most: number };
    /** The last one wins. */
    recipients: (string | null)[];
  }) => Promise<void>,
): Promise<void> {
  const [clock, random, stop] = [new ManualClock(), seededRandom(1), new AbortController()];
  const { client } = await testRegistry();
  const volumes = new Informer({ client, resource: persistentVolumes, clock, random, logger: silentLogger });
  const [saved, reported, fail] = [[] as string[], [] as string[], {} as Failures];
  const recipients: (string | null)[] = [];
  const series: { id: string; reason: unknown }[] = [];
  let reason: unknown;
  const tasks: BackupTask[] = [];
  const prunings: PruneTask[] = [];
  const capture = async (task: BackupTask | PruneTask, signal: AbortSignal, listeners?: CaptureListeners) => {
    const savedMs = clock.wallMs();
    if (task.type === 'prune') {
      prunings.push(task);
      return { savedMs, sizes: [], pauseMs: 0, spooledBytes: 0, retries: [], holds: [fail.hold ?? null] };
    }

    const { ids, encryption, ...claim } = task.volumes[0]!.series;
    tasks.push(task);
    series.push({ id: ids[1]!, reason });
    if (fail.with) listeners?.onRetry?.(fail.with);
    const totalBytes = fail.reading?.[claim.claim] ?? 0;
    for (let doneBytes = 5; doneBytes <= totalBytes; doneBytes += 5) {
      await delay(clock, 5 * 60_000, signal);
      listeners?.onProgress?.({ volume: 0, doneBytes, totalBytes });
    }
    await delay(
      clock,
      [task.place.to, claim.claim].some((name) => fail.hung && name.startsWith(fail.hung)) ? 24 * hour : 60_000,
      signal,
    );
    if (fail.isUnmounted) throw new TargetError('NoRepository', 'empty');
    if (fail.with) throw new Error(fail.with);

    saved.push(task.isUndecided ? claimDir(claim) : `${claimDir(claim)} for ${encryption?.recipient ?? 'everybody'}`);
    const backups = task.volumes.map(() => ({ name: 'x', storedBytes: 1, unremoved: fail.removing, damaged: fail.damaged }));
    return {
      savedMs,
      sizes: [],
      pauseMs: 0,
      spooledBytes: 0,
      retries: [],
      backups,
      holds: [fail.hold ?? null],
      repository: { location: task.place.to, id: 'first' },
    };
  };
  const captures = { now: 0, most: 0 };
  const counted: typeof capture = (...args) => {
    captures.most = Math.max(captures.most, ++captures.now);
    return capture(...args).finally(() => captures.now--);
  };
  const backups = new ScheduledBackups({
    settings: async () =>
      settings && { keep: 3, ...settings, place: { to: settings.to ?? '/nas', onRootDisk: false, s3: { addressing: 'auto' } } },
    disk: {
      snapshots: {
        capture: (_handles, task, signal, listeners) => counted(task as BackupTask, signal, listeners),
        mayOverlap: async (handles) => handles.every((handle) => handle.startsWith('small')),
      },
    },
    client,
    recipient: async () => recipients.at(-1),
    nodeName: 'one',
    volumes,
    annotate: async ({ metadata }, annotations) => {
      await client.patch(persistentVolumes, metadata.name, 'merge', { metadata: { annotations } });
    },
    warn: (volume, reason, message) => reported.push(`${volume.metadata.name} ${reason}: ${message}`),
    clock,
    logger: { ...silentLogger, info: (fields: { reason?: unknown }) => (reason = fields.reason) } as never,
  });
  const running = volumes.start(stop.signal);
  const ended = backups.run(stop.signal);
  await work({ prunings, tasks, client, clock, saved, series, reported, fail, recipients, running: captures });
  stop.abort(new Error('end of test'));
  await Promise.all([running, ended]);
}

test("this node's volumes whose PVCs request it are backed up in each period", async () => {
  await node({ everyMs: hour }, async ({ client, clock, saved, reported, fail }) => {
    await createBound(client, volumeOf('a', 'one', { [backupWanted]: 'true' }));
    await createBound(client, volumeOf('b', 'two', { [backupWanted]: 'true' }));
    await createBound(client, volumeOf('c', 'one', { [backupWanted]: 'false' }));
    await clock.advance(2.5 * hour);
    assert.equal(saved, ['volumes/default/claim-a', 'volumes/default/claim-a', 'volumes/default/claim-a']);
    const { metadata } = await client.get(persistentVolumes, 'a');
    assert.match(metadata.annotations?.[backedUp] ?? '', /^2030-01-01T02:0/);
    fail.removing = 'forbidden';
    await clock.until(() => reported.length > 0, 'it is reported', hour);
    assert.equal(reported.splice(0), [
      'a BackupFailed: The volume was backed up, but its old backups could not be pruned: forbidden',
    ]);
    await clock.advance(hour / 2);
    assert.equal([saved.length, reported], [4, []]);
    fail.with = 'full';
    await clock.until(() => reported.length > 1, 'it is tried again', hour);
    assert.equal(new Set(reported), new Set(['a BackupFailed: Volume backup failed: full']));
  });
});

test('retention is logged with its reason, and a volume that was imported leaves the earlier backups alone', async () => {
  await node({ everyMs: hour }, async ({ client, clock, series }) => {
    await createBound(client, volumeOf('a', 'one', { [backupWanted]: 'true' }));
    await clock.advance(hour / 2);
    await client.patch(persistentVolumes, 'a', 'merge', { metadata: { annotations: { [backupSeries]: 'drill' } } });
    await clock.advance(hour);
    // The id that earlier releases gave this volume.
    assert.equal(series[0], { id: 'ca978112', reason: { type: 'retention', setting: 'backup.keep' } });
    assert.is(new Set(series.map(({ id }) => id)).size, 2);
  });
});

test('each backup is encrypted for the key that the cluster has then', async () => {
  await node({ everyMs: hour }, async ({ client, clock, saved, recipients }) => {
    await createBound(client, volumeOf('a', 'one', { [backupWanted]: 'true' }));
    for (const recipient of ['first', 'second', null]) {
      recipients.push(recipient);
      await clock.advance(hour);
    }
    const dir = 'volumes/default/claim-a';
    assert.equal([...new Set(saved)], [`${dir} for first`, `${dir} for second`, `${dir} for everybody`]);
  });
});

test('a backup stops when its volume is to move, and a missing backup target is reported on the PVC', async () => {
  await node({ everyMs: hour }, async ({ client, clock, saved, reported }) => {
    await createBound(client, volumeOf('a', 'one', { [backupWanted]: 'true' }));
    await clock.advance(40_000);
    await client.patch(persistentVolumes, 'a', 'merge', { metadata: { annotations: { [moveTarget]: 'two' } } });
    await clock.advance(hour);
    assert.equal([saved, reported], [[], []]);
  });
  await node(undefined, async ({ client, clock, reported }) => {
    await createBound(client, volumeOf('a', 'one', { [backupWanted]: 'true' }));
    await clock.advance(60_000);
    assert.equal(reported, [
      'a BackupFailed: Volume backup failed: backup.to is not set; to set it: kontiki setup backups TARGET',
    ]);
  });
});

test("the volume mirrors its PVC's backup settings, including their removal", () => {
  const volume = volumeOf('a', 'one', {}) as object as PersistentVolume;
  const claim = (annotations: Record<string, string>, volumeName = 'a') =>
    ({ metadata: { name: 'claim-a', annotations }, spec: { volumeName } }) as PersistentVolumeClaim;
  assert.equal(backupChange(volume, claim({ [backupWanted]: 'true' })), { [backupWanted]: 'true' });
  assert.is(backupChange(volume, claim({ [backupWanted]: 'true' }, 'another')), undefined);
  assert.is(backupChange(volume, claim({})), undefined);
  const saved = volumeOf('a', 'one', { [backupWanted]: 'true' }) as object as PersistentVolume;
  assert.equal(backupChange(saved, claim({})), { [backupWanted]: null });

  assert.equal(backupChange(volume, claim({ [backupRequest]: '1' })), { [backupRequest]: '1' });
  assert.equal(backupChange(volume, claim({}), true), { [backupWanted]: 'true' });
  assert.equal(backupChange(saved, claim({ [backupWanted]: 'false' }), true), { [backupWanted]: 'false' });
  const ownerReferences = [{ apiVersion: 'v1', kind: 'Pod', name: 'claim', uid: '1' }];
  assert.is(backupChange(volume, { ...claim({}), metadata: { name: 'claim-a', ownerReferences } }, true), undefined);
});

test('volumes that share pods are backed up together', async () => {
  await node({ everyMs: hour }, async ({ client, clock, tasks }) => {
    for (const name of ['ab', 'bc', 'd']) {
      const volumes = [...name].map((each) => ({ name: each, persistentVolumeClaim: { claimName: `claim-${each}` } }));
      await client.create<Pod>(
        pods,
        { metadata: { name }, spec: { nodeName: 'one', containers: [{ name: 'main', image: 'app' }], volumes } },
        { namespace: 'default' },
      );
    }
    for (const name of 'abcd') await createBound(client, volumeOf(name, 'one', { [backupWanted]: 'true' }));

    await clock.advance(hour / 2);
    const groups = tasks.map(({ volumes }) => volumes.map(({ about }) => about.claim));
    assert.equal(groups, [['claim-a', 'claim-b', 'claim-c'], ['claim-d']]);
  });
});

test("each request gets one backup at once, with the PVC's metadata, and an answer", async () => {
  await node({ everyMs: hour }, async ({ client, clock, tasks, fail }) => {
    const metadata = {
      name: 'claim-a',
      labels: { app: 'db' },
      annotations: { own: 'x', 'pv.kubernetes.io/bind-completed': 'yes' },
    };
    const claim = await client.create<PersistentVolumeClaim>(
      persistentVolumeClaims,
      { metadata, spec: { accessModes, resources: { requests: capacity } } },
      { namespace: 'default' },
    );
    const volume = volumeOf('a', 'one', { [backupRequest]: '1' });
    volume.spec.claimRef.uid = claim.metadata.uid!;
    await createBound(client, volume);
    const current = () => client.get(persistentVolumes, 'a');

    await clock.advance(3_000);
    assert.is((await current()).metadata.annotations?.[backupProgress], '0%');
    await clock.advance(2 * hour);
    assert.equal(backupResponseOf(await current()), { request: '1', name: 'x', storedBytes: 1 });
    const { labels, annotations } = tasks[0]?.volumes[0]?.claim ?? {};
    assert.equal([labels, annotations], [{ app: 'db' }, { own: 'x' }]);

    fail.with = 'full';
    await client.patch(persistentVolumes, 'a', 'merge', { metadata: { annotations: { [backupRequest]: '2' } } });
    await clock.advance(2 * hour);
    assert.equal(backupResponseOf(await current()), { request: '2', error: 'full' });
    assert.is(backupErrorOf(await current()), 'full');
    assert.equal([tasks.length, (await current()).metadata.annotations?.[backupProgress]], [2, undefined]);
  });
});

test('a volume records what its scheduled backup retries, and then its failure until a backup succeeds', async () => {
  await node({ everyMs: hour }, async ({ client, clock, tasks, fail }) => {
    const recorded = async () => {
      const volume = await client.get(persistentVolumes, 'a');
      return [volume.metadata.annotations?.[backupRetry], backupErrorOf(volume)];
    };
    fail.with = 'full';
    await createBound(client, volumeOf('a', 'one', { [backupWanted]: 'true' }));
    await clock.until(() => tasks.length > 0, 'a backup starts', hour);
    await clock.advance(1_000);
    assert.equal(await recorded(), ['full', undefined]);

    await clock.advance(60_000);
    assert.equal(await recorded(), [undefined, 'full']);

    delete fail.with;
    await clock.advance(hour);
    assert.equal(await recorded(), [undefined, undefined]);
  });
});

test('backups are verified on their own schedule, and the volume records the damage and the salt', async () => {
  await node({ everyMs: hour, verifyEveryMs: 2.5 * hour }, async ({ client, clock, tasks, fail, recipients }) => {
    recipients.push('key');
    fail.damaged = ['old'];
    await createBound(client, volumeOf('a', 'one', { [backupWanted]: 'true' }));
    await clock.advance(hour / 2);
    assert.equal(damagedBackupsOf(await client.get(persistentVolumes, 'a')), ['old']);

    fail.damaged = undefined;
    await clock.advance(3 * hour);
    const series = tasks.map(({ volumes }) => volumes[0]!.series);
    assert.equal(
      series.map(({ verifies }) => verifies),
      [true, false, false, true],
    );
    assert.equal(
      series.map(({ knownDamaged }) => knownDamaged),
      [[], ['old'], [], []],
    );
    assert.is(new Set(series.map(({ encryption }) => encryption?.salt)).size, 1);
  });
});

const minute = 60_000;

test('a change of the target ends a hung backup, and its request is answered from the new target', async () => {
  const settings = { everyMs: hour, to: '/nas' };
  await node(settings, async ({ client, clock, tasks, fail, reported }) => {
    fail.hung = '/nas';
    await createBound(client, volumeOf('a', 'one', { [backupRequest]: '1' }));
    await clock.advance(minute);

    settings.to = '/new';
    await clock.advance(1.5 * minute);
    assert.equal([tasks.map(({ place }) => place.to), reported], [['/nas', '/new'], []]);
    assert.is(backupResponseOf(await client.get(persistentVolumes, 'a'))?.name, 'x');
  });
});

test('a volume whose backup takes hours does not block the others, and is not started twice', async () => {
  await node({ everyMs: hour }, async ({ client, clock, tasks, fail }) => {
    fail.hung = 'claim-a';
    for (const name of 'abc') await createBound(client, volumeOf(name, 'one', { [backupWanted]: 'true' }));
    await clock.advance(1.5 * hour);
    assert.is(tasks.map(({ volumes }) => volumes[0]?.about.claim.at(-1)).join(''), 'abcbc');
  });
});

for (const slow of [2, 5]) {
  test(`${slow} slow backups do not block another volume, and the first two are never interrupted`, async () => {
    await node({ everyMs: hour }, async ({ client, clock, tasks, saved, fail, reported }) => {
      fail.hung = 'claim-a';
      const names = [...Array.from({ length: slow }, (_, index) => `a${index}`), 'b'];
      for (const name of names) await createBound(client, volumeOf(name, 'one', { [backupWanted]: 'true' }));
      await clock.advance(3 * hour);

      const starts = names.map((name) => tasks.filter(({ volumes }) => volumes[0]?.about.claim === `claim-${name}`).length);
      assert.equal([starts.slice(0, 2), starts.includes(0), reported], [[1, 1], false, []]);
      assert.ok(saved.length >= 2);
    });
  });
}

const request = (client: Client, name: string, value: string) =>
  client.patch(persistentVolumes, name, 'merge', { metadata: { annotations: { [backupRequest]: value } } });
const claimsOf = (tasks: BackupTask[]) => tasks.map(({ volumes }) => volumes.map(({ about }) => about.claim.slice(6)).join('+'));

test('ten requested small volumes are backed up at once, and a large one runs alone', async () => {
  await node({ everyMs: hour }, async ({ client, clock, tasks, saved }) => {
    const small = Array.from({ length: 12 }, (_, index) => `small${10 + index}`);
    for (const name of [...small, 'tall0', 'tall1', 'small9'])
      await createBound(client, volumeOf(name, 'one', { [backupRequest]: '1' }));

    const running: string[] = [];
    for (await clock.advance(minute / 2); saved.length < 15; await clock.advance(minute))
      running.push(claimsOf(tasks.splice(0)).sort().join());
    assert.equal(running, [small.slice(0, 10).join(), 'small20,small21', 'tall0', 'tall1', 'small9']);
  });
});

test('scheduled backups of small volumes go in turn', async () => {
  await node({ everyMs: hour }, async ({ client, clock, tasks }) => {
    for (const name of ['small0', 'small1']) await createBound(client, volumeOf(name, 'one', { [backupWanted]: 'true' }));
    await clock.advance(minute);
    assert.equal(claimsOf(tasks), ['small0']);
  });
});

test('small backups that hang neither block another volume nor pile up', async () => {
  await node({ everyMs: hour }, async ({ client, clock, tasks, saved, fail, running }) => {
    fail.hung = 'claim-small';
    for (const name of [...Array.from({ length: 11 }, (_, index) => `small${index}`), 'tall'])
      await createBound(client, volumeOf(name, 'one', { [backupRequest]: '1' }));
    await clock.advance(hour);
    assert.equal([saved, running.most, running.now], [['volumes/default/claim-tall'], 10, 3]);
    assert.is(claimsOf(tasks).filter((claim) => claim === 'small0').length, 1);
  });
});

test('a request waits only for those of the other volumes of its pod', async () => {
  await node({ everyMs: hour }, async ({ client, clock, tasks }) => {
    const names = ['small0', 'small1', 'small2', 'small3'];
    const volumes = names.slice(1).map((name) => ({ name, persistentVolumeClaim: { claimName: `claim-${name}` } }));
    const spec = { nodeName: 'one', containers: [{ name: 'main', image: 'app' }], volumes };
    await client.create<Pod>(pods, { metadata: { name: 'app' }, spec }, { namespace: 'default' });
    for (const name of names) await createBound(client, volumeOf(name, 'one', {}));

    for (const name of names.slice(0, 3)) {
      await request(client, name, '1');
      await clock.advance(500);
      assert.equal(claimsOf(tasks), ['small0']);
    }
    await clock.advance(2_000);
    assert.equal(claimsOf(tasks), ['small0', 'small1+small2']);
  });
});

test('a request during a backup gets the next one, in a later second', async () => {
  await node({ everyMs: hour }, async ({ client, clock, tasks, saved }) => {
    await createBound(client, volumeOf('small', 'one', { [backupRequest]: '1' }));
    await clock.advance(minute / 4);
    await request(client, 'small', '2');
    await clock.advance(minute * 0.75 + 500);
    assert.equal([saved.length, tasks.length], [1, 1]);
    await clock.advance(1_000);
    assert.is(tasks.length, 2);
  });
});

test('a volume that takes several turns to read is backed up beside slow ones', async () => {
  await node({ everyMs: hour }, async ({ client, clock, saved, fail }) => {
    fail.hung = 'claim-a';
    fail.reading = { 'claim-b': 35 };
    for (const name of ['a0', 'a1', 'a2', 'b']) await createBound(client, volumeOf(name, 'one', { [backupWanted]: 'true' }));
    await clock.advance(3 * hour);
    assert.equal(saved, ['volumes/default/claim-b']);
  });
});

test('a new recovery key or target makes one backup due, whatever the clocks say', async () => {
  const settings = { everyMs: hour, to: '/nas', keySinceMs: 2 };
  await node(settings, async ({ client, clock, saved }) => {
    await createBound(client, volumeOf('a', 'one', { [backupWanted]: 'true' }));
    for (const change of [{}, { keySinceMs: 1 }, { keySinceMs: clock.wallMs() + 9 * hour }, { to: '/new' }]) {
      Object.assign(settings, change);
      await clock.advance(5 * minute);
      assert.is(saved.splice(0).length, 1);
    }
  });
});

test('a volume expects the repository of its last backup, and reports it as missing until it is back', async () => {
  await node({ everyMs: hour }, async ({ client, clock, tasks, fail }) => {
    const missing = async () => (await client.get(persistentVolumes, 'a')).metadata.annotations?.[backupTargetMissing];
    await createBound(client, volumeOf('a', 'one', { [backupWanted]: 'true' }));
    await clock.advance(5 * minute);

    fail.isUnmounted = true;
    await client.patch(persistentVolumes, 'a', 'merge', { metadata: { annotations: { [backupRequest]: '1' } } });
    await clock.advance(2 * minute);
    assert.equal([tasks[1]?.place.known?.[0]?.isOwn, await missing()], [true, '/nas']);

    fail.isUnmounted = false;
    await clock.advance(7 * minute);
    assert.is(await missing(), undefined);
  });
});

test('backups are pruned when the retention changes and while backups fail, but not beside a running one', async () => {
  const settings = { everyMs: hour, keep: 3 };
  await node(settings, async ({ client, clock, prunings, fail }) => {
    const keptAfter = (ms: number) => clock.advance(ms).then(() => prunings.splice(0).map(({ retention }) => retention.keep));
    await createBound(client, volumeOf('a', 'one', { [backupWanted]: 'true' }));
    assert.equal(await keptAfter(2.5 * hour), []);

    settings.keep = 2;
    assert.equal(await keptAfter(minute), [2]);
    fail.with = 'unreadable';
    assert.equal(await keptAfter(2.5 * hour), [2]);
    fail.hung = '/nas';
    assert.equal(await keptAfter(3 * hour), []);
  });
});

test('failed backups share an attempt that the PV has beforehand; a hold is reported, and its acceptance starts a backup', async () => {
  const settings: Partial<BackupSettings> & { everyMs: number } = { everyMs: 24 * hour };
  await node(settings, async ({ client, clock, tasks, saved, fail }) => {
    const hold = async () => backupHoldOf(await client.get<PersistentVolume>(persistentVolumes, 'a'));
    fail.with = 'killed';
    await createBound(client, volumeOf('a', 'one', { [backupWanted]: 'true' }));
    await clock.until(() => tasks.length === 2, 'the second attempt', hour);
    fail.with = undefined;
    fail.hold = { reason: 'Foreign', file: timedName(clock.wallMs(), '01234567', 'volume') };
    await clock.advance(hour);
    assert.equal([saved.length, await hold()], [1, fail.hold]);

    fail.hold = undefined;
    settings.guard = { clusterId: '', accepted: { Foreign: clock.wallMs() } };
    await clock.advance(hour);
    assert.equal([saved.length, await hold()], [2, undefined]);

    const [first, second, third] = tasks.map(({ volumes }) => volumes[0]!.series.attempt);
    assert.equal(
      [second, third === first, tasks.map(({ memories }) => memories?.[0]?.attempt)],
      [first, false, [undefined, first, undefined]],
    );
  });
});

test.run();

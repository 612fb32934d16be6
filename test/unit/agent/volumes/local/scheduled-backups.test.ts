/** When a node backs up its local volumes, as their PVCs request. The disk and the backup target are recording fakes. */
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { VolumeBackupTask } from '../../../../../src/agent/volumes/local/backup-process.ts';
import { ScheduledBackups } from '../../../../../src/agent/volumes/local/scheduled-backups.ts';
import { delay } from '../../../../../src/lib/clock.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';
import { seededRandom } from '../../../../../src/lib/random.ts';
import { Informer } from '../../../../../src/machinery/client/informer.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../../src/machinery/kind-types.ts';
import { persistentVolumes } from '../../../../../src/machinery/resources.ts';
import { backedUp, backupChange, backupSeries, backupWanted } from '../../../../../src/machinery/volumes/backups.ts';
import { localSize, localSource } from '../../../../../src/machinery/volumes/local.ts';
import { moveTarget } from '../../../../../src/machinery/volumes/moving.ts';
import { ManualClock } from '../../../../support/manual-clock.ts';
import { MemoryClient } from '../../../machinery/client/memory-client.ts';

const hour = 3_600_000;
const volumeOf = (name: string, node: string, annotations: Record<string, string>) => ({
  metadata: { name, annotations: { [localSize]: '1', ...annotations } },
  spec: { csi: localSource(name, node), claimRef: { namespace: 'default', name: `claim-${name}`, uid: name } },
  status: { phase: 'Bound' },
});

async function node(
  settings: { everyMs: number } | undefined,
  work: (parts: {
    client: MemoryClient;
    clock: ManualClock;
    saved: string[];
    /** The id of each backup, and the reason that was logged for its retention. */
    series: { id: string; reason: unknown }[];
    reported: string[];
    fail: { with?: string; removing?: string };
    /** The last one wins. */
    recipients: (string | null)[];
  }) => Promise<void>,
): Promise<void> {
  const [clock, random, stop] = [new ManualClock(), seededRandom(1), new AbortController()];
  const client = new MemoryClient({ clock, random });
  const volumes = new Informer({ client, resource: persistentVolumes, clock, random, logger: silentLogger });
  const [saved, reported, fail] = [[] as string[], [] as string[], {} as { with?: string; removing?: string }];
  const recipients: (string | null)[] = [];
  const series: { id: string; reason: unknown }[] = [];
  let reason: unknown;
  const backups = new ScheduledBackups({
    settings: async () =>
      settings && { ...settings, keep: 3, place: { to: '/nas', onRootDisk: false, s3: { addressing: 'auto' } } },
    disk: { snapshots: { take: async (handle: string) => `/missing/${handle}` } } as never,
    dataDir: '/agent',
    recipient: async () => recipients.at(-1),
    nodeName: 'one',
    volumes,
    annotate: async ({ metadata }, annotations) => {
      await client.patch(persistentVolumes, metadata.name, 'merge', { metadata: { annotations } });
    },
    warn: (volume, reason, message) => reported.push(`${volume.metadata.name} ${reason}: ${message}`),
    save: async ({ dir, id, owner, isUndecided }: VolumeBackupTask, signal) => {
      series.push({ id, reason });
      await delay(clock, 60_000, signal);
      if (fail.with) throw new Error(fail.with);
      saved.push(isUndecided ? dir : `${dir} for ${owner?.recipient ?? 'everybody'}`);
      return { name: 'x', bytes: 1, storedBytes: 1, ...(fail.removing && { unremoved: fail.removing }) };
    },
    clock,
    logger: { ...silentLogger, info: (fields: { reason?: unknown }) => (reason = fields.reason) } as never,
  });
  const running = volumes.start(stop.signal);
  const ended = backups.run(stop.signal);
  await work({ client, clock, saved, series, reported, fail, recipients });
  stop.abort(new Error('end of test'));
  await Promise.all([running, ended]);
}

test("this node's volumes whose PVCs request it are backed up in each period", async () => {
  await node({ everyMs: hour }, async ({ client, clock, saved, reported, fail }) => {
    await client.create<PersistentVolume>(persistentVolumes, volumeOf('a', 'one', { [backupWanted]: 'true' }));
    await client.create<PersistentVolume>(persistentVolumes, volumeOf('b', 'two', { [backupWanted]: 'true' }));
    await client.create<PersistentVolume>(persistentVolumes, volumeOf('c', 'one', { [backupWanted]: 'false' }));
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
    await client.create<PersistentVolume>(persistentVolumes, volumeOf('a', 'one', { [backupWanted]: 'true' }));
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
    await client.create<PersistentVolume>(persistentVolumes, volumeOf('a', 'one', { [backupWanted]: 'true' }));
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
    await client.create<PersistentVolume>(persistentVolumes, volumeOf('a', 'one', { [backupWanted]: 'true' }));
    await clock.advance(40_000);
    await client.patch(persistentVolumes, 'a', 'merge', { metadata: { annotations: { [moveTarget]: 'two' } } });
    await clock.advance(hour);
    assert.equal([saved, reported], [[], []]);
  });
  await node(undefined, async ({ client, clock, reported }) => {
    await client.create<PersistentVolume>(persistentVolumes, volumeOf('a', 'one', { [backupWanted]: 'true' }));
    await clock.advance(60_000);
    assert.equal(reported, [
      'a BackupFailed: Volume backup failed: backup.to is not set; to set it: kubectl edit clustersettings',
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
});

test.run();

/** What backups cost on a distant target: requests, and the round trips that follow one another. */
import { setImmediate } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { listPoints } from '../../../../src/backup/points/catalog.ts';
import { checkPoints } from '../../../../src/backup/points/check.ts';
import { missingVolumeBackups } from '../../../../src/backup/points/missing-volumes.ts';
import { writeRecord } from '../../../../src/backup/points/record-file.ts';
import { backupName, backupOf } from '../../../../src/backup/state-names.ts';
import type { BackupTarget } from '../../../../src/backup/target.ts';
import { listVolumeBackups } from '../../../../src/backup/volumes/catalog.ts';
import { IndexCache } from '../../../../src/backup/volumes/index-cache.ts';
import { verifyVolumes } from '../../../../src/cli/recovery/target-verify.ts';
import { Disk, MemoryTarget } from '../../../simulator/backups/target.ts';
import { test } from '../../../support/uvu.ts';
import { backUpImage, restoredImage } from '../../../support/volume-backups.ts';

/** All requests that wait get their responses together, which is one round trip. */
async function costOf(disk: Disk, work: (target: BackupTarget) => Promise<unknown>) {
  const cost = { requests: 0, roundTrips: 0, reads: [] as string[] };
  let responses: Promise<void> | undefined;
  const target = new MemoryTarget(disk, (call, path) => {
    if (call === 'answer') return undefined;
    cost.requests++;
    if (call === 'read') cost.reads.push(path);
    responses ??= setImmediate().then(() => {
      cost.roundTrips++;
      responses = undefined;
    });
    return responses;
  });
  await work(target);
  return cost;
}

const imageOf = (version: number) => Buffer.from(`version ${version}`);
const repeated = (paths: string[]) => paths.length - new Set(paths).size;

async function secondAndTwentieth(image: (second: number) => Buffer, keep?: number) {
  const disk = new Disk();
  const costs = [];
  for (let second = 1; second <= 20; second++) {
    const backUp = (target: BackupTarget) => backUpImage(target, second * 1_000, image(second), { keep });
    if (second === 2 || second === 20) costs.push(await costOf(disk, backUp));
    else await backUp(new MemoryTarget(disk));
  }
  return [costs[0]!, costs[1]!] as const;
}

test('a backup costs the same, however many are kept', async () => {
  for (const image of [() => imageOf(0), imageOf]) {
    const [second, twentieth] = await secondAndTwentieth(image);
    assert.equal([twentieth.requests, twentieth.roundTrips], [second.requests, second.roundTrips]);
  }
});

/** Three backups, and the manifest, pack and index page of each. */
async function threeBackups() {
  const disk = new Disk();
  const target = new MemoryTarget(disk);
  const backups = [];
  for (const second of [1, 2, 3]) {
    const before = new Set(disk.files.keys());
    const backup = await backUpImage(target, second * 1_000, imageOf(second));
    backups.push({ ...backup, files: [...new Set(disk.files.keys()).difference(before)] });
    assert.is(backups.at(-1)!.files.length, 3);
  }
  return { disk, target, backups };
}

const mishaps = {
  missing: (disk: Disk, path: string) => disk.files.delete(path),
  cut: (disk: Disk, path: string) => disk.files.set(path, disk.files.get(path)!.subarray(1)),
  flipped: (disk: Disk, path: string) => disk.files.set(path, Buffer.from(disk.files.get(path)!).reverse()),
};
const withSample = { sampleBytes: Number.MAX_SAFE_INTEGER };

for (const [mishap, position] of [
  ['missing', 0],
  ['cut', 0],
  ['cut', 2],
  ['flipped', 2],
] as const) {
  test(`the next backup notices each ${mishap} file of backup ${position + 1} of 3, and so does the one after it`, async () => {
    for (const file of [0, 1, 2]) {
      const { disk, target, backups } = await threeBackups();
      const { name, path, files } = backups[position]!;
      mishaps[mishap](disk, files[file]!);

      const options = mishap === 'flipped' ? withSample : {};
      const { damaged, vanished } = await backUpImage(target, 4_000, imageOf(4), options);
      assert.equal(damaged ?? vanished, [name]);
      if (disk.files.has(path)) assert.equal((await backUpImage(target, 5_000, imageOf(5), options)).damaged, [name]);
    }
  });
}

test('a sample or a verification finds corrupt content in older backups, and then all are checked', async () => {
  for (const options of [withSample, { verifies: true }]) {
    const { disk, target, backups } = await threeBackups();
    const older = backups.slice(0, 2);
    for (const { files } of older) mishaps.flipped(disk, files[0]!);
    assert.equal(
      (await backUpImage(target, 4_000, imageOf(4), options)).damaged,
      older.map(({ name }) => name),
    );
  }
});

test('a file that vanishes during a backup is noticed by the next one', async () => {
  const { disk, target, backups } = await threeBackups();
  const { name, files } = backups[0]!;
  await backUpImage(target, 4_000, imageOf(4), { beforeCommit: () => disk.files.delete(files[0]!) });
  assert.equal((await backUpImage(target, 5_000, imageOf(5))).damaged, [name]);
});

test('the intact files of an unread backup are not written again, and its corrupt ones are not reused', async () => {
  const { disk, backups } = await threeBackups();
  const [pack, page] = backups[0]!.files;
  mishaps.flipped(disk, page!);

  const written: string[] = [];
  const target = new MemoryTarget(disk, (call, path) => call === 'write' && written.push(path));
  const { path } = await backUpImage(target, 4_000, imageOf(1));
  assert.equal([written.includes(pack!), await restoredImage(target, path)], [false, imageOf(1)]);
});

test('pruning reads all kept backups, concurrently', async () => {
  const [second, twentieth] = await secondAndTwentieth(imageOf, 19);
  assert.ok(twentieth.requests <= second.requests + 4 * 18 + 20, `${twentieth.requests} requests`);
  assert.ok(twentieth.roundTrips <= second.roundTrips + 30, `${twentieth.roundTrips} round trips`);
});

test('pruning sees the damage that has happened during the backup', async () => {
  const disk = new Disk();
  const target = new MemoryTarget(disk);
  const oldest = await backUpImage(target, 1_000, imageOf(1));
  const kept = await backUpImage(target, 2_000, imageOf(2));
  await backUpImage(target, 3_000, imageOf(3), { keep: 2, beforeCommit: () => disk.files.set(kept.path, Buffer.from('{')) });
  assert.equal(await restoredImage(target, oldest.path), imageOf(1));
});

test('list and verify read each file once, concurrently', async () => {
  const [disk, claimCount, pointCount] = [new Disk(), 16, 8];
  const target = new MemoryTarget(disk);
  for (let second = 1; second <= pointCount; second++) {
    const volumes = [];
    for (let index = 0; index < claimCount; index++) {
      const claim = `data-${index}`;
      const { path } = await backUpImage(target, second * 1_000, imageOf(second), { claim, isHeld: true });
      volumes.push({ namespace: 'a', claim, series: [], group: claim, backup: path });
    }
    const name = backupName(second * 1_000, 'aaaaaaaa');
    disk.files.set(name, Buffer.from('state'));
    await writeRecord(target, { name, savedAt: backupOf(name)!.savedAt, cluster: 'aaaaaaaa', volumes, images: [], keys: [] });
  }

  const list = await costOf(disk, async (distant) => {
    const points = await checkPoints(distant, await listPoints(distant), { depth: 'sizes' });
    assert.is(points.filter(({ faults }) => faults.length === 0).length, pointCount);
  });
  const verify = await costOf(disk, async (distant) => {
    const [listed, cache] = [await listVolumeBackups(distant), new IndexCache(distant)];
    assert.equal(await missingVolumeBackups(distant, listed, [], cache), []);
    const backups = await verifyVolumes({ to: '', target: distant, cache }, listed, undefined, () => undefined);
    assert.is(backups.filter(({ valid }) => valid).length, claimCount * pointCount);
  });

  assert.is(repeated(list.reads) + repeated(verify.reads), 0);
  assert.ok(list.roundTrips <= 10, `${list.roundTrips} round trips`);
  assert.ok(verify.roundTrips <= 28, `${verify.roundTrips} round trips`);
});

test.run();

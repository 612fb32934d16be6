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

test('each kept backup of an unchanged volume adds one request, and few round trips', async () => {
  const [second, twentieth] = await secondAndTwentieth(() => imageOf(0));
  assert.is(twentieth.requests - second.requests, 18);
  assert.ok(twentieth.roundTrips <= second.roundTrips + 2, `${twentieth.roundTrips} round trips`);
});

test('each kept backup of a changing volume adds the reads of its manifest and its index page', async () => {
  const [second, twentieth] = await secondAndTwentieth(imageOf);
  assert.is(twentieth.requests - second.requests, 2 * 18);
  assert.ok(twentieth.roundTrips <= second.roundTrips + 4, `${twentieth.roundTrips} round trips`);
});

test('pruning reads the kept backups once more, concurrently', async () => {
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
  const [disk, claimCount, pointCount] = [new Disk(), 8, 8];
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
  assert.ok(verify.roundTrips <= 16, `${verify.roundTrips} round trips`);
});

test.run();

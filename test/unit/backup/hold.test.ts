/** A cluster and a copy of it share a directory. Both run the real tasks; only their memory is simulated. */
import { randomBytes, randomUUID } from 'node:crypto';
import * as assert from 'uvu/assert';
import { oneChunk } from '../../../src/backup/chunks.ts';
import { conflictMarkers, type Hold } from '../../../src/backup/hold.ts';
import { pointNames } from '../../../src/backup/points/record-file.ts';
import { measured } from '../../../src/backup/read-back.ts';
import { claimRepository } from '../../../src/backup/repository.ts';
import { backupName } from '../../../src/backup/state-names.ts';
import type { Acceptance, BackupTarget } from '../../../src/backup/target.ts';
import { DirectoryTarget } from '../../../src/backup/targets/directory.ts';
import { listVolumeBackups } from '../../../src/backup/volumes/catalog.ts';
import { stateHold, stateMemory } from '../../../src/cluster/backup/foreign-states.ts';
import { acceptanceOf } from '../../../src/cluster/backup/holds.ts';
import { runTask as runStateTask } from '../../../src/cluster/backup/linux/tasks.ts';
import { updatePoints } from '../../../src/cluster/backup/point-update.ts';
import type { BackupMemory } from '../../../src/machinery/volumes/backups.ts';
import type { LastBackup } from '../../../src/rpc/messages/backup.ts';
import { volumeHold } from '../../../src/storage/capture/backup-holds.ts';
import { runTask } from '../../../src/storage/capture/tasks.ts';
import { Disk, MemoryTarget } from '../../simulator/backups/target.ts';
import { test } from '../../support/uvu.ts';
import { backUpImage } from '../../support/volume-backups.ts';
import { withDir } from '../cluster/backup/recovery/cluster-files.ts';

const hourMs = 3_600_000;
const series = { namespace: 'a', claim: 'b', ids: ['01234567'] } as const;

interface Cluster {
  clusterId: string;
  accepted?: Acceptance;
  volume: BackupMemory;
  last?: Pick<LastBackup, 'name' | 'sha256' | 'points'>;
}

interface Mishaps {
  /** After the upload, before the cluster has noted it. */
  isKilled?: boolean;
  isRelease11?: boolean;
}

/** Each keeps one backup, and returns why it has not pruned. */
type BackUp = (target: BackupTarget, cluster: Cluster, hour: number, mishaps?: Mishaps) => Promise<Hold | undefined>;

const backUpVolume: BackUp = async (target, cluster, hour, { isKilled, isRelease11 } = {}) => {
  const { clusterId, volume: memory } = cluster;
  const { volumeUid, savedAt: lastSavedAt } = memory;
  if (!isRelease11) memory.attempt ??= randomUUID();
  const hold = await volumeHold(target, cluster, { series, memory }, hour * hourMs);

  const options = { keep: 1, isHeld: !!hold || isKilled, attempt: memory.attempt, lastSavedAt, about: { clusterId, volumeUid } };
  await backUpImage(target, hour * hourMs, randomBytes(16), options);
  if (!isKilled) cluster.volume = { volumeUid, savedAt: new Date(hour * hourMs).toISOString(), hold };
  return hold;
};

const backUpState: BackUp = async (target, cluster, hour, { isKilled } = {}) => {
  const { clusterId } = cluster;
  const name = backupName(hour * hourMs, clusterId);
  await stateHold(target, cluster, stateMemory(cluster.last), hour * hourMs);
  const state = await target.write(name, oneChunk(randomBytes(16)), measured);
  if (isKilled) return undefined;

  const last = { ...cluster.last, name, sha256: state.sha256 };
  const hold = await stateHold(target, cluster, stateMemory(last, false), hour * hourMs);
  const update = { added: { name, state }, inventory: { volumes: [], nodes: [], damaged: [] } };
  const { status } = await updatePoints(target, { clusterId, retention: { keep: 1 }, ...update }, { hold });
  cluster.last = { ...last, points: status };
  return hold;
};

const kinds = {
  volume: { backUp: backUpVolume, count: async (target: BackupTarget) => (await listVolumeBackups(target)).length },
  state: { backUp: backUpState, count: async (target: BackupTarget) => (await pointNames(target)).length },
};

for (const [kind, { backUp, count }] of Object.entries(kinds)) {
  const setUp = async () => {
    const target = new MemoryTarget(new Disk());
    const original: Cluster = { clusterId: 'aaaaaaaa', volume: { volumeUid: 'one' } };
    await claimRepository(target, { to: '/nas', isExpected: false, newId: 'nas' });
    await backUp(target, original, 1);
    return { target, original, copy: structuredClone(original) };
  };

  for (const isRelease11 of [false, true]) {
    test(`${kind}: neither a cluster nor its copy prunes until the owner resumes one (from 1.1: ${isRelease11})`, async () => {
      const { target, original, copy } = await setUp();
      for (const hour of [2, 3]) await backUp(target, original, hour, { isRelease11 });
      for (const hour of [4, 5]) assert.is((await backUp(target, copy, hour))?.reason, 'Foreign');
      await backUp(target, original, 6);
      const hold = await backUp(target, original, 7);
      assert.equal([hold?.reason, await count(target)], ['Foreign', 5]);

      original.accepted = acceptanceOf([hold!], undefined, 7.5 * hourMs);
      assert.is(await backUp(target, original, 8), undefined);
      assert.equal([await count(target), await conflictMarkers(target, 'aaaaaaaa')], [1, []]);

      await backUp(target, copy, 9);
      assert.is((await backUp(target, original, 10))?.reason, 'Foreign', 'the copy still runs');
    });
  }

  test(`${kind}: killed backups and a restored cluster raise no alarm`, async () => {
    const { target, original, copy } = await setUp();
    await backUp(target, original, 2, { isKilled: true, isRelease11: true });
    for (const hour of [3, 4]) await backUp(target, original, hour, { isKilled: true });
    assert.equal([await backUp(target, original, 5), await count(target)], [undefined, 1]);

    assert.is(await backUp(target, { clusterId: 'bbbbbbbb', volume: copy.volume }, 6), undefined);
  });

  test(`${kind}: a backup from the future stops the pruning; once accepted, it expires first`, async () => {
    const { target, original } = await setUp();
    await backUp(target, original, 900);
    await backUp(target, original, 2);
    const hold = await backUp(target, original, 3);
    assert.equal([hold?.reason, await count(target)], ['Future', 3]);

    original.accepted = acceptanceOf([hold!], undefined, 3.5 * hourMs);
    assert.equal([await backUp(target, original, 4), await count(target)], [undefined, 1]);
    assert.is(await backUp(target, { ...original, accepted: undefined }, 5), undefined);
  });

  test(`${kind}: pruning resumes by itself when a clock that was behind is corrected`, async () => {
    const { target, original } = await setUp();
    assert.is((await backUp(target, original, 0))?.reason, 'Future');
    assert.equal([await backUp(target, original, 2), await count(target)], [undefined, 1]);
  });
}

test('a copy that writes its state in the same second is noticed', async () => {
  const target = new MemoryTarget(new Disk());
  const [original, copy] = [0, 1].map((): Cluster => ({ clusterId: 'aaaaaaaa', volume: {} }));
  await backUpState(target, original!, 1);
  await backUpState(new MemoryTarget(new Disk()), copy!, 1);
  assert.is((await stateHold(target, copy!, stateMemory(copy!.last), hourMs))?.reason, 'Foreign');
});

test('a foreign volume backup also stops the pruning of states, and a volume from the trash is not foreign', async () => {
  const target = new MemoryTarget(new Disk());
  const cluster = (volumeUid: string): Cluster => ({ clusterId: 'aaaaaaaa', volume: { volumeUid } });
  await backUpVolume(target, cluster('one'), 1);
  assert.is(await backUpVolume(target, cluster('two'), 2), undefined);
  await backUpVolume(target, cluster('two'), 3);
  assert.is((await backUpState(target, cluster('two'), 4))?.reason, 'Foreign');
});

test('a target that is too full for a marker stays held', async () => {
  const disk = new Disk();
  const target = new MemoryTarget(disk);
  const guard = { clusterId: 'aaaaaaaa' };
  await backUpState(target, { ...guard, volume: {} }, 1);
  disk.blocksMax = 0;

  const hold = await stateHold(target, guard, { later: [] }, 2 * hourMs);
  assert.ok(hold);
  assert.equal(await stateHold(target, guard, { later: [hold.file], hold }, 3 * hourMs), hold);
});

test("the nodes' tasks prune nothing while the clocks differ", () =>
  withDir(async (dir) => {
    const target = new DirectoryTarget({ dir, onRootDisk: true });
    const place = { to: dir, onRootDisk: true, s3: { addressing: 'auto' } } as const;
    for (const hour of [1, 2, 3]) await backUpImage(target, hour * hourMs, randomBytes(16));
    for (const hour of [4, 5]) await target.write(backupName(hour * hourMs, 'aaaaaaaa'), oneChunk(randomBytes(16)), measured);

    const counts = async (clocksDiffer?: true) => {
      const guard = { clusterId: 'aaaaaaaa', clocksDiffer };
      const check = { guard, memory: { later: [] } };
      await runStateTask({ place, clusterId: 'aaaaaaaa', keep: 1, check }, oneChunk(Buffer.from('{}')));
      const volumes = [{ ...series, verifies: false, knownDamaged: [] }];
      const task = { type: 'prune', place, retention: { keep: 1 }, volumes, guard } as const;
      await runTask({ task, sources: [], spool: {} as never }, () => undefined);
      return [await kinds.state.count(target), await kinds.volume.count(target)];
    };
    assert.equal(await counts(true), [2, 3]);
    assert.equal(await counts(), [1, 2]);
  }));

test.run();

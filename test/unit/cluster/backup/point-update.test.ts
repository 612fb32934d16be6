/** From the cluster's objects and memory to a recovery point. */
import { rmSync, writeFileSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { pointNames, recordPath } from '../../../../src/backup/points/record-file.ts';
import { measured } from '../../../../src/backup/read-back.ts';
import { claimRepository } from '../../../../src/backup/repository.ts';
import { backupName, backupOf } from '../../../../src/backup/state-names.ts';
import { DirectoryTarget } from '../../../../src/backup/targets/directory.ts';
import { inventoryOf, pointVolumes } from '../../../../src/cluster/backup/inventory.ts';
import { updatePoints } from '../../../../src/cluster/backup/point-update.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../src/machinery/kinds/kind-types.ts';
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import { backedUp, backupTarget, backupWanted } from '../../../../src/machinery/volumes/backups.ts';
import { localSize, localSource } from '../../../../src/machinery/volumes/local.ts';
import type { PointStatus } from '../../../../src/rpc/messages/backup.ts';
import { test } from '../../../support/uvu.ts';
import { withDir } from './recovery/cluster-files.ts';

const clusterId = 'aaaaaaaa';
const volume = (name: string, annotations = {}) =>
  ({
    metadata: { name, uid: name, annotations: { [localSize]: '1', [backupWanted]: 'true', ...annotations } },
    spec: { csi: localSource(name, 'one'), claimRef: { namespace: 'shop', name } },
    status: { phase: 'Bound' },
  }) as object as PersistentVolume;
const pod = (...claims: string[]) =>
  ({
    metadata: { namespace: 'shop' },
    spec: { nodeName: 'one', volumes: claims.map((claimName) => ({ persistentVolumeClaim: { claimName } })) },
  }) as object as Pod;

test('pods form one group through a volume that is backed up, but not through an excluded one', () => {
  const volumes = [...['a', 'b', 'c', 'd'].map((name) => volume(name)), volume('cache', { [backupWanted]: 'false' })];
  const found = pointVolumes({ volumes, pods: [pod('a', 'b'), pod('b', 'c', 'cache'), pod('d', 'cache')] });
  assert.equal(
    found.map(({ group, excluded }) => excluded ?? group),
    ['a', 'a', 'a', 'd', 'OptedOut'],
  );
});

test('a volume belongs into a point before a controller has marked its PV', () => {
  const volumes = [volume('a', { [backupWanted]: undefined })];
  const claims = [{ metadata: { name: 'a' }, spec: { volumeName: 'a' } } as PersistentVolumeClaim];
  const exclusion = (allVolumes: boolean) => pointVolumes({ volumes, claims, pods: [], allVolumes })[0]?.excluded;
  assert.equal([exclusion(false), exclusion(true)], ['NotSelected', undefined]);
});

test('what the cluster has written to this repository counts as lost if it is gone', () =>
  withDir(async (dir) => {
    const target = new DirectoryTarget({ dir, onRootDisk: true });
    const repositoryId = await claimRepository(target, { to: dir, isExpected: false, newId: crypto.randomUUID() });
    const nameAt = (second: number) => backupName(second * 1_000, clusterId);
    let points: PointStatus | undefined;
    const damagedAfterBackup = async (second: number, id?: string) => {
      const name = nameAt(second);
      writeFileSync(`${dir}/${name}`, 'state');
      const memory = {
        [backedUp]: new Date(1_000).toISOString(),
        [backupTarget]: JSON.stringify({ location: dir, node: 'one', id }),
      };
      const inventory = inventoryOf({ volumes: [volume('data', memory)], pods: [] });
      const update = { added: { name, state: await measured(target.read(name)) }, inventory, last: { repositoryId, points } };
      points = (await updatePoints(target, { clusterId, retention: { keep: 9 }, ...update })).status;
      return points?.damaged;
    };

    assert.equal(await damagedAfterBackup(1, 'another disk'), []);
    for (const path of [nameAt(1), 'points']) rmSync(`${dir}/${path}`, { recursive: true });
    assert.equal(await damagedAfterBackup(2), [nameAt(1)]);
    assert.equal(await damagedAfterBackup(3, repositoryId), [nameAt(3)]);
  }));

test('the status names the PVCs that the last point lacks, until a point has them or they are excluded', () =>
  withDir(async (dir) => {
    const target = new DirectoryTarget({ dir, onRootDisk: true });
    const repositoryId = await claimRepository(target, { to: dir, isExpected: false, newId: crypto.randomUUID() });
    let points: PointStatus | undefined;
    const lacksAfter = async (second: number | undefined, wanted?: string) => {
      const name = backupName((second ?? 0) * 1_000, clusterId);
      if (second) writeFileSync(`${dir}/${name}`, 'state');
      const added = second ? { name, state: await measured(target.read(name)) } : undefined;
      const inventory = inventoryOf({ volumes: [volume('data', { [backupWanted]: wanted })], pods: [] });
      const update = { added, inventory, last: { repositoryId, points } };
      points = (await updatePoints(target, { clusterId, retention: { keep: 9 }, ...update })).status;
      return points?.lacks;
    };

    assert.equal(await lacksAfter(1), ['shop/data']);
    assert.equal(await lacksAfter(undefined, 'false'), ['shop/data'], 'pruning changes nothing');
    assert.is(await lacksAfter(2, 'false'), undefined);
  }));

test('extra points displace no regular one, and each gives way to the next point', () =>
  withDir(async (dir) => {
    const target = new DirectoryTarget({ dir, onRootDisk: true });
    const repositoryId = await claimRepository(target, { to: dir, isExpected: false, newId: crypto.randomUUID() });
    const inventory = inventoryOf({ volumes: [], pods: [] });
    let points: PointStatus | undefined;
    const secondsAfterBackup = async (second: number, isExtra: boolean) => {
      const name = backupName(second * 1_000, clusterId);
      writeFileSync(`${dir}/${name}`, 'state');
      const added = { name, state: await measured(target.read(name)), isExtra };
      const last = { name, repositoryId, points, regularMs: isExtra ? 0 : undefined };
      points = (await updatePoints(target, { clusterId, retention: { keep: 2 }, added, inventory, last })).status;
      assert.equal(points?.damaged, []);
      return (await pointNames(target)).map((each) => Date.parse(backupOf(each)!.savedAt) / 1_000);
    };

    for (const second of [1, 2, 3, 4]) await secondsAfterBackup(second, second > 2);
    assert.equal(await secondsAfterBackup(5, true), [1, 2, 5]);
    assert.equal(await secondsAfterBackup(6, false), [2, 6]);

    await secondsAfterBackup(7, true);
    for (const path of [points!.extra!, recordPath(points!.extra!)]) rmSync(`${dir}/${path}`);
    assert.equal(await secondsAfterBackup(8, false), [6, 8], 'a kill right after its deletion reports no loss');
  }));

test.run();

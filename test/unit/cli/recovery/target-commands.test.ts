/** What scripts expect of `backup create`, `backup list` and `backup verify`. */
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { dirname } from 'node:path';
import * as assert from 'uvu/assert';
import { oneChunk } from '../../../../src/backup/chunks.ts';
import { listPoints } from '../../../../src/backup/points/catalog.ts';
import { checkPoints } from '../../../../src/backup/points/check.ts';
import { saveImages } from '../../../../src/backup/points/image-backups.ts';
import type { PointVolume } from '../../../../src/backup/points/point.ts';
import { recordPoint } from '../../../../src/backup/points/record.ts';
import { recordPath } from '../../../../src/backup/points/record-file.ts';
import { measured } from '../../../../src/backup/read-back.ts';
import { claimRepository } from '../../../../src/backup/repository.ts';
import { backupName } from '../../../../src/backup/state-names.ts';
import { DirectoryTarget } from '../../../../src/backup/targets/directory.ts';
import { pointTable, verifiedLines } from '../../../../src/cli/recovery/point-text.ts';
import { snapshotSource } from '../../../../src/cli/recovery/snapshot-source.ts';
import { stateHold } from '../../../../src/cluster/backup/foreign-states.ts';
import { pointVolumes } from '../../../../src/cluster/backup/inventory.ts';
import { loadConfig } from '../../../../src/config/linux/load.ts';
import { pathsOf } from '../../../../src/config/paths.ts';
import { errorCode } from '../../../../src/lib/errors.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../src/machinery/kinds/kind-types.ts';
import { backupWanted } from '../../../../src/machinery/volumes/backups.ts';
import { test } from '../../../support/uvu.ts';
import { backUpImage } from '../../../support/volume-backups.ts';
import { withDir } from '../../cluster/backup/recovery/cluster-files.ts';
import { printed } from '../printed.ts';

const name = backupName(0, 'aaaaaaaa');
const state = 'age-encryption.org/v1\n'.padEnd(100);

async function run(dir: string, ...words: string[]) {
  const config = `${dir}/config.yaml`;
  writeFileSync(config, `dataDir: ${dir}/data`);
  writeFileSync(`${dir}/${name}`, state);

  const before = process.exitCode;
  process.exitCode = 0;
  try {
    const json = JSON.parse(await printed('backup', ...words, dir, '--config', config, '-o', 'json'));
    return { json, code: process.exitCode };
  } finally {
    process.exitCode = before;
  }
}

test('verify fails without volume backups, unless the latest record expects none', () =>
  withDir(async (dir) => {
    const target = new DirectoryTarget({ dir, onRootDisk: true });
    const verify = async (volumes?: PointVolume[]) => {
      if (volumes) await recordPoint(target, { name, state: await measured(target.read(name)), volumes });
      const { json, code } = await run(dir, 'verify', '--volumes');
      return [json.valid, code];
    };

    assert.equal(await verify(), [false, 1]);
    assert.equal(await verify([{ namespace: 'a', claim: 'b', series: [['01234567']], group: 'pod' }]), [false, 1]);
    assert.equal(await verify([]), [true, 0]);
  }));

test('verify fails if the cluster has a PVC whose first backup is overdue', () =>
  withDir(async (dir) => {
    const target = new DirectoryTarget({ dir, onRootDisk: true });
    const repositoryId = await claimRepository(target, { to: dir, isExpected: false, newId: crypto.randomUUID() });
    writeFileSync(`${dir}/${name}`, state);
    await recordPoint(target, { name, state: await measured(target.read(name)), volumes: [] });

    const overdueVolumes: object[] = [{ claim: 'a/late', savedMs: 1 }];
    const status = { backups: { last: { name, repositoryId }, overdueVolumes } };
    const { controlSocket } = pathsOf(`${dir}/data`);
    mkdirSync(dirname(controlSocket), { recursive: true });
    await using daemon = createServer((_, response) => response.end(JSON.stringify(status)));
    await once(daemon.listen(controlSocket), 'listening');
    assert.is((await run(dir, 'verify', '--volumes')).code, 0);

    overdueVolumes.push({ claim: 'a/never' });
    const { json, code } = await run(dir, 'verify', '--volumes');
    assert.equal([json.neverBackedUp, code], [['a/never'], 1]);
  }));

test('list shows a point as incomplete if the cluster has found its volume backup or image corrupt', () =>
  withDir(async (dir) => {
    const target = new DirectoryTarget({ dir, onRootDisk: true });
    const repositoryId = await claimRepository(target, { to: dir, isExpected: false, newId: crypto.randomUUID() });
    const backup = await backUpImage(target, 0, Buffer.alloc(4_096, 1), { about: { clusterId: 'aaaaaaaa' } });
    const images = [{ id: 'web', references: [], sizeBytes: 1, pinned: false, addedAtMs: 0 }];
    await saveImages(target, { clusterId: 'aaaaaaaa', nodeName: 'one', images }, () => oneChunk(Buffer.from('web')), 0);
    writeFileSync(`${dir}/${name}`, state);
    const volumes = [{ namespace: 'a', claim: 'b', series: [['01234567']], group: 'pod' }];
    const point = await recordPoint(target, { name, state: await measured(target.read(name)), volumes });

    let backups = {};
    const { controlSocket } = pathsOf(`${dir}/data`);
    mkdirSync(dirname(controlSocket), { recursive: true });
    await using daemon = createServer((_, response) => response.end(JSON.stringify({ backups })));
    await once(daemon.listen(controlSocket), 'listening');
    const isCompleteWith = async (points?: object, damagedVolumes?: object[]) => {
      backups = { last: { name, repositoryId, points }, damagedVolumes };
      return (await run(dir, 'list')).json[0].complete;
    };

    assert.is(await isCompleteWith(), true);
    assert.is(await isCompleteWith({ archives: { damaged: point.images.filter((path) => path.endsWith('.image')) } }), false);
    assert.is(await isCompleteWith(undefined, [{ claim: 'a/b', backups: [backup.name] }]), false);
  }));

test('a point that lacks PVCs is not complete and fails verify, unless someone has excluded them', () =>
  withDir(async (dir) => {
    const nfs = { nfs: { server: 'nas', path: '/' } };
    const optOut = { [backupWanted]: 'false' };
    const volume = (name: string, source: object, phase = 'Bound') =>
      ({ metadata: { name }, spec: { ...source, claimRef: { namespace: 'a', name } }, status: { phase } }) as PersistentVolume;
    const claim = {
      metadata: { name: 'cache', annotations: optOut },
      spec: { volumeName: 'cache' },
    } as unknown as PersistentVolumeClaim;
    const ofOthers = [volume('shared', nfs), volume('cache', nfs), volume('former', nfs, 'Released')];
    const own = (['NotSelected', 'OptedOut', 'Ephemeral'] as const).map((excluded) => ({
      namespace: 'a',
      claim: excluded,
      series: [],
      group: excluded,
      excluded,
    }));

    const target = new DirectoryTarget({ dir, onRootDisk: true });
    writeFileSync(`${dir}/${name}`, state);
    const volumes = [...own, ...pointVolumes({ volumes: ofOthers, claims: [claim], pods: [] })];
    await recordPoint(target, { name, state: await measured(target.read(name)), volumes });

    const { json, code } = await run(dir, 'list');
    assert.equal([json[0].lacks, json[0].complete, code], [['a/NotSelected', 'a/shared'], false, 0]);
    assert.match(pointTable(json), /PARTIAL.*a\/shared/);
    assert.match(pointTable(json), / 0 +4 +0 /, 'the lacking ones do not count as excluded');
    const verify = async () => {
      const { json, code } = await run(dir, 'verify', '--volumes');
      return [json.valid, json.points[0].complete, code];
    };
    assert.equal(await verify(), [false, false, 1]);

    await recordPoint(target, { name, state: await measured(target.read(name)), volumes: own.slice(1) });
    assert.equal(await verify(), [true, true, 0]);
  }));

test('a point without a record is not complete, since it may lack PVCs', () =>
  withDir(async (dir) => {
    const [{ rebuilt, faults, complete }] = (await run(dir, 'list')).json;
    assert.equal([rebuilt, faults, complete], [true, [], false]);
  }));

test('beside a copy of the cluster, verify fails and the latest state is refused', () =>
  withDir(async (dir) => {
    const target = new DirectoryTarget({ dir, onRootDisk: true });
    writeFileSync(`${dir}/${name}`, state);
    await recordPoint(target, { name, state: await measured(target.read(name)), volumes: [] });
    await stateHold(target, { clusterId: 'aaaaaaaa' }, { later: [] }, 0);

    const { json, code } = await run(dir, 'verify', '--volumes');
    assert.equal([json.conflicts.length, code], [1, 1]);
    assert.is(await snapshotSource(dir, loadConfig(`${dir}/config.yaml`)).catch(errorCode), 'AmbiguousBackup');
  }));

test('list shows the backups even if it cannot check them', () =>
  withDir(async (dir) => {
    writeFileSync(`${dir}/points`, '');
    const json = [{ name, bytes: state.length, savedAt: '1970-01-01T00:00:00Z', cluster: 'aaaaaaaa' }];
    assert.equal(await run(dir, 'list'), { json, code: 0 });
  }));

test('verify names the record that is left of a deleted state', () =>
  withDir(async (dir) => {
    const target = new DirectoryTarget({ dir, onRootDisk: true });
    writeFileSync(`${dir}/${name}`, state);
    await recordPoint(target, { name, state: await measured(target.read(name)), volumes: [] });
    const report = async () => verifiedLines(await checkPoints(target, await listPoints(target), { depth: 'names' })).join('\n');
    assert.not.match(await report(), recordPath(name));

    await target.remove(name);
    assert.match(await report(), recordPath(name));
  }));

test.run();

/** Imported images in a backup target. */

import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { oneChunk } from '../../../src/backup/chunks.ts';
import { beginsEncrypted, newRecoveryKey } from '../../../src/backup/encryption.ts';
import { type ImportedImage, imagesAt, pruneImages } from '../../../src/backup/image-archive.ts';
import { saveImages } from '../../../src/backup/points/image-backups.ts';
import { maintainPoints } from '../../../src/backup/points/maintain.ts';
import { backupName } from '../../../src/backup/state-names.ts';
import { DirectoryTarget } from '../../../src/backup/targets/directory.ts';
import { errorCode } from '../../../src/lib/errors.ts';
import { test } from '../../support/uvu.ts';
import { withDir } from '../cluster/backup/recovery/cluster-files.ts';

const clusterId = 'aaaaaaaa';
const image = (id: string, addedAtMs: number) => ({ id, references: ['web:1'], sizeBytes: 1, pinned: false, addedAtMs });

test('nodes share encrypted archives, which stay while a backup of the state needs them', () =>
  withDir(async (dir) => {
    const target = new DirectoryTarget({ dir, onRootDisk: true });
    const { recipient } = await newRecoveryKey();
    const uploads: string[] = [];
    const exported = (id: string) => {
      uploads.push(id);
      return oneChunk(Buffer.from(id));
    };
    const save = (nodeName: string, nowMs: number, ...images: ImportedImage[]) =>
      saveImages(target, { clusterId, nodeName, recipient, images }, exported, nowMs);
    const idsAt = async (atMs: number) => (await imagesAt(target, clusterId, 'one', atMs))?.map(({ id }) => id);
    const archivesAfterPruning = async (oldestMs: number) => {
      writeFileSync(`${dir}/${backupName(oldestMs, clusterId)}`, '');
      await pruneImages(target, clusterId);
      await target.remove(backupName(oldestMs, clusterId));
      return (await target.list(`images/${clusterId}`)).length;
    };

    for (const node of ['one', 'two']) await save(node, 10_000, image('old', 0));
    await save('one', 30_000, image('new', 20_000));
    assert.equal(uploads, ['old', 'new']);
    assert.equal(await Promise.all([15_000, 25_000, 35_000].map(idsAt)), [['old'], ['old', 'new'], ['new']]);
    assert.ok(await beginsEncrypted(target.read((await imagesAt(target, clusterId, 'one', 0))![0]!.path)));

    await save('two', 50_000);
    assert.is(await archivesAfterPruning(40_000), 2);
    assert.is(await archivesAfterPruning(60_000), 1);

    // A missing index does not show that its archives are unwanted.
    rmSync(`${dir}/images/${clusterId}/one`, { recursive: true });
    await save('two', 70_000, image('other', 65_000));
    assert.is(await archivesAfterPruning(80_000), 2);

    // Nor do missing backups of the state.
    await save('two', 90_000);
    writeFileSync(`${dir}/${backupName(100_000, clusterId)}`, '');
    await maintainPoints(target, { clusterId, retention: { keep: 1 } });
    assert.is((await target.list(`images/${clusterId}`)).length, 2);
    writeFileSync(`${dir}/${backupName(80_000, clusterId)}`, '');
    await maintainPoints(target, { clusterId, retention: { keep: 1 } });
    assert.is((await target.list(`images/${clusterId}`)).length, 1);
  }));

test('no archive is removed while a needed index is unreadable', () =>
  withDir(async (dir) => {
    const target = new DirectoryTarget({ dir, onRootDisk: true });
    const { recipient } = await newRecoveryKey();
    const save = (nowMs: number, ...images: ImportedImage[]) =>
      saveImages(target, { clusterId, nodeName: 'one', recipient, images }, (id) => oneChunk(Buffer.from(id)), nowMs);
    await save(10_000, image('old', 0));
    await save(30_000, image('old', 0), image('new', 20_000));
    writeFileSync(`${dir}/${backupName(40_000, clusterId)}`, '');

    const indexes = `images/${clusterId}/one`;
    writeFileSync(`${dir}/${indexes}/${(await target.list(indexes)).at(-1)!.name}`, 'damaged');
    assert.is(await pruneImages(target, clusterId).catch(errorCode), 'Damaged');
    assert.is((await target.list(`images/${clusterId}`)).length, 2);
  }));

function plainImages(dir: string) {
  const target = new DirectoryTarget({ dir, onRootDisk: true });
  const save = (nowMs: number, ...images: ImportedImage[]) =>
    saveImages(target, { clusterId, nodeName: 'one', images }, (id) => oneChunk(Buffer.from(id)), nowMs);
  const idsAt = async (atMs: number, recorded?: string[]) =>
    (await imagesAt(target, clusterId, 'one', atMs, recorded))?.map(({ id }) => id);
  return { target, save, idsAt, indexOfSecond30: `images/${clusterId}/one/1970-01-01T000030Z-${clusterId}.images` };
}

test('backups from before and after the clock was set back have their images', () =>
  withDir(async (dir) => {
    const { save, idsAt, indexOfSecond30 } = plainImages(dir);
    await save(30_000, image('old', 30_000));
    await save(10_000, image('old', 30_000));
    assert.equal(await idsAt(10_000), ['old']);

    await save(40_000, image('new', 40_000));
    assert.equal(await idsAt(90_000, [indexOfSecond30]), ['old']);
  }));

test('a changed byte in an index is damage, even if the JSON stays valid', () =>
  withDir(async (dir) => {
    const { save, idsAt, indexOfSecond30 } = plainImages(dir);
    await save(30_000, image('old', 0));
    const file = `${dir}/${indexOfSecond30}`;
    writeFileSync(file, readFileSync(file, 'utf8').replace('.image', '.imagd'));
    assert.is(await idsAt(30_000).catch(errorCode), 'Damaged');
  }));

test('the last point with intact images stays, although the damage of a newer archive does not change its size', () =>
  withDir(async (dir) => {
    const { target, save } = plainImages(dir);
    for (const [id, ms] of [
      ['old', 10_000],
      ['new', 30_000],
    ] as const) {
      await save(ms, image(id, ms));
      writeFileSync(`${dir}/${backupName(ms, clusterId)}`, '');
    }
    writeFileSync(`${dir}/${(await imagesAt(target, clusterId, 'one', 30_000))![0]!.path}`, 'naw');

    const { removed, losses } = await maintainPoints(target, { clusterId, retention: { keep: 1 } });
    assert.equal([removed, losses.map(({ part }) => part)], [[], ['image']]);
  }));

test.run();

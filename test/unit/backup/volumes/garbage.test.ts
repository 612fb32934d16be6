import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { DirectoryTarget } from '../../../../src/backup/targets/directory.ts';
import type { Audit } from '../../../../src/backup/volumes/audit.ts';
import { Garbage } from '../../../../src/backup/volumes/garbage.ts';
import { test } from '../../../support/uvu.ts';

const blob = `series/${'a'.repeat(64)}`;
const needsNothing = { isComplete: true, files: new Map() } as Audit;
let root: string;
/** That of a backup which has listed `blob`, and is about to upload it. */
let uploader: Garbage;

async function scanned(): Promise<Garbage> {
  const garbage = new Garbage(new DirectoryTarget({ dir: root, onRootDisk: true }), ['series']);
  await garbage.scan();
  return garbage;
}

const upload = () => writeFileSync(join(root, blob), 'data');

async function survives(garbage: Garbage, kept: Partial<Audit> = {}): Promise<boolean> {
  await garbage.sweep({ ...needsNothing, ...kept } as Audit);
  return existsSync(join(root, blob));
}

test.before.each(async () => {
  root = mkdtempSync(join(tmpdir(), 'ktk-garbage-'));
  mkdirSync(join(root, 'series'));
  uploader = await scanned();
  await uploader.addUpload(blob);
  await uploader.listUploads();
});
test.after.each(() => rmSync(root, { recursive: true }));

test('a listed blob is removed, but only after a complete audit', async () => {
  upload();
  assert.ok(await survives(await scanned(), { isComplete: false }));
  assert.not.ok(await survives(await scanned()));
});

test('a listed blob stays if a backup needs it', async () => {
  upload();
  assert.ok(await survives(await scanned(), { files: new Map([[blob, true]]) }));
});

test('the blob of a committed backup stays while its manifest is missing', async () => {
  upload();
  await uploader.keepUploads();
  assert.ok(await survives(await scanned()));
});

test('a blob that was uploaded after the scan stays', async () => {
  const garbage = await scanned();
  upload();
  assert.ok(await survives(garbage));
});

test.run();

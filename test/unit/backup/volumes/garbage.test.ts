import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { DirectoryTarget } from '../../../../src/backup/targets/directory.ts';
import type { Audit } from '../../../../src/backup/volumes/audit.ts';
import { Garbage } from '../../../../src/backup/volumes/garbage.ts';
import { BrokenInvariant } from '../../../../src/lib/assert.ts';
import { test } from '../../../support/uvu.ts';

const blob = `series/${'a'.repeat(64)}`;
const needsNothing = { files: new Map(), isComplete: true } as Audit;
let root: string;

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
  writeFileSync(join(root, `series/${'0'.repeat(36)}.garbage`), JSON.stringify([blob]));
});
test.after.each(() => rmSync(root, { recursive: true }));

test('a listed blob is removed', async () => {
  upload();
  assert.not.ok(await survives(await scanned()));
});

test('a listed blob stays if a backup needs it', async () => {
  upload();
  assert.ok(await survives(await scanned(), { files: new Map([[blob, true]]) }));
});

test('a blob that was uploaded after the scan stays', async () => {
  const garbage = await scanned();
  upload();
  assert.ok(await survives(garbage));
});

test('nothing is swept while a kept backup is unreadable', async () => {
  upload();
  assert.instance(await survives(await scanned(), { isComplete: false }).catch((error) => error), BrokenInvariant);
  assert.ok(existsSync(join(root, blob)));
});

test.run();

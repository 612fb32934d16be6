/** Follower replicas respect the disk's reserve, and files release their space. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { errorCode } from '../../../../src/lib/errors.ts';
import { FileReplica } from '../../../../src/storage/replication/file-replica.ts';
import { FollowerReplica } from '../../../../src/storage/replication/follower-replica.ts';
import { linuxReplicaDisk } from '../../../../src/storage/replication/linux/replica-disk.ts';
import { test } from '../../../support/uvu.ts';

const mebibyte = 1 << 20;
let dir: string;
let copy: FileReplica;
test.before.each(async () => {
  dir = mkdtempSync(join(tmpdir(), 'kontiki-copy-'));
  copy = (await FileReplica.open(linuxReplicaDisk, dir, 'db.ext4', { term: 0, line: 1, common: 1 })) as FileReplica;
  await copy.resize(32 * mebibyte);
});
test.after.each(async () => {
  await copy.close();
  rmSync(dir, { recursive: true });
});

const codeOf = (done: Promise<unknown>) => done.then(() => undefined, errorCode);

test('a replica allocates and releases space', async () => {
  await Promise.all([copy.allocate(0, mebibyte), copy.allocate(4 * mebibyte, mebibyte)]);
  assert.is((await copy.facts()).taken, 2 * mebibyte);
  await copy.zero(0, mebibyte);
  assert.is((await copy.facts()).taken, mebibyte);
  assert.is(copy.size, 32 * mebibyte);
  assert.is(await codeOf(copy.allocate(0, 2 ** 62)), 'EFBIG');
});

test("a follower replica is dropped when it would use the disk's reserve, but not for overwrites", async () => {
  const data = Buffer.alloc(8 * mebibyte, 1);
  let full = 0;
  const guest = new FollowerReplica(copy, { keepFree: Number.POSITIVE_INFINITY, isUnfit: () => full++ });
  await copy.write(0, data);
  assert.is(await codeOf(guest.write(0, data)), undefined);
  assert.is(await codeOf(guest.keep(0, mebibyte)), 'ENOSPC');
  assert.is(full, 0);
  assert.is(await codeOf(guest.write(data.length, data)), 'ENOSPC');
  assert.is(full, 1);
});

test.run();

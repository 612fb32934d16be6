import { mkdtempSync, rmSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { errorCode } from '../../../../src/lib/errors.ts';
import { deallocate, preallocate } from '../../../../src/storage/replication/linux/sparse-files.ts';
import { test } from '../../../support/uvu.ts';

const mebibyte = 1 << 20;

test('ranges of a file are allocated and deallocated in request order', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'fallocate-'));
  const file = await open(join(dir, 'file'), 'w+');
  try {
    await file.truncate(64 * mebibyte);
    const taken = async () => Math.round(((await file.stat()).blocks * 512) / mebibyte);
    await Promise.all([0, 8, 16, 24].map((at) => preallocate(file, at * mebibyte, 8 * mebibyte)));
    assert.is(await taken(), 32);
    await deallocate(file, 0, 16 * mebibyte);
    assert.is(await taken(), 16);
    assert.is(await preallocate(file, 0, 0).catch(errorCode), 'EINVAL');
    assert.is((await file.stat()).size, 64 * mebibyte);
  } finally {
    await file.close();
    rmSync(dir, { recursive: true });
  }
});

test.run();

import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { bindSubPath, readInVolume } from '../../../../src/agent/volumes/sub-path.ts';
import { test } from '../../../support/uvu.ts';

test('only files of the volume itself are read', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'ktk-volume-'));
  const volume = join(dir, 'volume');
  mkdirSync(join(volume, 'conf'), { recursive: true });
  writeFileSync(join(volume, 'conf', 'env'), 'inside');
  writeFileSync(join(dir, 'secret'), 'outside');
  symlinkSync('conf/env', join(volume, 'link'));
  symlinkSync(join(dir, 'secret'), join(volume, 'out'));
  execFileSync('mkfifo', [join(volume, 'pipe')]);
  const paths = ['conf/env', 'link', 'out', 'conf', 'none', 'conf/env/none'];
  const read = await Promise.all(paths.map((path) => readInVolume(volume, path)));
  assert.equal(read, ['inside', 'inside', undefined, undefined, undefined, undefined]);
  truncateSync(join(volume, 'conf', 'env'), (1 << 20) + 1);
  for (const [path, why] of [
    ['conf/env', 'file conf/env is larger than 1048576 bytes'],
    ['pipe', 'file pipe is a named pipe, not a regular file'],
    ['../secret', "must not contain '..'"],
  ] as const) {
    const [outcome] = await Promise.allSettled([readInVolume(volume, path)]);
    assert.match(String((outcome as PromiseRejectedResult).reason), why);
  }
  rmSync(dir, { recursive: true });
});

test('missing directories are created only inside the volume, even if a symlink appears in the path meanwhile', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'ktk-volume-'));
  // As if the directory had been swapped after the lookup.
  const [volume, origin, outside] = ['looked-up', 'volume', 'outside'].map((name) => join(dir, name)) as [string, string, string];
  for (const path of [join(volume, 'data'), origin, outside]) mkdirSync(path, { recursive: true });
  symlinkSync(outside, join(origin, 'data'));
  const bind = { volume, subPath: 'data/new', target: join(dir, 'target'), origin };
  const [outcome] = await Promise.allSettled([bindSubPath(bind)]);
  assert.match(String((outcome as PromiseRejectedResult).reason), '"data" changed into a symbolic link');
  assert.equal(readdirSync(outside), []);
  rmSync(dir, { recursive: true });
});

test.run();

/** node:fs is the oracle. */
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { userFiles } from '../../../../../src/host/linux/file-systems/user-files.ts';
import { errorCode } from '../../../../../src/lib/errors.ts';
import { test } from '../../../../support/uvu.ts';

let dir: string;
test.before.each(async () => {
  dir = await fs.mkdtemp(join(tmpdir(), 'kontiki-user-files-'));
  const script = `mkdir -p a/b; seq 50000 >'a/ü 0'; touch a/0; mkfifo pipe
    ln -s a/b near; ln -s "$PWD/near" far; ln -s loop loop; ln -s none dangling`;
  execFileSync('sh', ['-ec', script], { cwd: dir });
});
test.after.each(() => fs.rm(dir, { recursive: true }));

const fields = ['mode', 'gid', 'ino', 'size', 'birthtimeMs', 'mtimeMs', 'dev', 'rdev'] as const;
const valuesOf = (stats: Record<(typeof fields)[number], number>) => fields.map((field) => stats[field]);

test('results and errors are those of node:fs', async () => {
  const names = ['a', 'a/', 'a/ü 0', 'a/0/x', 'near', 'far/..', 'far/../0', 'loop', 'dangling', 'none', 'pipe'];
  for (const path of [...names.map((name) => `${dir}/${name}`), '/dev/zero', '']) {
    const outcomes = (files: Pick<typeof userFiles, 'stat' | 'lstat' | 'realpath' | 'readlink' | 'readdir'>) => {
      const stats = [files.stat(path).then(valuesOf), files.lstat(path).then(valuesOf)];
      const calls = [...stats, files.realpath(path), files.readlink(path), files.readdir(path)];
      return Promise.all(calls.map((call) => call.catch(errorCode)));
    };
    assert.equal(await outcomes(userFiles), await outcomes(fs), path);
  }

  const [ours, theirs] = [await userFiles.statfs(dir), await fs.statfs(dir)];
  assert.equal([ours.bsize, ours.blocks], [theirs.bsize, theirs.blocks]);
});

test('a file is read whole or not at all', async () => {
  const content = await fs.readFile(`${dir}/a/ü 0`);
  assert.ok(content.equals(await userFiles.readFile(`${dir}/far/../ü 0`, content.length)));
  assert.is(await userFiles.readFile(`${dir}/a/ü 0`, content.length - 1).catch(errorCode), 'EFBIG');
  assert.is(await userFiles.readFile(`${dir}/pipe`, 1).catch(errorCode), 'EINVAL');
  assert.is(await userFiles.readInside(dir, 'near/../0', 1).catch(errorCode), 'ELOOP');
});

test('directories and files are created, and existing ones are kept', async () => {
  await userFiles.mkdir(`${dir}/far/c/d`, 0o700);
  await userFiles.mkdirInside(dir, 'a', 'shared', 0o1777);
  await userFiles.createFile(`${dir}/new`, 0o600);
  await userFiles.createFile(`${dir}/a/ü 0`, 0o600);

  const modes = ['a/b/c/d', 'a/shared', 'new'].map(async (name) => (await fs.stat(`${dir}/${name}`)).mode & 0o7777);
  assert.equal(await Promise.all(modes), [0o700, 0o1777, 0o600]);
  assert.ok((await fs.stat(`${dir}/a/ü 0`)).size > 0);
  assert.is(await userFiles.mkdir(`${dir}/new`, 0o700).catch(errorCode), 'EEXIST');
});

test.run();

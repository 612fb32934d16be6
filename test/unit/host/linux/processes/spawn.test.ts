import { type ChildProcess, spawn as nodeSpawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { Level } from 'level';
import * as assert from 'uvu/assert';
import { execFile, spawn, spawnSync } from '../../../../../src/host/linux/processes/spawn.ts';
import { test } from '../../../../support/uvu.ts';

const listDescriptors = ['-c', 'ls /proc/$$/fd; :'];
const linesOf = async (child: ChildProcess) => (await text(child.stdout!)).trim().split('\n');

test('a child gets its stdio, and no descriptor of LevelDB', async () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'kontiki-spawn-'));
  await using database = new Level(dir.path);
  await database.open();

  assert.ok((await linesOf(nodeSpawn('sh', listDescriptors))).length > 3, 'LevelDB leaks descriptors');
  assert.equal(await linesOf(spawn('sh', listDescriptors)), ['0', '1', '2']);
  assert.equal(await linesOf(spawn('sh', listDescriptors, { stdio: ['ignore', 'pipe', 'ignore', 'pipe'] })), [
    '0',
    '1',
    '2',
    '3',
  ]);

  const byCallback = await new Promise((resolve) => execFile('sh', listDescriptors, {}, (_error, stdout) => resolve(stdout)));
  const byPromise = (await promisify(execFile)('sh', listDescriptors)).stdout;
  for (const output of [byCallback, byPromise, spawnSync('sh', listDescriptors).stdout]) assert.is(String(output), '0\n1\n2\n');
});

test('arguments and the environment arrive unchanged, also with a locale that is not installed', async () => {
  const child = spawn('/usr/bin/env', ['-u', 'B', 'A=$HOME; "a b"'], { env: { LC_ALL: 'xx_XX' } });
  const [lines, errors] = await Promise.all([linesOf(child), text(child.stderr)]);

  // Node.js adds this variable in a coverage run.
  assert.equal(
    lines.filter((line) => !line.startsWith('NODE_V8_COVERAGE=')),
    ['LC_ALL=xx_XX', 'A=$HOME; "a b"'],
  );
  assert.is(errors, '');
});

test('a missing program fails with ENOENT', async () => {
  for (const command of ['kontiki-missing', '/kontiki/missing']) {
    const [error] = await once(spawn(command, []), 'error');
    assert.is(error.code, 'ENOENT');
  }
});

test.run();

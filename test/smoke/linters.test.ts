/** Not unit tests, since those install no Debian package. */
import { execFile } from 'node:child_process';
import { globSync } from 'node:fs';
import { promisify } from 'node:util';
import * as assert from 'uvu/assert';
import { test } from '../support/uvu.ts';

async function assertAccepts(linter: string, options: string[], pattern: string): Promise<void> {
  const files = globSync(pattern);
  assert.ok(files.length > 0);

  const { stdout, stderr, code = 0 } = await promisify(execFile)(linter, [...options, ...files]).catch((error) => error);
  assert.equal({ stdout, stderr, code }, { stdout: '', stderr: '', code: 0 });
}

test('perlcritic accepts every Perl program', () =>
  assertAccepts('perlcritic', ['--profile', 'scripts/perlcriticrc', '--quiet'], 'src/**/*.pl'));

test('luacheck accepts every Lua file', () =>
  assertAccepts('luacheck', ['--config', 'scripts/luacheckrc', '--formatter', 'plain'], 'src/**/*.lua'));

test.run();

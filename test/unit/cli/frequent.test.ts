import { isAscii } from 'node:buffer';
import { spawnSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { basename } from 'node:path';
import * as assert from 'uvu/assert';
import { allGroups, programFor } from '../../../src/cli/commands.ts';
import { kontikiProgram } from '../../../src/cli/program.ts';
import { commandAt } from '../../../src/cli/tree/command.ts';
import { test } from '../../support/uvu.ts';

const all = kontikiProgram();

test('each command starts with only its group, and is the same as among all commands', async () => {
  for (const word of new Set([...all.commands.map((command) => command.name()), ...Object.keys(allGroups)])) {
    const program = await programFor(word);
    const found = commandAt(program, [word]);
    assert.ok(found && program.commands.length < all.commands.length, word);
    assert.is(found.helpInformation(), commandAt(all, [word])?.helpInformation(), word);
  }
});

test('any other word gets all commands', async () => {
  for (const word of ['', '--help', 'help', 'stauts', 'constructor']) {
    assert.is((await programFor(word)).commands.length, all.commands.length, word);
  }
});

test('a built command loads one cached program and no chunk', () => {
  const listLoads = `
    import { registerHooks } from 'node:module';
    registerHooks({ load: (url, context, next) => (url.startsWith('file:') && console.error(url), next(url, context)) });`;
  const preload = `--import=data:text/javascript,${encodeURIComponent(listLoads)}`;
  for (const [word, program] of Object.entries({ status: 'frequent.js', why: 'light.js', '--help': 'commands.js' })) {
    const { status, stderr } = spawnSync(process.execPath, [preload, 'dist/main.js', word, '--help'], { encoding: 'utf8' });
    const loaded = (stderr.match(/^file:.*/gm) ?? []).map((url) => basename(url));
    assert.equal([status, loaded], [0, ['main.js', program, 'run-program.js']], word);
  }
});

test('the cached programs are ASCII, because they are read as Latin-1 and esbuild does not escape a RegExp', () => {
  const programs = globSync('dist/*.program.js');
  assert.ok(programs.length > 0);
  for (const file of programs) assert.ok(isAscii(readFileSync(file)), `${file}: write \\uXXXX in regular expressions`);
});

test.run();

import { isAscii } from 'node:buffer';
import { spawnSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { basename } from 'node:path';
import * as assert from 'uvu/assert';
import { programForWord } from '../../../src/cli/commands.ts';
import { programFor } from '../../../src/cli/frequent.ts';
import { frequentGroups } from '../../../src/cli/frequent-words.ts';
import { kontikiProgram } from '../../../src/cli/program.ts';
import { commandAt } from '../../../src/cli/tree/command.ts';
import { test } from '../../support/uvu.ts';

const all = kontikiProgram();

test('each command starts with only its group, and is the same as among all commands', async () => {
  assert.ok(frequentGroups.has('up'));
  for (const word of new Set([...all.commands.map((command) => command.name()), ...frequentGroups.keys()])) {
    const group = frequentGroups.get(word);
    const program = await (group ? programFor(group) : programForWord(word));
    const found = commandAt(program, [word]);
    assert.ok(found && program.commands.length < all.commands.length, word);
    assert.is(found.helpInformation(), commandAt(all, [word])?.helpInformation(), word);
  }
});

test('any other word gets all commands', async () => {
  for (const word of ['', '--help', 'help', 'stauts', 'constructor']) {
    assert.is((await programForWord(word)).commands.length, all.commands.length, word);
  }
});

test('a built command loads one cached program and few modules', () => {
  const listLoads = `
    import { registerHooks } from 'node:module';
    registerHooks({ load: (url, context, next) => (url.startsWith('file:') && console.error(url), next(url, context)) });`;
  const preload = `--import=data:text/javascript,${encodeURIComponent(listLoads)}`;
  for (const [word, program] of Object.entries({ status: 'frequent.js', why: 'commands.js', '--help': 'commands.js' })) {
    const { status, stderr } = spawnSync(process.execPath, [preload, 'dist/main.js', word, '--help'], { encoding: 'utf8' });
    const loaded = (stderr.match(/^file:.*/gm) ?? []).map((url) => basename(url));
    const entries = loaded.filter((name) => !name.startsWith('chunk-'));
    assert.equal([status, entries], [0, ['main.js', program, 'run-program.js']], word);
    assert.ok(loaded.length <= 20, `${word}: ${loaded.length} modules`);
  }
});

test('the cached programs are ASCII, because they are read as Latin-1 and esbuild does not escape a RegExp', () => {
  const programs = globSync('dist/*.program.js');
  assert.ok(programs.length > 0);
  for (const file of programs) assert.ok(isAscii(readFileSync(file)), `${file}: write \\uXXXX in regular expressions`);
});

test.run();

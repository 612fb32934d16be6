import { globSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import * as assert from 'uvu/assert';
import { parse } from 'uvu/parse';
import { longTestOf, longTests } from '../../../scripts/long-tests.ts';
import { suites, suitesOf } from '../../../scripts/suites.ts';
import { test } from '../../support/uvu.ts';

test('every test file of the repository is run exactly once, by a tier or by a long test', async () => {
  const files = globSync('**/*.test.{ts,tsx}', { exclude: ['node_modules', 'dist', 'packages'] });
  const run: string[] = [];
  // Ask uvu itself what each command selects.
  for (const { command } of suites.filter(({ kind }) => kind !== 'build' && kind !== 'check')) {
    const [directory = '', pattern = ''] = command.slice(-2);
    run.push(...(await parse(directory, pattern)).suites.map(({ name }) => `${directory}/${name}`));
  }
  // The long tests that run test files.
  run.push(...files.filter((file) => ['test/long/kernel', 'test/long/vm'].includes(dirname(file))));
  assert.equal(run.sort(), files.sort());
});

test('a new directory or file becomes a suite without being listed', () => {
  const files = ['test/unit/new/deep/a.test.ts', 'test/unit/b.test.ts', 'test/system/new/c.test.ts', 'test/smoke/d.test.ts'];
  assert.equal(
    suitesOf(files).map(({ name, kind, files }) => [name, kind, files]),
    [
      ['system/new', 'system', ['test/system/new/c.test.ts']],
      ['smoke', 'smoke', ['test/smoke/d.test.ts']],
      ['unit', 'unit', ['test/unit/b.test.ts']],
      ['unit/new', 'unit', ['test/unit/new/deep/a.test.ts']],
    ],
  );
});

test('the directory of a long test joins no tier', () => {
  assert.equal(suitesOf(['kernel', 'cgroup2', 's3', 'package'].map((name) => `test/long/${name}/a.test.ts`)), []);
});

test('every file that a long test names exists', () => {
  for (const { setup = [], command } of Object.values(longTests)) {
    const paths = [...setup.flat(), ...command].filter((word) => /^(scripts|test)\//.test(word));
    assert.ok(paths.length > 0);
    for (const path of paths) assert.equal(globSync(path), [path]);
  }
});

test('every directory of test/long is named after a long test', () => {
  const unlisted = globSync('test/long/*/').filter((directory) => statSync(directory).isDirectory() && !longTestOf(directory));
  assert.equal(unlisted, []);
});

test.run();

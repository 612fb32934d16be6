/** The wrapper in test/support/uvu.ts, under plain uvu. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { test } from '../../support/uvu.ts';

const imports = `import { test } from '${import.meta.resolve('../../support/uvu.ts')}';
  import * as assert from '${import.meta.resolve('uvu/assert')}';`;
const printing = (word: string) => `test('${word}', () => console.log('ran ${word}'));`;

/** Runs each source as a test file. */
function runFiles(sources: string[], namePattern = '') {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-uvu-'));
  try {
    for (const [index, source] of sources.entries()) writeFileSync(join(dir, `${index}.mjs`), `${imports} ${source} test.run();`);

    const env = { ...process.env, TEST_NAME: namePattern, TEST_TIMES: join(dir, 'times') };
    const { status, stdout } = spawnSync(process.execPath, ['node_modules/uvu/bin.js', dir, 'mjs$'], { encoding: 'utf8', env });
    return { status, stdout, times: readFileSync(env.TEST_TIMES, 'utf8') };
  } finally {
    rmSync(dir, { recursive: true });
  }
}

for (const hook of ['before', 'before.each', 'after', 'after.each']) {
  test(`an error in ${hook} is printed and fails the run, and the teardown and the next file still run`, () => {
    const hooks = `test.${hook}(() => { throw new Error('no disk'); }); test.after(() => console.log('cleaned'));`;
    const { status, stdout } = runFiles([hooks + printing('first'), printing('second')]);

    assert.is(status, 1);
    for (const expected of [/FAIL.*\n.*no disk/, /cleaned/, /ran second/]) assert.match(stdout, expected);
    assert.is(stdout.includes('ran first'), hook.startsWith('after'));
  });
}

test('a failed match shows its text, and a thrown value that is no Error is printed', () => {
  const { status, stdout } = runFiles([`test('a', () => { throw 'pear'; }); test('b', () => assert.match('apple', /plum/));`]);

  assert.is(status, 1);
  assert.match(stdout, /pear.*apple/s);
});

test('only selected tests and their hooks run, and they are timed', () => {
  const unselected = `test.before(() => console.log('ran hook')); ${printing('first')}`;
  const { status, stdout, times } = runFiles([unselected, printing('second') + printing('third')], '^second');

  assert.is(status, 0);
  assert.equal(stdout.match(/ran \w+/g), ['ran second']);
  assert.match(times, /^[\d.]+\t[\d.]+\t.* second\n.*\/1\.mjs\n$/);
});

test('a process that is terminated after its last test names its open handles', () => {
  const { status, stdout } = runFiles([
    `test('a', () => { setInterval(() => {}, 1000); setImmediate(() => process.kill(process.pid)); });`,
  ]);

  assert.is(status, 0);
  assert.match(stdout, /left open: .*Timeout/);
});

test.run();

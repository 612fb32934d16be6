import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import * as assert from 'uvu/assert';
import { runProgram } from '../../../../src/lib/process/run-program.ts';
import { test } from '../../../support/uvu.ts';

// One listener for each program that runs here; elsewhere a process runs two.
process.setMaxListeners(32);
let dir = '';
test.before.each(() => {
  dir = mkdtempSync(join(tmpdir(), 'kontiki-program-'));
});
test.after.each(() => rmSync(dir, { recursive: true }));

const entry = () => pathToFileURL(join(dir, 'a b.js')).href;
const compiled = () => join(dir, 'compiled/a b');
const write = (response: string) =>
  writeFileSync(
    join(dir, 'a b.program.js'),
    `(async (require, url) => { const answer = () => '${response}'; return { said: answer(), url, sep: require('node:path').sep }; })`,
  );
const kept = async () => {
  while (!existsSync(compiled())) await new Promise((resolve) => setTimeout(resolve, 5));
};
/** An unreferenced timer does not keep the test alive. */
const awake = async (work: () => Promise<void>) => {
  const timer = setInterval(() => undefined, 1_000);
  await work().finally(() => clearInterval(timer));
};

test('a program runs as it is now, whatever was compiled of it before', () =>
  awake(async () => {
    write('one');
    assert.equal(await runProgram(entry(), 0), { said: 'one', url: entry(), sep: '/' });
    await kept();
    assert.is((await runProgram(entry())).said, 'one');
    // The same length as before, which is all that V8 checks.
    write('two');
    assert.is((await runProgram(entry())).said, 'two');
  }));

test('the first starts add to the compiled code what they were the first to need, later ones leave it', () =>
  awake(async () => {
    const parts = Array.from(
      { length: 9 },
      (_, part) => `() => { const text = 'part ${part}'; return [text, text.length, url]; }`,
    );
    writeFileSync(join(dir, 'a b.program.js'), `(async (require, url) => [${parts}])`);
    const sizes: number[] = [];
    for (const part of parts.keys()) {
      const program = (await runProgram(entry(), 1)) as unknown as (() => unknown[])[];
      assert.equal(program[part]!(), [`part ${part}`, 6, entry()]);
      // Timers of the same length fire in order.
      await new Promise((resolve) => setTimeout(resolve, 1));
      sizes.push(statSync(compiled()).size);
    }
    const grows = sizes.map((size, start) => size > (sizes[start - 1] ?? 0));
    assert.equal(grows, [true, true, true, true, true, true, false, false, false]);
  }));

test('damaged compiled code is not used', () =>
  awake(async () => {
    write('one');
    await runProgram(entry(), 0);
    await kept();
    writeFileSync(compiled(), 'damaged');
    assert.is((await runProgram(entry())).said, 'one');
  }));

test('an unwritable directory does not keep a program from running', () =>
  awake(async () => {
    write('one');
    writeFileSync(join(dir, 'compiled'), '');
    assert.is((await runProgram(entry(), 0)).said, 'one');
    await new Promise((resolve) => setTimeout(resolve, 20));
    assert.is((await runProgram(entry(), 0)).said, 'one');
  }));

test('the bytes of a program are not kept while it runs', () => {
  const padding = 8 * 2 ** 20;
  write('x'.repeat(padding));
  const code = `
    import { runProgram } from '${new URL('../../../../src/lib/process/run-program.ts', import.meta.url)}';
    const before = process.memoryUsage().arrayBuffers;
    await runProgram('${entry()}');
    await gc({ type: 'major', execution: 'async' });
    gc();
    console.log(String(process.memoryUsage().arrayBuffers - before));`;
  const kept = execFileSync(process.execPath, ['--expose-gc', '--input-type=module', '-e', code], { encoding: 'utf8' });
  assert.ok(Number.parseInt(kept, 10) < padding / 2, kept);
});

test('the memory in which a program was parsed is returned to the kernel', () => {
  const functions = Array.from({ length: 20_000 }, (_, index) => `(a, b) => ({ a: [a, b, ${index}], b: () => a + b * a - b })`);
  writeFileSync(join(dir, 'a b.program.js'), `(async function () { return [${functions}]; })`);
  const code = `
    import { runProgram } from '${import.meta.resolve('../../../../src/lib/process/run-program.ts')}';
    import { getHeapStatistics } from 'node:v8';
    const outsideHeap = () => process.memoryUsage.rss() - getHeapStatistics().total_physical_size;
    const before = outsideHeap();
    await runProgram('${entry()}', 1);
    setTimeout(() => console.log(String((outsideHeap() - before) / getHeapStatistics().peak_malloced_memory)), 1);`;

  const flags = ['--disable-warning=ExperimentalWarning', '--input-type=module'];
  const keptShare = execFileSync(process.execPath, [...flags, '-e', code], { encoding: 'utf8' });
  assert.ok(Number.parseFloat(keptShare) < 0.5, keptShare);
});

test('a program that has removed its own directory does not create it again at its end', () => {
  const own = join(dir, 'dist');
  mkdirSync(own);
  const program = `(async (require) => require('node:fs').rmSync(${JSON.stringify(own)}, { recursive: true }))`;
  writeFileSync(join(own, 'main.program.js'), program);
  const module = import.meta.resolve('../../../../src/lib/process/run-program.ts');
  const start = `await (await import('${module}')).runProgram('${pathToFileURL(join(own, 'main.js'))}')`;
  execFileSync(process.execPath, ['--disable-warning=ExperimentalWarning', '--input-type=module', '-e', start]);
  assert.not.ok(existsSync(own));
});

test.run();

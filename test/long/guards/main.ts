/** `npm run test:long -- guards [PATTERN]`: plants one bug at a time in a copy of the tree, and fails if its tests still pass. */
import { spawnSync } from 'node:child_process';
import { chmodSync, cpSync, mkdtempSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { removeScratchSync } from '../../../src/lib/removal.ts';
import { guardedFiles } from './list.ts';
import { type GuardedFile, type Mutation, mutate } from './mutation.ts';

const copied = ['src', 'test', 'scripts', 'bench', 'data', 'dist', 'cluster-config', 'package.json', 'kontiki'];
const baselineTimeoutMs = 20 * 60_000;
/** A test that takes this much longer than without the bug hangs, which is a failure too. */
const hangMs = (baselineMs: number) => 30_000 + 10 * baselineMs;

const pattern = new RegExp(process.argv[2] ?? '');
const selected = guardedFiles.flatMap((guarded) =>
  guarded.mutations.filter(([effect]) => pattern.test(`${guarded.file}: ${effect}`)).map((mutation) => ({ guarded, mutation })),
);
if (selected.length === 0) throw new Error(`no guard matches ${pattern}`);

const tree = mkdtempSync(join(tmpdir(), 'guards-'));
const baselinesMs = new Map<string, number>();

function run(test: string, timeout: number): { hasPassed: boolean; output: string } {
  const { status, stdout, stderr } = spawnSync(process.execPath, [test], {
    cwd: tree,
    // A failed test may leave its files.
    env: { ...process.env, TMPDIR: tree, TEST_BAIL: '1', TEST_LONG: '1', NODE_COMPILE_CACHE: join(tree, 'cache') },
    encoding: 'utf8',
    maxBuffer: 256 << 20,
    timeout,
    killSignal: 'SIGKILL',
  });
  return { hasPassed: status === 0, output: stdout + stderr };
}

/** The duration of a test without a bug. Throws if it fails. */
function baselineMs(test: string): number {
  if (!baselinesMs.has(test)) {
    const startedMs = performance.now();
    const { hasPassed, output } = run(test, baselineTimeoutMs);
    if (!hasPassed) throw new Error(`${test} fails without a planted bug:\n${output}`);
    baselinesMs.set(test, performance.now() - startedMs);
  }
  return baselinesMs.get(test)!;
}

function catches(test: string, { file }: GuardedFile, mutation: Mutation): boolean {
  const timeoutMs = Math.round(hangMs(baselineMs(test)));
  const path = join(tree, file);
  const source = readFileSync(path, 'utf8');

  writeFileSync(path, mutate(source, mutation));
  const { hasPassed, output } = run(test, timeoutMs);
  writeFileSync(path, source);

  // Broken code fails every test, and shows nothing about the guard.
  if (/^SyntaxError|\w is not defined/m.test(output)) throw new Error(`"${mutation[0]}" is not valid code:\n${output}`);
  return !hasPassed;
}

try {
  // Some tests change their user.
  chmodSync(tree, 0o755);
  for (const name of copied) cpSync(name, join(tree, name), { recursive: true });
  symlinkSync(resolve('node_modules'), join(tree, 'node_modules'));

  let survivors = 0;
  for (const { guarded, mutation } of selected) {
    const test = guarded.tests.find((candidate) => catches(candidate, guarded, mutation));
    const name = `${guarded.file}: ${mutation[0]}`;
    console.log(test ? `caught    ${name} (${test})` : `SURVIVED  ${name}`);
    if (!test) survivors++;
  }

  console.log(`${selected.length - survivors} caught, ${survivors} survived`);
  if (survivors > 0) process.exitCode = 1;
} finally {
  removeScratchSync(tree);
}

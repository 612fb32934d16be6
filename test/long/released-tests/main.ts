/** `npm run test:long -- released-tests [--strict] [FILE…]`: runs the system tests of the previous release against this build. */
import { createHash, hash } from 'node:crypto';
import { chmodSync, existsSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { isWithin } from '../../../scripts/suites.ts';
import { terminateSuites } from '../../../scripts/test-process.ts';
import { removeScratchSync } from '../../../src/lib/removal.ts';
import { installKubectls, kubectlDir } from '../../support/kubectl-versions.ts';
import { differences } from './differences.ts';
import { files } from './files.ts';
import { runFile } from './run-file.ts';
import { createTree } from './tree.ts';

/** Has a marker for each test file that has passed, named by a hash of the build and the listed differences. */
const passedDir = 'node_modules/.cache/released-tests';

const { values, positionals: names } = parseArgs({
  options: { strict: { type: 'boolean' } },
  allowPositionals: true,
});
const interrupt = new AbortController();

function selectedFiles(): readonly string[] {
  const unknown = names.find((name) => !files.some((file) => isWithin(file, name)));
  if (unknown !== undefined) throw new Error(`unknown test file "${unknown}"; use one of: ${files.join(', ')}`);
  return names.length === 0 ? files : files.filter((file) => names.some((name) => isWithin(file, name)));
}

function buildHash(tree: string): string {
  const sum = createHash('sha256');
  for (const file of globSync(['kontiki', 'package.json', 'dist/**/*.*'], { cwd: tree }).sort())
    sum.update(readFileSync(join(tree, file)));
  return sum.digest('hex');
}

/** Returns the files that have failed. */
async function testRelease(selected: readonly string[], scratch: string): Promise<string[]> {
  const edits = differences.map(({ edit }) => edit);
  const tree = createTree(edits, scratch);
  const build = buildHash(tree);
  const failedFiles: string[] = [];

  for (const file of selected) {
    interrupt.signal.throwIfAborted();
    const expected = differences.filter((one) => one.file === file);
    const marker = join(passedDir, hash('sha256', JSON.stringify([build, file, expected])));
    if (names.length === 0 && existsSync(marker)) {
      console.log(`ok   ${file}: passed earlier with this build`);
      continue;
    }

    rmSync(marker, { force: true });
    const { passed, failed } = await runFile(tree, file);
    if (buildHash(tree) !== build) throw new Error(`${file} has replaced the build; remove it from files.ts`);

    const hasPassed = failed === 0 && passed > 0;
    if (hasPassed) writeFileSync(marker, file);
    else failedFiles.push(file);

    console.log(`${hasPassed ? 'ok  ' : 'FAIL'} ${file}: ${passed} passed, ${failed} failed`);
    for (const { kind, reason } of expected) console.log(`     ${kind}: ${reason}`);
  }
  return failedFiles;
}

const waiting = differences.filter(({ kind }) => kind === 'waiting').map(({ reason }) => reason);
if (values.strict && waiting.length > 0) throw new Error(`fix these breaks before a release: ${waiting.join(', ')}`);

for (const note of await installKubectls()) console.log(note);
process.env.PATH = `${resolve(kubectlDir)}:${process.env.PATH}`;

interrupt.signal.addEventListener('abort', terminateSuites);
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => interrupt.abort());

// The hosts of some tests cover /tmp, and run the program as other users.
const scratch = mkdtempSync('/var/tmp/released-tests-');
try {
  chmodSync(scratch, 0o755);
  mkdirSync(passedDir, { recursive: true });

  const failed = await testRelease(selectedFiles(), scratch);
  console.log(failed.length === 0 ? 'all files passed' : `failed: ${failed.join(', ')}`);
  if (failed.length > 0) process.exitCode = 1;
} finally {
  removeScratchSync(scratch);
}

/** A release's checkout, with this checkout's program in place of its own. */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { defaultsOf } from '../../../src/machinery/defaults/table.ts';
import type { Release } from './releases.ts';

export interface Edit {
  file: string;
  from: string;
  to: string;
}

const buildInputs = ['src', 'scripts', 'data', 'cluster-config', 'package.json', 'programs.lock.json', 'tsconfig.json'];

/** With these, a new cluster has only the defaults of `version`. Users have no such option, so the program has none. */
export function bootstrapEdits(version: string): Edit[] {
  const names = JSON.stringify(defaultsOf(version));
  return [
    { file: 'src/cluster/membership/bootstrap.ts', from: 'adoptedRecord.put(defaultNames)', to: `adoptedRecord.put(${names})` },
    { file: 'src/data-dir/adopted-defaults.ts', from: 'return defaultNames;', to: `return ${names};` },
  ];
}

/** In the test's process, `kontiki dev` would be the release's own. */
const devCommandEdit: Edit = {
  file: 'test/support/lab.ts',
  from: "kontikiProgram().parseAsync(['dev', ...words, '--dir', this.dir], { from: 'user' })",
  to: "this.kontiki('dev', ...words)",
};

export function edited(source: string, { file, from, to }: Edit): string {
  const parts = source.split(from);
  if (parts.length !== 2) throw new Error(`${file} must contain "${from}" once; correct this edit in test/long/released-tests`);
  return parts.join(to);
}

function applyEdits(dir: string, edits: readonly Edit[]): void {
  for (const edit of edits) {
    const path = join(dir, edit.file);
    writeFileSync(path, edited(readFileSync(path, 'utf8'), edit));
  }
}

function build(version: string, dir: string): void {
  for (const name of buildInputs) cpSync(name, join(dir, name), { recursive: true });
  symlinkSync(resolve('node_modules'), join(dir, 'node_modules'));
  applyEdits(dir, bootstrapEdits(version));

  execFileSync(process.execPath, ['scripts/build.ts'], { cwd: dir, stdio: 'inherit' });
}

/** Creates the checkout below `scratch`, and returns its path. */
export function createTree({ commit, version }: Release, edits: readonly Edit[], scratch: string): string {
  const tree = join(scratch, commit);
  mkdirSync(tree);
  execFileSync('git', ['archive', '--output', `${tree}.tar`, commit]);
  // The build must be newer than these files, or the launcher would build the release.
  execFileSync('tar', ['--touch', '-xf', `${tree}.tar`, '-C', tree]);
  applyEdits(tree, [devCommandEdit, ...edits]);

  build(version, `${tree}-build`);
  for (const name of ['dist', 'node_modules', 'package.json']) renameSync(join(`${tree}-build`, name), join(tree, name));
  cpSync('kontiki', join(tree, 'kontiki'));
  return tree;
}

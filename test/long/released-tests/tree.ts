/** The previous release's checkout, with this checkout's program in place of its own. */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { previousRelease } from '../../support/programs.ts';

export interface Edit {
  file: string;
  from: string;
  to: string;
}

/** In the test's process, `kontiki dev` would be the release's own. */
const devCommandEdit: Edit = {
  file: 'test/support/lab.ts',
  from: "kontikiProgram().parseAsync(['dev', ...words, '--dir', this.dir], { from: 'user' })",
  to: "this.kontiki('dev', ...words)",
};

function applyEdit(dir: string, { file, from, to }: Edit): void {
  const parts = readFileSync(join(dir, file), 'utf8').split(from);
  if (parts.length !== 2) throw new Error(`${file} must contain "${from}" once; correct this edit in test/long/released-tests`);
  writeFileSync(join(dir, file), parts.join(to));
}

/** Creates the checkout below `scratch`, and returns its path. */
export function createTree(edits: readonly Edit[], scratch: string): string {
  const tree = join(scratch, previousRelease);
  mkdirSync(tree);
  execFileSync('git', ['archive', '--output', `${tree}.tar`, previousRelease]);
  execFileSync('tar', ['--touch', '-xf', `${tree}.tar`, '-C', tree]);
  for (const edit of [devCommandEdit, ...edits]) applyEdit(tree, edit);

  // The build must be newer than the release's files, or the launcher would build the release.
  for (const name of ['package.json', 'kontiki', 'dist']) cpSync(name, join(tree, name), { recursive: true });
  symlinkSync(resolve('node_modules'), join(tree, 'node_modules'));
  return tree;
}

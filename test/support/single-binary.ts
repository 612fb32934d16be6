/** This checkout's single binary, with the bundled programs. It lacks Helm and kustomize, which only GitOps uses. */
import { join, relative } from 'node:path';
import { buildProgram } from '../../scripts/build.ts';
import { buildVersion } from '../../scripts/build-version.ts';
import { bundledFiles } from '../../scripts/package/bundled.ts';
import { makeExecutable } from '../../scripts/package/executable.ts';
import { preferLock } from '../../scripts/package/lock-file.ts';
import { makeTools } from '../../scripts/package/tools.ts';
import { makeTree } from '../../scripts/package/tree.ts';

export const fastestGzip = 1;

/** Builds it in a scratch directory, and returns its path. */
export async function ownBinary(dir: string): Promise<string> {
  const build = relative('.', join(dir, 'build'));
  const tree = join(dir, 'tree');
  await buildProgram(build);
  makeTree(tree, 'amd64', build, buildVersion());
  makeTools(tree, 'amd64', bundledFiles(join(dir, 'debian'), 'amd64', preferLock));

  const current = join(dir, 'kontiki-current');
  makeExecutable(current, tree, 'amd64', buildVersion(), fastestGzip);
  return current;
}

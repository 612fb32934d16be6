/** The single binaries that the cluster installs. They lack Helm and kustomize, which only GitOps uses. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { join, relative } from 'node:path';
import { buildProgram } from '../../../scripts/build.ts';
import { buildVersion } from '../../../scripts/build-version.ts';
import { bundledFiles } from '../../../scripts/package/bundled.ts';
import { makeExecutable } from '../../../scripts/package/executable.ts';
import { preferLock } from '../../../scripts/package/lock-file.ts';
import { makeTools } from '../../../scripts/package/tools.ts';
import { makeTree } from '../../../scripts/package/tree.ts';
import { version } from '../../../src/lib/version.ts';
import { setVersion } from '../../support/programs.ts';

export const cacheDir = '/var/cache/kontiki-ordinary';
const fastestGzip = 1;

/** Builds this checkout in a scratch directory. */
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

/** What `ownBinary` has built in `dir`, as the next patch release. */
export function nextBinary(dir: string): string {
  const tree = join(dir, 'tree');
  const next = join(dir, 'kontiki-next');
  const nextVersion = version.replace(/\d+$/, (patch) => String(Number(patch) + 1));
  setVersion(join(tree, 'dist'), nextVersion);
  makeExecutable(next, tree, 'amd64', nextVersion, fastestGzip);
  return next;
}

/** Builds it once, with that commit's own scripts. */
export function releasedBinary(commit: string): string {
  const file = join(cacheDir, `kontiki-${commit}`);
  if (existsSync(file)) return file;

  mkdirSync(cacheDir, { recursive: true });
  const clone = mkdtempSync(join(cacheDir, 'clone-'));
  try {
    const script = 'git clone -q . "$0"; cd "$0"; git checkout -q "$1"; KONTIKI_WITHOUT_GITOPS_PROGRAMS=1 npm run -s package';
    execFileSync('sh', ['-ec', script, clone, commit], { stdio: 'inherit' });
    renameSync(join(clone, 'packages/amd64/kontiki'), file);
    return file;
  } finally {
    rmSync(clone, { recursive: true });
  }
}

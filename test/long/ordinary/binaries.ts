/** The other releases that the cluster installs. They lack Helm and kustomize, which only GitOps uses. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { makeExecutable } from '../../../scripts/package/executable.ts';
import { version } from '../../../src/lib/version.ts';
import { setVersion } from '../../support/programs.ts';
import { fastestGzip } from '../../support/single-binary.ts';

export const cacheDir = '/var/cache/kontiki-ordinary';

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

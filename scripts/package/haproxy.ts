/**
 * haproxy for a checkout and the npm package, which take the other programs from the host. No step follows their installation, so it
 * must run wherever it is: a script starts it through its loader.
 */
import { copyFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { DebianCopier, loaders } from './debian-copier.ts';
import type { DebianFiles } from './debian-files.ts';
import type { Architecture } from './tree.ts';

/** The directory comes first, since the script says that it is complete. */
export const haproxyEntries = ['haproxy.d', 'haproxy'];

export function addHaproxy(dir: string, architecture: Architecture, files: DebianFiles): void {
  const copier = new DebianCopier(files, join(dir, 'haproxy.d'));
  copier.copyLibraries([copier.copy('usr/sbin/haproxy', 'program')], '.');
  copier.copyLibrary(loaders[architecture], 'haproxy');
  copier.addNotices('licenses');
  copyFileSync(join(import.meta.dirname, 'haproxy.sh'), join(dir, 'haproxy'));
}

export function removeHaproxy(dir: string): void {
  for (const name of haproxyEntries.toReversed()) rmSync(join(dir, name), { recursive: true, force: true });
}

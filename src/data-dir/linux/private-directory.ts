/**
 * Restricts a data directory to its owner. It holds keys, pods' Secrets, and unauthenticated sockets.
 */

import { chmodSync, existsSync, mkdirSync, readdirSync, statSync } from 'node:fs';
import { join, relative } from 'node:path';
import { pathsOf } from '../../config/config.ts';
import { errorCode } from '../../lib/errors.ts';
import { NodeError } from '../../lib/node-error.ts';

/**
 * Kontiki's entries besides those of `pathsOf`: the reserve, incoming snapshots, and what recoveries and repairs keep. Also a
 * file system's own.
 */
const others = /^(reserve|incoming\.snapshot.*|recovery\.(new|ready)|(replaced|damaged)-\d[\dTZ]*|lost\+found)$/;

const ownNames = (dataDir: string) =>
  new Set(Object.values(pathsOf(dataDir)).map((path) => relative(dataDir, path).split('/')[0]!));

/** The entries of a data directory that Kontiki has not created, and must never delete: it may be /home, or hold a user's backups. */
export function foreignNames(dataDir: string): string[] {
  const own = ownNames(dataDir);
  return readdirSync(dataDir).filter((name) => !own.has(name.replace(/\.new$/, '')) && !others.test(name));
}

/**
 * Returns the names of foreign entries. If there are any, only Kontiki's subdirectories are restricted, since other software may
 * need the directory itself.
 */
export function makePrivate(dataDir: string): string[] {
  mkdirSync(dataDir, { recursive: true, mode: 0o700 });
  const foreign = foreignNames(dataDir);
  for (const name of ownNames(dataDir)) close(join(dataDir, name));
  if (foreign.length === 0) close(dataDir);
  return foreign;
}

/**
 * Checks a data directory before its first use. Kontiki later empties or deletes these directories, so what is in them must be its own. Throws
 * NodeError 'InvalidConfig'.
 */
export function refuseTakenNames(dataDir: string): void {
  const { raft, store, history, repositories, upgrade } = pathsOf(dataDir);
  const taken = [raft, store, history, repositories, upgrade].filter(holdsData);
  if (taken.length === 0) return;
  const cause = `dataDir ${dataDir} is not a node's data directory, but has files in ${taken.join(', ')} that Kontiki would delete`;
  throw new NodeError('InvalidConfig', `${cause}: set dataDir to a dedicated directory, or move the files`, { dataDir, taken });
}

const holdsData = (path: string): boolean =>
  existsSync(path) && (!statSync(path).isDirectory() || readdirSync(path).some((name) => name !== 'lost+found'));

function close(path: string): void {
  try {
    const found = statSync(path);
    if (found.isDirectory() && (found.mode & 0o77) !== 0) chmodSync(path, 0o700);
  } catch (error) {
    // It is yet to be created, or a symlink to an unmounted disk. The code that needs it reports that.
    if (errorCode(error) !== 'ENOENT') throw error;
  }
}

/** Resolves symlinks in the path of a directory, which need not exist yet. */
import { lstatSync, readlinkSync, realpathSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { errorCode } from '../../lib/errors.ts';

/** A Unix socket's path (sun_path) holds 108 bytes, and those below the data directory need 17 of them. */
const bytesMax = 90;

/** If the resolved path is too long for sockets, the symlink's path is kept. */
export function realDir(dir: string): string {
  const realPath = resolveLinks(dir);
  return Buffer.byteLength(realPath) > bytesMax ? resolve(dir) : realPath;
}

function resolveLinks(dir: string): string {
  try {
    return realpathSync(dir);
  } catch (error) {
    // Other errors are reported by the code that uses the directory.
    if (errorCode(error) !== 'ENOENT') return resolve(dir);
  }
  const parent = resolveLinks(dirname(resolve(dir)));
  const realPath = join(parent, basename(resolve(dir)));
  // A dangling symlink: its target is yet to be created, or was removed.
  if (!lstatSync(realPath, { throwIfNoEntry: false })?.isSymbolicLink()) return realPath;
  return resolveLinks(resolve(parent, readlinkSync(realPath)));
}

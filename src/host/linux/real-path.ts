/** Resolves symlinks in the path of a directory, which need not exist yet. */
import { lstatSync, readlinkSync, realpathSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { errorCode } from '../../lib/errors.ts';

/** A Unix socket's path (sun_path) holds 108 bytes, and those below the data directory need 17 of them. */
const bytesMax = 90;

/** If the resolved path is too long for sockets, the symlink's path is kept. */
export function realFolder(folder: string): string {
  const place = placeOf(folder);
  return Buffer.byteLength(place) > bytesMax ? resolve(folder) : place;
}

function placeOf(folder: string): string {
  try {
    return realpathSync(folder);
  } catch (error) {
    // Other errors are reported by the code that uses the directory.
    if (errorCode(error) !== 'ENOENT') return resolve(folder);
  }
  const parent = placeOf(dirname(resolve(folder)));
  const place = join(parent, basename(resolve(folder)));
  // A dangling symlink: its target is yet to be created, or was removed.
  if (!lstatSync(place, { throwIfNoEntry: false })?.isSymbolicLink()) return place;
  return placeOf(resolve(parent, readlinkSync(place)));
}

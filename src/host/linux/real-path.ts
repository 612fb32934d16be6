/** Resolves symlinks in the path of a directory, which need not exist yet. */
import { lstatSync, readlinkSync, realpathSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { errorCode } from '../../lib/errors.ts';

/** A Unix socket's path (sun_path) holds 108 bytes, and those below the data folder need 17 of them. */
const bytesMax = 90;

/** A place whose path is too long for sockets keeps the link's name. */
export function realFolder(folder: string): string {
  const place = placeOf(folder);
  return Buffer.byteLength(place) > bytesMax ? resolve(folder) : place;
}

function placeOf(folder: string): string {
  try {
    return realpathSync(folder);
  } catch (error) {
    // Whoever uses the folder tells what else is wrong with it.
    if (errorCode(error) !== 'ENOENT') return resolve(folder);
  }
  const parent = placeOf(dirname(resolve(folder)));
  const place = join(parent, basename(resolve(folder)));
  // A link whose target is yet to be made, or was removed with all that was in it.
  if (!lstatSync(place, { throwIfNoEntry: false })?.isSymbolicLink()) return place;
  return placeOf(resolve(parent, readlinkSync(place)));
}

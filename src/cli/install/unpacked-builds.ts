/**
 * Removes what the single binary has unpacked (scripts/package/unpack.sh). Its directories may hold users' files too: /opt/kontiki is a likely
 * place for a checkout or a dataDir.
 */
import { readdir, rmdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { ignoring } from '../../lib/errors.ts';
import { removeScratch } from '../../lib/removal.ts';

export const cacheDirectories = ['/var/cache/kontiki', '/opt/kontiki', '/run/kontiki-program'];

/** The directory itself goes only if nothing else is in it. */
export async function removeUnpackedBuilds(cache: string): Promise<void> {
  const entries = await readdir(cache, { withFileTypes: true }).catch(ignoring('ENOENT', 'ENOTDIR'));
  if (!entries) return;
  for (const entry of entries) {
    const path = join(cache, entry.name);
    if (entry.isDirectory() && (await isBuild(path))) await removeScratch(path);
  }
  await rmdir(cache).catch(ignoring('ENOTEMPTY', 'ENOTDIR', 'EBUSY', 'EROFS'));
}

/** BUILD.new.PID while it is unpacked, and BUILD.damaged.PID once it is replaced. A build's name ends with a hash. */
const temporaryName = /-[0-9a-f]{12}\.(new|damaged)\.\d+$/;
/** A build's name, or new.PID, into which earlier releases unpacked. */
const ambiguousName = /(-[0-9a-f]{12}|\/new\.\d+)$/;

/** A user's directory may have an ambiguous name too, but only unpacked files have mtime 0. */
async function isBuild(path: string): Promise<boolean> {
  if (temporaryName.test(path)) return true;
  if (!ambiguousName.test(path)) return false;
  const license = await stat(join(path, 'LICENSE')).catch(ignoring('ENOENT'));
  return license?.mtimeMs === 0;
}

import { mkdir, open, readdir, rename, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { ignoring } from '../../../lib/errors.ts';
import { sync } from '../../../lib/files/sync.ts';
import { removeData } from '../../../lib/removal.ts';
import type { ReplicaFiles } from '../process/replica-host.ts';

export const linuxReplicaFiles: ReplicaFiles = {
  sizeOf: async (path) => (await stat(path).catch(ignoring('ENOENT')))?.size,

  hasEntries: async (dir) => ((await readdir(dir).catch(ignoring('ENOENT'))) ?? []).length > 0,

  async move(from, to) {
    await mkdir(dirname(to), { recursive: true, mode: 0o700 });
    await rename(from, to);
    // The directory itself may be new.
    await Promise.all([sync(dirname(to)), sync(dirname(dirname(to))), sync(dirname(from))]);
  },

  remove: removeData,

  async openMounted(path) {
    const file = await open(path).catch(ignoring('ENOENT'));
    if (file && (await file.stat()).dev !== (await stat(dirname(path))).dev) return file;
    await file?.close();
    return undefined;
  },
};

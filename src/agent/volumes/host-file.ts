/**
 * A file that a Compose service mounts for writing. The node that ran `kontiki compose up` has the original. Other nodes create
 * it from a Secret, and keep it in sync until something else writes to it.
 */

import { createHash } from 'node:crypto';
import { basename, dirname, join } from 'node:path';
import { userFiles } from '../../host/linux/file-systems/user-files.ts';
import { ignoring } from '../../lib/errors.ts';
import { composeOptionsOf, contentKey, type HostFile } from '../../machinery/pods/compose-options.ts';
import type { VolumeContext } from './volume-type.ts';

/** The size limit of a Secret. A larger file was not created here. */
const bytesMax = 1 << 20;

const hashOf = (bytes: Buffer) => createHash('sha256').update(bytes).digest('hex');

/** `path` is that of the hostPath volume. Does nothing unless a container may write that file anyway. */
export async function provideHostFile({ pod, volume, dir }: Omit<VolumeContext, 'isMounted'>, path: string): Promise<void> {
  for (const { name, volumeMounts = [] } of pod.spec?.containers ?? []) {
    const wanted = composeOptionsOf(pod, name).hostFiles?.find((file) => file.volume === volume.name);
    const isWritable = volumeMounts.some((mount) => mount.name === volume.name && !mount.readOnly && !mount.subPath);
    const source = pod.spec?.volumes?.find((one) => one.name === wanted?.from);
    if (wanted && isWritable && source?.secret)
      return provide(path, await userFiles.readFile(join(dirname(dir), source.name, contentKey), bytesMax), wanted);
  }
}

async function provide(path: string, content: Buffer, { uid, gid, mode }: HostFile): Promise<void> {
  // Lists the hashes of the contents that the node itself has written there.
  const record = join(dirname(path), `.${basename(path)}.kontiki`);
  const found = await userFiles.lstat(path).catch(ignoring('ENOENT'));
  const hashes = [hashOf(content)];
  if (found) {
    const written = await userFiles.readFile(record, bytesMax).catch(ignoring('ENOENT'));
    if (written === undefined || !found.isFile() || found.size > bytesMax) return;
    const present = hashOf(await userFiles.readFile(path, bytesMax));
    if (present === hashes[0] || !String(written).split('\n').includes(present)) return;
    // After a crash, either content may be there.
    hashes.push(present);
  }
  await userFiles.mkdir(dirname(path), 0o755);
  await userFiles.replaceFile(record, hashes.join('\n'), { uid, gid, mode: 0o600 });
  await userFiles.replaceFile(path, content, { uid, gid, mode: mode & 0o777 });
  if (found) await userFiles.replaceFile(record, hashes[0]!, { uid, gid, mode: 0o600 });
}

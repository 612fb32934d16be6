/** NFS volumes. The host needs the mount helper from Debian's package nfs-common. */

import { mkdir } from 'node:fs/promises';
import type { Executor } from '../../../host/executor.ts';
import { hostPort } from '../../../lib/net/addresses.ts';
import type { Volume } from '../../../machinery/kinds/types.ts';
import { StorageError } from '../../../storage/index.ts';
import type { VolumeType } from '../volume-type.ts';

/** An unresponsive server blocks only its own pods. */
const responseMsMax = 60_000;

export function nfsVolumes({ executor }: { executor: Executor }): VolumeType {
  return {
    async setUp({ volume, dir, isMounted }, signal) {
      if (!isMounted) await mountNfs(executor, { source: volume.nfs!, dir, signal });
    },
    isReadOnly: ({ nfs }) => nfs?.readOnly === true,
  };
}

export interface NfsMount {
  source: NonNullable<Volume['nfs']>;
  dir: string;
  mountOptions?: readonly string[] | undefined;
  signal: AbortSignal;
}

/** Rejects with StorageError 'Volume', or 'CommandFailed' when the server does not respond. */
export async function mountNfs(executor: Executor, { source, dir, mountOptions = [], signal }: NfsMount): Promise<void> {
  const { server, path, readOnly } = source;
  const options = [...mountOptions, ...(readOnly ? ['ro'] : [])];
  const from = hostPort(server, path);
  await mkdir(dir, { recursive: true });
  const args = ['-t', 'nfs', ...(options.length > 0 ? ['-o', options.join()] : []), '--', from, dir];
  const { exitCode, stderr } = await executor.run('mount', args, { timeoutMs: responseMsMax, signal });
  if (exitCode === 0) return;
  const help = /helper program/.test(stderr) ? '; install nfs-common on this node' : '';
  throw new StorageError('Volume', `failed to mount ${from}: ${stderr.trim()}${help}`);
}

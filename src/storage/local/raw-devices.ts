/**
 * Exposes raw block volumes to pods as loop devices. All pods of a volume share one device, since each device has its own cache.
 * A pod holds the device while its device node is bind-mounted in the pod's directory, so the mount table shows which are in use.
 */

import { readdir, readFile, realpath, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { Executor } from '../../host/executor.ts';
import { convertToNocow } from '../../host/linux/file-systems/copy-on-write.ts';
import { boundLoops } from '../../host/linux/file-systems/mounts.ts';
import { mutex } from '../../lib/async/keyed-mutex.ts';
import { ignoring } from '../../lib/errors.ts';
import { type Logger, silentLogger } from '../../lib/logging/logger.ts';
import { rawSuffix } from '../../machinery/volumes/local.ts';
import { limitPageCache } from './page-cache.ts';

export interface RawDevicesOptions {
  /** The directory of the volumes' files. */
  dir: string;
  executor: Executor;
  logger?: Logger;
}

export const isRaw = (name: string): boolean => name.endsWith(rawSuffix);

/** A discard, such as that of mkfs, would give the volume's space back to the disk. Where /sys is read-only, it still does. */
const attachScript = `
  device=$(losetup --nooverlap --find --show "$1") || exit
  echo 0 > "/sys/block/\${device#/dev/}/queue/discard_max_bytes"
  mount --bind "$device" "$2"`;

export class RawDevices {
  readonly #options: RawDevicesOptions;
  /** Serializes attach and release, so that no device is released that a pod is about to get. */
  readonly #serialized = mutex();

  constructor(options: RawDevicesOptions) {
    this.#options = options;
  }

  /** Makes `target` the volume's device node. */
  async attach(file: string, target: string): Promise<void> {
    const { executor, logger = silentLogger } = this.#options;
    await convertToNocow(executor, file, logger);
    await this.#serialized(async () => {
      await writeFile(target, '');
      await executor.check('flock', [file, 'sh', '-c', attachScript, 'sh', file, target]);
    });
    await limitPageCache(executor, file, logger);
  }

  /** Releases the devices that no pod uses. */
  release(): Promise<void> {
    return this.#serialized(async () => {
      const attached = await attachedRawDevices(this.#options.dir);
      if (attached.length === 0) return;
      const inUse = boundLoops(await readFile('/proc/self/mountinfo', 'utf8'));
      for (const name of attached) {
        if (!inUse.has(name)) await this.#options.executor.check('losetup', ['--detach', `/dev/${name}`]);
      }
    });
  }
}

/** The names of the loop devices of the raw volumes in `dir`. */
export async function attachedRawDevices(dir: string): Promise<string[]> {
  // The kernel reports a path without symlinks.
  const resolved = await realpath(dir).catch(ignoring('ENOENT'));
  const names = (await readdir('/sys/block')).filter((name) => name.startsWith('loop'));
  const files = await Promise.all(names.map((name) => backingFile(name)));
  return names.filter((_, index) => {
    const file = files[index];
    return file !== undefined && isRaw(file) && dirname(file) === resolved;
  });
}

/** The file of a loop device; undefined when it has none. */
export async function backingFile(device: string): Promise<string | undefined> {
  return (await readFile(`/sys/block/${device}/loop/backing_file`, 'utf8').catch(ignoring('ENOENT', 'ENODEV')))?.trimEnd();
}

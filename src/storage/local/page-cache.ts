/**
 * Sets up the loop devices of volumes so that their page cache gets no pod OOM-killed, and hides no failed write. docs/adr/0108-direct-io.md has the
 * experiments.
 */

import { existsSync, globSync, readFileSync, writeFileSync } from 'node:fs';
import { statfs } from 'node:fs/promises';
import { basename } from 'node:path';
import type { Executor } from '../../host/executor.ts';
import { cowFileSystemOf, isNocow } from '../../host/linux/file-systems/copy-on-write.ts';
import { deviceNumberOf } from '../../host/linux/file-systems/device-number.ts';
import { tolerating } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { attributeOf, devicesOf, isMounted, sectorBytes } from '../capture/devices.ts';
import { mirrorSource } from '../replication/process/served-file.ts';
import { blockBytesOf, hasJournal } from './file-system-check.ts';

const ext4Type = 0xef53;
const pageKiB = '4';

/**
 * `mount -o loop` takes the device that the file already has. Detaching an open device only makes the kernel do so after its last
 * user, as with a device of mount's own.
 */
const withDeviceScript = `
  file=$1 sector_bytes=$2 stable_writes=$3; shift 3
  if [ -z "$(losetup --associated "$file")" ]; then
    device=$(losetup --find --show --sector-size "$sector_bytes" "$file") || exit
    exec 3<"$device"
    losetup --detach "$device"
    [ "$stable_writes" = 0 ] || echo 1 > "/sys/block/\${device#/dev/}/queue/stable_writes"
  fi
  exec "$@"`;

/**
 * The words before a command that mounts the volume, which fit its loop device to the disk for direct I/O. That needs sectors as large
 * as the disk's, while ext4 needs sectors that are no larger than its blocks. ext4 reads `stable_writes` only when it is mounted.
 */
export async function withDeviceForDisk(file: string): Promise<string[]> {
  if (isReplicated(file)) return [];
  const diskBytes = await diskSectorBytes(file);
  const bytes = diskBytes > (await blockBytesOf(file)) ? sectorBytes : diskBytes;
  const isStable = await needsStableWrites(file);
  if (bytes === sectorBytes && !isStable) return [];
  return ['sh', '-c', withDeviceScript, 'sh', file, String(bytes), isStable ? '1' : '0'];
}

export const hasStrictLimit = (): boolean => globSync('/sys/devices/virtual/bdi/*/strict_limit').length > 0;

/** Whether the kernel charges a loop device's cache to the pod, and has no `strict_limit` that would leave room for it. */
export const stallsBufferedDevices = (): boolean => existsSync('/sys/fs/cgroup/cgroup.controllers') && !hasStrictLimit();

/** ext4 refuses these together with `data=journal`. */
const journalRival = /^(?:data=.*|delalloc|dioread_nolock)$/;

/**
 * The mount options that keep a volume without direct I/O from stalling on such a kernel. With `data=journal`, the kernel writes a
 * pod's pages back in its own name, so the device's cache is not charged to the pod.
 */
export async function optionsAgainstStalls(
  executor: Pick<Executor, 'run'>,
  file: string,
  options: readonly string[],
): Promise<string[]> {
  if (isReplicated(file) || options.some((option) => journalRival.test(option))) return [];
  if ((await cowFileSystemOf(file)) === 'ZFS') return [];

  const getsDirectIo = (await diskSectorBytes(file)) <= (await blockBytesOf(file)) && (await isSafe(executor, file));
  return getsDirectIo || !(await hasJournal(file)) ? [] : ['data=journal'];
}

/** Call this while the device is held, or it may belong to another file by then. */
export async function limitPageCache(executor: Pick<Executor, 'check' | 'run'>, file: string, logger: Logger): Promise<void> {
  devicesOf(file).forEach(throttleWriters);
  await useDirectIo(executor, file, logger);

  const isCow = !isReplicated(file) && (await cowFileSystemOf(file)) !== undefined;
  for (const device of devicesOf(file)) limitRequests(device, isCow && attributeOf(device, 'loop/dio') !== '1');
}

/**
 * A full copy-on-write disk can cut a buffered write short, which Linux 6.12 acknowledges as complete. A single page is written whole or
 * not at all. A device keeps the limit for its next user. Kernels with larger pages refuse it.
 */
function limitRequests(device: string, toPage: boolean): void {
  if (toPage === (attributeOf(device, 'queue/max_sectors_kb') === pageKiB)) return;

  const kibibytes = toPage ? pageKiB : attributeOf(device, 'queue/max_hw_sectors_kb');
  const setting = `/sys/block/${device}/queue/max_sectors_kb`;
  tolerating(['EINVAL', 'EROFS', 'EACCES'], () => writeFileSync(setting, kibibytes, { flag: 'r+' }));
}

/**
 * The kernel then throttles by the device's own count of dirty pages. That of a cgroup can be seconds old, in which a writer fills
 * its limit. Kernels before 6.2 lack the setting, and a node in a container may have a read-only /sys.
 */
function throttleWriters(device: string): void {
  tolerating(['ENOENT', 'EROFS', 'EACCES'], () => writeFileSync(`/sys/block/${device}/bdi/strict_limit`, '1', { flag: 'r+' }));
}

/** Otherwise cgroup v2 charges the pod for a second cache of its writes. */
async function useDirectIo(executor: Pick<Executor, 'check' | 'run'>, file: string, logger: Logger): Promise<void> {
  const devices = devicesOf(file).filter((device) => attributeOf(device, 'loop/dio') !== '1');
  if (devices.length === 0 || !(await isSafe(executor, file))) return;
  if ((await needsStableWrites(file)) && !devices.every(hasStableWrites)) return;

  for (const device of devices) {
    await executor.check('losetup', ['--direct-io=on', `/dev/${device}`]).catch((error) => {
      logger.warn({ file, error }, "failed to turn on direct I/O; the volume is slower, and needs more of its pod's memory");
    });
  }
}

async function isSafe(executor: Pick<Executor, 'run'>, file: string): Promise<boolean> {
  if (isReplicated(file) || (await statfs(file)).type === ext4Type) return true;

  // With checksums, a page that changes while it is written could never be read again.
  const fileSystem = await cowFileSystemOf(file);
  return fileSystem === 'XFS' || (fileSystem === 'btrfs' && (await isNocow(executor, file)));
}

/** Such a disk, as with iSCSI digests or RAID 5, computes a checksum of a page that must then not change. Replicas get a copy. */
const needsStableWrites = async (file: string): Promise<boolean> =>
  !isReplicated(file) && (await diskSetting(file, 'stable_writes')) === '1';

/** The page cache of a raw block volume's device ignores the setting. */
const hasStableWrites = (device: string): boolean => isMounted(device) && attributeOf(device, 'queue/stable_writes') === '1';

export const diskSectorBytes = async (file: string): Promise<number> =>
  Number((await diskSetting(file, 'logical_block_size')) ?? sectorBytes);

/** Undefined on btrfs, which has no device of its own, and accepts any sector size. A partition has its disk's queue. */
async function diskSetting(file: string, name: string): Promise<string | undefined> {
  const device = `/sys/dev/block/${await deviceNumberOf(file)}`;
  const read = (dir: string) => tolerating(['ENOENT'], () => readFileSync(`${dir}/queue/${name}`, 'utf8').trim());
  return read(device) ?? read(`${device}/..`);
}

/** The mount table responds while a disk hangs. Unlike its directory, a volume's name has no characters that the table escapes. */
export function isReplicated(file: string): boolean {
  const mounts = readFileSync('/proc/self/mountinfo', 'utf8').split('\n');
  return mounts.some((line) => line.includes(`/${basename(file)} `) && line.includes(` - fuse ${mirrorSource} `));
}

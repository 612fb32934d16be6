/** Measures and limits the free space of a volume that volume-space.pl has mounted. Synchronous, since the kernel has it all in memory. */
import { readFileSync, readlinkSync, statfsSync, statSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { majorAndMinor } from '../../host/linux/file-systems/device-number.ts';
import { tolerating } from '../../lib/errors.ts';
import { attributeOf, sectorBytes } from '../capture/devices.ts';
import type { PlannedVolume } from './overcommitment.ts';
import { isReplicated } from './page-cache.ts';
import { replicasDir } from './stored-volumes.ts';

export interface VolumeSpace extends PlannedVolume {
  handle: string;
  file: string;
  /** The mount of its hidden file. */
  holder: string;
  device: number;
  /** The kernel's name of its device, such as `loop3`. */
  loop: string;
  used: number;
  /** The bytes of the hidden file, which statfs(2) counts as used. */
  balloon: number;
  /** The free bytes that `limitFreeSpace` denies to writers. */
  limited: number;
  /** In ext4's blocks. `reserve`: what it keeps for its own metadata by default. */
  blocks: { bytes: number; free: number; reserve: number };
}

const stickyBit = 0o1000;
const tmpfsType = 0x01021994;

/** Undefined if `holder` is not mounted, which may happen at any moment. */
export const spaceOf = (file: string, holder: string): VolumeSpace | undefined =>
  tolerating(['ENOENT'], () => measure(file, holder));

function measure(file: string, holder: string): VolumeSpace | undefined {
  const { dev: device, blocks: taken, mode } = statSync(holder);
  if (device === statSync(dirname(holder)).dev) return undefined;
  const { bavail, bfree, blocks, bsize } = statfsSync(holder);
  const loop = basename(readlinkSync(`/sys/dev/block/${majorAndMinor(BigInt(device))}`));
  const size = Number(attributeOf(loop, 'size')) * sectorBytes;

  const balloon = taken * 512;
  const isOvercommitted = (mode & stickyBit) !== 0;
  const reserve = Math.min(Math.floor(size / bsize / 50), 4_096);
  const free = isOvercommitted ? Math.max(0, bfree - reserve) * bsize + balloon : bavail * bsize + balloon;
  const held = isOvercommitted ? Math.max(0, size - (allocatedBytes(file) ?? size - free)) : balloon;
  // After an unmount, the figures are those of the disk.
  if (statSync(holder).dev !== device) return undefined;

  return {
    handle: basename(file, '.ext4'),
    file,
    holder,
    device,
    loop,
    used: (blocks - bfree) * bsize - balloon,
    spare: free - held,
    held,
    balloon,
    limited: Math.max(0, free - balloon - bavail * bsize),
    blocks: { bytes: bsize, free: bfree, reserve },
    isOvercommitted,
    // Without direct I/O, some kernels acknowledge a write that a full disk has cut short. A tmpfs promises no durability anyway.
    mayOvercommit: attributeOf(loop, 'loop/dio') === '1' || statfsSync(dirname(file)).type === tmpfsType,
  };
}

/** Never queries the replication process, which may hang. Undefined while its replica's file is deleted. */
function allocatedBytes(file: string): number | undefined {
  const replica = statSync(join(dirname(dirname(file)), replicasDir, basename(file)), { throwIfNoEntry: false });
  const found = replica ?? (isReplicated(file) ? undefined : statSync(file));
  return found && found.blocks * 512;
}

/**
 * Lets writers take at most `bytes` more; undefined: all. ext4 counts the rest as neither used nor available. A node in a container
 * may have a read-only /sys, and has only the guard then.
 */
export function limitFreeSpace({ holder, loop, balloon, blocks }: VolumeSpace, bytes: number | undefined): void {
  const denied = bytes === undefined ? 0 : blocks.free - Math.floor(bytes / blocks.bytes);
  const setting = `/sys/fs/ext4/${loop}/reserved_clusters`;
  function reserve(count: number): void {
    if (Number(readFileSync(setting, 'utf8')) !== count) writeFileSync(setting, String(count), { flag: 'r+' });
  }

  // The guard may move the free blocks to the hidden file at any moment. An outdated count would then deny writers all the rest.
  const isCurrent = () => statSync(holder).blocks * 512 === balloon;
  tolerating(['ENOENT', 'ENODEV', 'EROFS', 'EACCES'], () => {
    if (!isCurrent()) return;
    reserve(Math.max(blocks.reserve, denied));
    if (!isCurrent()) reserve(blocks.reserve);
  });
}

/** Whether this host's disk can hold the volumes of a restore. The disks of other nodes are unknown until they join. */
import { existsSync, statfsSync } from 'node:fs';
import { dirname } from 'node:path';
import type { NodeConfig } from '../../config/config.ts';
import { evictionSettings } from '../../config/eviction-settings.ts';
import { shareDisk } from '../../machinery/nodes/disk-shares.ts';
import { quantityValue } from '../../machinery/values/quantity.ts';
import { readableBytes } from '../../machinery/values/words.ts';
import { imagesOf, type PlannedVolume, type RestorePlan, titleOf } from '../../restore-engine/full/plan.ts';
import { initialAllocation } from '../../storage/index.ts';

/** What volumes may use of a disk. */
export interface VolumeDisk {
  capacity: number;
  free: number;
}

export function volumeDiskAt(path: string, { agent }: NodeConfig): VolumeDisk {
  let dir = path;
  while (!existsSync(dir)) dir = dirname(dir);

  const { blocks, bavail, bsize } = statfsSync(dir);
  const { volumeBytesMax, volumes: floor } = shareDisk(blocks * bsize, { eviction: evictionSettings(agent.eviction) });
  return { capacity: volumeBytesMax, free: Math.max(0, bavail * bsize - floor) };
}

const sizeOf = ({ size }: PlannedVolume): number => quantityValue(size || '0');

/** A file system takes only what it has written. */
function neededBytes(volume: PlannedVolume): number {
  const size = sizeOf(volume);
  return volume.isRaw ? size : Math.min(size, (volume.dataBytes ?? 0) + initialAllocation(size));
}

const totalOf = (volumes: readonly PlannedVolume[]): number => volumes.reduce((sum, volume) => sum + neededBytes(volume), 0);

const toFill = ({ volumes }: RestorePlan): PlannedVolume[] => volumes.filter(({ backup, isEmpty }) => backup ?? isEmpty);

/** If all volumes and images went to this disk. Pure. */
export function diskShortage(plan: RestorePlan, disk: VolumeDisk): { tooLarge: PlannedVolume[]; lackingBytes: number } {
  const tooLarge = toFill(plan).filter((volume) => sizeOf(volume) > disk.capacity);
  const others = toFill(plan).filter((volume) => !tooLarge.includes(volume));
  const imageBytes = imagesOf(plan.nodes).reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  return { tooLarge, lackingBytes: Math.max(0, imageBytes + totalOf(others) - disk.free) };
}

/** `isOnlyHost`: all volumes go to this disk. */
export function diskWarnings(plan: RestorePlan, disk: VolumeDisk, isOnlyHost: boolean): string[] {
  const { tooLarge, lackingBytes } = diskShortage(plan, disk);
  const fix = isOnlyHost ? 'put dataDir on a larger disk' : 'other nodes must have the space';
  const warnings: string[] = [];

  if (tooLarge.length > 0) {
    const named = tooLarge.map((volume) => `${titleOf(volume)} (${volume.size})`).join(', ');
    const limit = `It holds no volume above ${readableBytes(disk.capacity)}, however little data that has`;
    warnings.push(`this host's disk is too small for ${named}. ${limit}: ${fix}`);
  }
  if (lackingBytes > 0) {
    const amounts = `They need about ${readableBytes(disk.free + lackingBytes)}, and ${readableBytes(disk.free)} are free for them`;
    warnings.push(`this host's disk is too small for the data of all volumes and images. ${amounts}: ${fix}`);
  }
  return warnings;
}

/** What the nodes must bring. */
export function diskNeeds(plan: RestorePlan): string[] {
  return [...Map.groupBy(toFill(plan), ({ formerNode }) => formerNode)].map(([node, own]) => {
    const [free, largest] = [totalOf(own), Math.max(...own.map(sizeOf))].map(readableBytes);
    return `The volumes that were on ${node} need about ${free} of free space, on a disk that holds a volume of ${largest}.`;
  });
}

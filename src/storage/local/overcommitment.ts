/**
 * Decides which volumes are overcommitted: their pods see free space that is not allocated on the disk. That holds while the disk has
 * room, for volumes that are larger than their share. README.md has the states. Pure.
 */
import { shareDisk } from '../../machinery/nodes/disk-shares.ts';
import { changeMin, fairShare, nextPollMs, type SpaceConsumer, spaceShares, unwrittenBytes } from './space-shares.ts';

export interface DiskSpace {
  capacity: number;
  /** The free bytes above the floor of volumes. */
  free: number;
  /** The part of them that no running command allocates. */
  unpromised: number;
}

export interface PlannedVolume extends SpaceConsumer {
  isOvercommitted: boolean;
  mayOvercommit: boolean;
}

/** A command of volume-space.pl. */
export interface Adjustment {
  command: 'lend' | 'overcommit';
  /** The target. */
  spare: number;
  /** The most that it may take from the disk. */
  added: number;
  /** Whether it first erases the data of deleted files. */
  trims: boolean;
}

export interface VolumePlan<Volume> {
  volume: Volume;
  /** Without it, an overcommitted volume is left to the guard. */
  hasRoom: boolean;
  /** The most that the writers of an overcommitted volume may take. */
  limit: number | undefined;
  adjustment: Adjustment | undefined;
}

/** As a target: all free bytes, however many files are deleted meanwhile. */
const everything = 2 ** 48;

/** What an overcommitted volume allocates in advance, for when another program suddenly fills the disk. */
export const spareMaxOf = (capacity: number): number => shareDisk(capacity).volumeRoom / 4;

/** The free bytes at which the guard ends overcommitment without a signal, and resumes a volume that it had to pause. */
export function guardBytesOf(capacity: number, floor: number): { withhold: number; resume: number } {
  const low = shareDisk(capacity).volumeRoom;
  return { withhold: Math.ceil(floor + low / 8), resume: Math.ceil(floor + low / 4) };
}

/** `hasDeleted`: whether other replicas store files that the volume has deleted. */
export function planSpace<Volume extends PlannedVolume>(
  disk: DiskSpace,
  volumes: readonly Volume[],
  hasDeleted: (volume: Volume) => boolean = () => false,
): { plans: VolumePlan<Volume>[]; nextMs: number } {
  const low = shareDisk(disk.capacity).volumeRoom;
  const unwritten = unwrittenBytes(disk.free, volumes);
  const guard = guardBytesOf(disk.capacity, 0);
  // Overcommitment begins with more room than it ends with, so that the state does not flap.
  const mayGoOn = unwritten > low && disk.free > guard.withhold;
  const mayBegin = unwritten > low * 1.25 && disk.free > guard.resume;
  const shares = spaceShares(disk.unpromised, volumes);
  const fair = fairShare(disk.unpromised, volumes);
  let available = disk.unpromised - guard.resume;

  const plans = volumes.map((volume, index): VolumePlan<Volume> => {
    const share = shares[index];
    // A trim overcommits the volume until it ends.
    const trims = volume.mayOvercommit && hasDeleted(volume);
    const hasRoom = volume.mayOvercommit && (volume.isOvercommitted ? mayGoOn : mayBegin);
    if (!hasRoom) {
      // A disk that is short of space takes back the volume's free blocks anyway.
      const adjustment = onLowDisk(volume, share, trims && share === undefined && disk.free > guard.withhold);
      return { volume, hasRoom, limit: undefined, adjustment };
    }

    const fits = volume.spare + volume.held <= fair && volume.held <= available;
    const isAllocated = !volume.isOvercommitted && volume.held < changeMin && share === undefined;
    const adjustment =
      fits || isAllocated ? allocateAll(volume, trims) : overcommit(volume, share, spareMaxOf(disk.capacity), trims);
    available -= adjustment?.added ?? 0;
    // One writer alone cannot fill the disk, even while no agent runs.
    return { volume, hasRoom, limit: volume.isOvercommitted ? unwritten - low / 2 : undefined, adjustment };
  });

  const untilNextChange = plans.map(({ volume, hasRoom }) => (hasRoom ? { spare: unwritten - low, held: volume.held } : volume));
  return { plans, nextMs: nextPollMs(untilNextChange) };
}

function onLowDisk({ spare, isOvercommitted }: PlannedVolume, share: number | undefined, trims: boolean): Adjustment | undefined {
  if (isOvercommitted || (share === undefined && !trims)) return undefined;
  const target = share ?? spare;
  return { command: 'lend', spare: Math.max(0, target), added: Math.max(0, target - spare), trims };
}

function allocateAll({ held, isOvercommitted }: PlannedVolume, trims: boolean): Adjustment | undefined {
  if (held < changeMin && !isOvercommitted && !trims) return undefined;
  return { command: 'lend', spare: everything, added: held, trims };
}

/** It keeps more than `spareMax`, as after deletions, until that exceeds its share. */
function overcommit(
  volume: PlannedVolume,
  share: number | undefined,
  spareMax: number,
  hasDeleted: boolean,
): Adjustment | undefined {
  const { spare, isOvercommitted } = volume;
  const target = Math.max(0, Math.min(share ?? spare, spareMax));
  const added = Math.max(0, Math.min(share ?? spare, spareMax) - spare);
  const trims = hasDeleted || (share !== undefined && share < spare);
  if (isOvercommitted && !trims && added < Math.max(changeMin, target / 4)) return undefined;
  return { command: 'overcommit', spare: target, added, trims };
}

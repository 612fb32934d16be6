/** Shares out a node's disk. Every limit on its users comes from here, so none contradicts another: see docs/adr/0023-volume-space.md. Pure. */
import { lowBytesOf } from '../../lib/files/low-disk.ts';
import { defaultThresholdBytes, type EvictionSettings, relievedUnits } from '../settings/eviction.ts';

/** In percent of disk usage. Without them, the thresholds follow the default eviction threshold. */
export interface ImageThresholds {
  /** Image garbage collection starts here; 100 disables it. */
  highPercent?: number | undefined;
  /** It stops here. */
  lowPercent?: number | undefined;
}

/** The node's settings that concern its disk. */
export interface DiskPolicy {
  eviction?: Pick<EvictionSettings, 'thresholds'> | undefined;
  imageGarbage?: ImageThresholds | undefined;
  /** Set if the images have a disk of their own: which of the two this is. */
  only?: 'nodefs' | 'imagefs' | undefined;
}

/** The free bytes that each user of the disk leaves, from the first to give way to the last. */
export interface DiskFloors {
  /** Trashed volumes and the logs of deleted pods are erased below it. Staged backups stay above it. */
  trash: number;
  /** Unused images that can be pulled again are removed below it. */
  imageCache: number;
  /** Volumes, and the stored images of namespaces, stop growing here. */
  volumes: number;
  /** Lower than that of volumes, so that a neighbor that fills the disk does not cost a replica at once. */
  replicas: number;
  /** Lower still, so that a pod that deletes files can get its image. */
  pulls: number;
  /** Below it the node has DiskPressure, or the daemon is short of space. Only what no limit stops gets here, such as emptyDirs. */
  pressure: number;
  /** Below it the history is erased, and the node counts as low on space for the cluster's writes. */
  daemon: number;
}

export interface DiskShares extends DiskFloors {
  volumeBytesMax: number;
  historyBytesMax: number;
  /** The disk is low for volumes with less unwritten space above their floor. Fast writers need a moment to fill it. */
  volumeRoom: number;
  /** Copy-on-write volumes are paused below this much free space. It must hold what they have not flushed yet. */
  cowPause: number;
  /** Higher, so that a volume is not paused again at once. */
  cowResume: number;
}

/** A disk that was low for the daemon recovers at this multiple of its floor, so that the state does not flap. */
export const recoveredFactor = 1.25;
/** Volumes leave this margin for logs, emptyDirs and container layers: a part of the pressure floor, up to a limit. */
const marginPart = 1 / 5;
export const marginBytesMax = 4 * 2 ** 30;
/** The trash leaves this part of the disk on top, up to the same limit, so that nobody has to wait until it is erased. */
const trashPart = 1 / 20;
const historyPart = 1 / 20;
const roomPart = 1 / 20;
const [roomBytesMin, roomBytesMax] = [2 ** 30, 8 * 2 ** 30];
const pausePart = 1 / 20;
const pauseBytesMin = 128 * 2 ** 20;
const pauseBytesMax = 4 * 2 ** 30;
/** The inodes that are left for the daemon, whatever the thresholds: this part of all, up to a limit. */
const daemonInodesPart = 1 / 100;
const daemonInodesMax = 1_000;

const headroomOf = (capacityBytes: number) => Math.min(capacityBytes * trashPart, marginBytesMax);

/** The free bytes at which image garbage collection starts and stops. */
export function collectionFloors(capacityBytes: number, { highPercent, lowPercent }: ImageThresholds) {
  const freeAt = (percent: number) => (capacityBytes * (100 - percent)) / 100;
  const start = highPercent === undefined ? defaultThresholdBytes('imagefs.available', capacityBytes) : freeAt(highPercent);
  const stop = lowPercent === undefined ? start + headroomOf(capacityBytes) : freeAt(lowPercent);
  return { start, stop };
}

/** The free inodes that images leave. */
export type InodeFloors = Pick<DiskFloors, 'imageCache' | 'pulls' | 'pressure' | 'daemon'>;

/** The margins are wider than those of bytes, since an unpack takes inodes faster. Without inodes, as on btrfs, all floors are 0. */
export function shareInodes(capacity: number, { eviction, only }: DiskPolicy = {}): InodeFloors {
  const thresholds = capacity > 0 ? (eviction?.thresholds ?? []) : [];
  const nodefs = only === 'imagefs' ? 0 : relievedUnits(thresholds, 'nodefs.inodesFree', capacity);
  const imagefs = only === 'nodefs' ? 0 : relievedUnits(thresholds, 'imagefs.inodesFree', capacity);
  const daemon = Math.min(capacity * daemonInodesPart, daemonInodesMax);
  const pressure = Math.max(nodefs, imagefs, daemon * recoveredFactor);

  const above = (margins: number) => Math.ceil(pressure * (1 + margins * marginPart));
  return { imageCache: above(2.5), pulls: above(1), pressure, daemon };
}

export function shareDisk(capacityBytes: number, { eviction, imageGarbage, only }: DiskPolicy = {}): DiskShares {
  const thresholds = eviction?.thresholds ?? [];
  const nodefs = only === 'imagefs' ? 0 : relievedUnits(thresholds, 'nodefs.available', capacityBytes);
  const imagefs = only === 'nodefs' ? 0 : relievedUnits(thresholds, 'imagefs.available', capacityBytes);
  const daemon = lowBytesOf(capacityBytes);
  const pressure = Math.ceil(Math.max(nodefs, imagefs, daemon * recoveredFactor));

  const margin = Math.min(pressure * marginPart, marginBytesMax);
  const above = (margins: number) => pressure + Math.ceil(margins * margin);
  const imageCache = above(1.5);

  const collection = imageGarbage ? collectionFloors(capacityBytes, imageGarbage).start : 0;
  // The daemon needs its reserve file on top of its floor.
  const firstNeed = Math.max(pressure, collection, daemon * (1 + recoveredFactor));
  const trash = Math.max(imageCache, Math.ceil(firstNeed + headroomOf(capacityBytes)));

  // A volume's size promises no space, so it may exceed what the floor of volumes leaves.
  const limits = thresholds.map(({ reclaim: _, ...threshold }) => threshold);
  const volumeBytesMax = capacityBytes - relievedUnits(limits, 'nodefs.available', capacityBytes);

  const floors = { trash, imageCache, volumes: above(1), replicas: above(0.75), pulls: above(0.25), pressure, daemon };
  const volumeRoom = Math.min(roomBytesMax, Math.max(roomBytesMin, capacityBytes * roomPart));
  const cowPause = Math.floor(Math.min(pauseBytesMax, capacityBytes / 4, Math.max(pauseBytesMin, capacityBytes * pausePart)));
  const ofVolumes = { volumeBytesMax, volumeRoom, cowPause, cowResume: Math.floor(cowPause * 1.5) };
  return { ...floors, ...ofVolumes, historyBytesMax: capacityBytes * historyPart };
}

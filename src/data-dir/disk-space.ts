/**
 * Watches the free space on the data folder's disk. When it is low, the cluster stores no new data (disk-pressure.ts), so that
 * the rest is left for deletions and membership changes. A reserve file is released when images, pods or other programs fill the
 * disk anyway: then the log and the state have space to go on for a while and clean up.
 */
import { lowBytesOf } from '../lib/low-disk.ts';

/** The disk is fine again at this multiple of the threshold, so that the state does not flap. */
export const recoveredFactor = 1.25;
/**
 * The reserve is as large as the threshold, up to this size. It is released below a quarter of the threshold, and made again when there
 * is room.
 */
const reserveBytesMax = 64 * 2 ** 20;

export interface DiskFigures {
  totalBytes: number;
  /** What the daemon may still write. */
  freeBytes: number;
}

export interface DiskPlan {
  low: boolean;
  /** The size that the reserve should have; 0 for none. */
  reserveBytes: number;
}

/** Pure. `wasLow` and `reserveBytes` describe the present state; the reserve is not part of the free space. */
export function planDisk({ totalBytes, freeBytes }: DiskFigures, wasLow: boolean, reserveBytes: number): DiskPlan {
  const lowBytes = lowBytesOf(totalBytes);
  const low = freeBytes < (wasLow ? lowBytes * recoveredFactor : lowBytes);
  const fullReserve = Math.min(reserveBytesMax, lowBytes);
  if (freeBytes < lowBytes / 4) return { low, reserveBytes: 0 };
  const hasRoom = freeBytes - (fullReserve - reserveBytes) >= lowBytes * recoveredFactor;
  return { low, reserveBytes: hasRoom ? fullReserve : reserveBytes };
}

export interface DiskState extends DiskFigures {
  low: boolean;
  /** The disk is low below this much free space. */
  lowBytes: number;
  /** The size of the reserve file. */
  reserveBytes: number;
}

export interface DiskSpace {
  readonly state: DiskState;
  /** Measures the disk and applies the plan. Must be called regularly. */
  look(): void;
}

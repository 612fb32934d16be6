/**
 * Monitors the free space on the data directory's disk. When it is low, the cluster stores no new data (disk-pressure.ts),
 * leaving the rest for deletions and membership changes. A reserve file is released when images, pods or other processes fill the
 * disk anyway, so that the log and the state can continue for a while and clean up.
 */
import { recoveredFactor, shareDisk } from '../machinery/nodes/disk-shares.ts';

/**
 * The reserve is as large as the threshold, up to this size. It is released below a quarter of the threshold, and recreated when
 * there is space.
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

/** Pure. `wasLow` and `reserveBytes` describe the current state; the reserve is not part of the free space. */
export function planDisk({ totalBytes, freeBytes }: DiskFigures, wasLow: boolean, reserveBytes: number): DiskPlan {
  const lowBytes = shareDisk(totalBytes).daemon;
  const low = freeBytes < (wasLow ? lowBytes * recoveredFactor : lowBytes);
  const fullReserve = Math.min(reserveBytesMax, lowBytes);
  if (freeBytes < lowBytes / 4) return { low, reserveBytes: 0 };
  const hasSpace = freeBytes - (fullReserve - reserveBytes) >= lowBytes * recoveredFactor;
  return { low, reserveBytes: hasSpace ? fullReserve : reserveBytes };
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
  /** Measures the disk and applies the plan. Call it periodically. */
  check(): void;
}

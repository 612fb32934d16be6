/** Whether the files of an installation or upgrade would give a node DiskPressure. scripts/package/unpack.sh has the same rules. Pure. */
import type { FreeSpace } from '../../lib/files/low-disk.ts';
import { kubeletShares, type SpaceSignal, type Threshold, unitsOf } from '../settings/eviction.ts';

const mib = 2 ** 20;
/** What may be written between two measurements. */
const driftBytes = 64 * mib;

/** Device names differ for overlays, subvolumes and datasets that share their space. */
export const sharesSpace = (a: FreeSpace, b: FreeSpace): boolean => Math.abs(a.availableBytes - b.availableBytes) <= driftBytes;

/** The free bytes below which a node has DiskPressure. `only`: the disk has only this signal. */
export function pressureBytes(capacity: number, thresholds: readonly Threshold[], only?: SpaceSignal): number {
  const own = thresholds.filter(({ signal }) => (only ? signal === only : signal in kubeletShares));
  return Math.max(0, ...own.map(({ value }) => unitsOf(value, capacity)));
}

/** Rounded up, so that it suffices. */
export const missingText = (bytes: number): string => `${Math.ceil(bytes / mib)} MiB`;

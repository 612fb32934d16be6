/**
 * Chooses the machine for another copy of a volume: where its pods find their other volumes, in a zone without a copy if possible, and where
 * volumes need the smallest part of the disk. Pure.
 */
import { createHash } from 'node:crypto';

export interface Place {
  name: string;
  /** Undefined: nobody has told it. */
  zone: string | undefined;
  /** How many other volumes of the same pods it has: they must all be on the machine where the pods start. */
  others: number;
  /** It takes the pods that use the volume, and its disk is not short of space. */
  isOpen: boolean;
  diskBytes: number;
  /** What volumes hold on its disk, and may hold at most. */
  usedBytes: number;
  promisedBytes: number;
}

/** Undefined when no machine can take it. `holders` have a copy already. Volumes of one group go to the same of several equal machines. */
export function placeFor(
  { group, size, used }: { group: string; size: number; used: number },
  holders: readonly string[],
  places: readonly Place[],
): string | undefined {
  const zones = places.filter((place) => holders.includes(place.name)).map(({ zone }) => zone);
  const neighbours = ({ zone }: Place) => (zone === undefined ? 0 : zones.filter((other) => other === zone).length);
  const load = ({ promisedBytes, diskBytes }: Place) => promisedBytes / diskBytes;
  return places
    .filter((place) => !holders.includes(place.name) && canTake(place, { size, used }))
    .sort(
      (a, b) =>
        b.others - a.others ||
        neighbours(a) - neighbours(b) ||
        load(a) - load(b) ||
        (lot(group, a.name) < lot(group, b.name) ? -1 : 1),
    )[0]?.name;
}

export const canTake = ({ isOpen, diskBytes, usedBytes }: Place, { size, used }: { size: number; used: number }): boolean =>
  isOpen && size <= diskBytes && usedBytes + used <= diskBytes;

export interface PodVolume {
  size: number;
  used: number;
  holders: readonly string[];
  places: readonly Place[];
}

/**
 * The node where all volumes of a pending pod get replicas, out of those where it fits. The node that has most of them wins, so every volume
 * of the pod comes to the same answer, and keeps it while the replicas are built.
 */
export function siteFor(fitting: readonly string[], volumes: readonly PodVolume[]): string | undefined {
  const missing = (node: string) => volumes.filter(({ holders }) => !holders.includes(node));
  const takesAll = (node: string) => {
    const used = missing(node).reduce((sum, volume) => sum + volume.used, 0);
    return missing(node).every(({ size, places }) =>
      places.some((place) => place.name === node && canTake(place, { size, used })),
    );
  };
  return fitting.toSorted((a, b) => missing(a).length - missing(b).length).find(takesAll);
}

/** Equal machines get different volumes, whoever decides. */
const lot = (group: string, machine: string): string => createHash('sha256').update(`${group}/${machine}`).digest('hex');

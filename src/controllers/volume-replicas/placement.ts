/**
 * Chooses the node for a new replica: where its pods' other volumes are, in a zone without a replica if possible, and with the
 * lowest disk usage. Pure.
 */
import { createHash } from 'node:crypto';

export interface ReplicaCandidate {
  name: string;
  zone: string | undefined;
  /** How many other volumes of the same pods it holds: all must be on the node where the pods start. */
  others: number;
  /** It accepts the volume's pods, and its disk is not low on space. */
  isOpen: boolean;
  diskBytes: number;
  /** Used and promised bytes of the volumes on its disk. */
  usedBytes: number;
  promisedBytes: number;
}

/** Undefined if no node can take the replica. `holders` already have one. Volumes of one group break ties the same way. */
export function nodeForReplica(
  { group, size, used }: { group: string; size: number; used: number },
  holders: readonly string[],
  candidates: readonly ReplicaCandidate[],
): string | undefined {
  const zones = candidates.filter((candidate) => holders.includes(candidate.name)).map(({ zone }) => zone);
  const neighbours = ({ zone }: ReplicaCandidate) => (zone === undefined ? 0 : zones.filter((other) => other === zone).length);
  const load = ({ promisedBytes, diskBytes }: ReplicaCandidate) => promisedBytes / diskBytes;
  return candidates
    .filter((candidate) => !holders.includes(candidate.name) && canTake(candidate, { size, used }))
    .sort(
      (a, b) =>
        b.others - a.others ||
        neighbours(a) - neighbours(b) ||
        load(a) - load(b) ||
        (lot(group, a.name) < lot(group, b.name) ? -1 : 1),
    )[0]?.name;
}

export const canTake = (
  { isOpen, diskBytes, usedBytes }: ReplicaCandidate,
  { size, used }: { size: number; used: number },
): boolean => isOpen && size <= diskBytes && usedBytes + used <= diskBytes;

export interface PodVolume {
  size: number;
  used: number;
  holders: readonly string[];
  candidates: readonly ReplicaCandidate[];
}

/**
 * The node where all volumes of a pending pod get replicas, out of those where it fits. The node that has most of them wins, so every volume
 * of the pod comes to the same result, and keeps it while the replicas are built.
 */
export function siteFor(fitting: readonly string[], volumes: readonly PodVolume[]): string | undefined {
  const missing = (node: string) => volumes.filter(({ holders }) => !holders.includes(node));
  const takesAll = (node: string) => {
    const used = missing(node).reduce((sum, volume) => sum + volume.used, 0);
    return missing(node).every(({ size, candidates }) =>
      candidates.some((candidate) => candidate.name === node && canTake(candidate, { size, used })),
    );
  };
  return fitting.toSorted((a, b) => missing(a).length - missing(b).length).find(takesAll);
}

/** Deterministic tie-break that spreads volumes over equal nodes. */
const lot = (group: string, node: string): string => createHash('sha256').update(`${group}/${node}`).digest('hex');

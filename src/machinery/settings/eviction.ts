/** A node's eviction thresholds, as its configuration gives them to the agent. */

/** The signals by urgency: memory first. */
export const signals = [
  'memory.available',
  'nodefs.available',
  'nodefs.inodesFree',
  'imagefs.available',
  'imagefs.inodesFree',
  'pid.available',
] as const;
export type Signal = (typeof signals)[number];

/** An absolute amount (bytes, inodes, PIDs), or a fraction of the capacity from 0 to 1. */
export type Amount = { units: number } | { share: number };

export interface Threshold {
  signal: Signal;
  /** The threshold is met below this value. */
  value: Amount;
  /** How long the threshold must be met before an eviction; 0 for a hard threshold. */
  graceMs: number;
  hard: boolean;
  /** Once met, the threshold counts as met until this much more is available. */
  reclaim?: Amount;
}

export interface EvictionSettings {
  thresholds: Threshold[];
  /** A condition stays this long after its thresholds were last met. */
  transitionMs: number;
  /** The longest grace period of a pod that a soft threshold evicts. */
  maxPodGraceSeconds: number;
  pollIntervalMs: number;
}

export function unitsOf(amount: Amount, capacity: number): number {
  return 'units' in amount ? amount.units : Math.floor(amount.share * capacity);
}

/** What must be available to satisfy every threshold of the signal, including its minimum reclaim. */
export function relievedUnits(thresholds: readonly Threshold[], signal: Signal, capacity: number): number {
  const own = thresholds.filter((threshold) => threshold.signal === signal);
  return Math.max(0, ...own.map(({ value, reclaim }) => unitsOf(value, capacity) + (reclaim ? unitsOf(reclaim, capacity) : 0)));
}

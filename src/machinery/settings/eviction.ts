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

/** An absolute amount (bytes, inodes, PIDs), a fraction of the capacity from 0 to 1, or the default for a signal of the disk. */
export type Amount = { units: number } | { share: number } | { defaultOf: SpaceSignal };

/** The defaults of the kubelet. */
export const kubeletShares = { 'nodefs.available': 0.1, 'imagefs.available': 0.15 };
export type SpaceSignal = keyof typeof kubeletShares;

const defaultShare = 0.05;
/** The minimum leaves time to evict a fast writer before the cluster state runs out of space. */
const [defaultBytesMin, defaultBytesMax] = [2 ** 30, 10 * 2 ** 30];
/** A very small disk cannot spare the minimum. */
const defaultShareMax = 1 / 8;

/** The default threshold of a disk. It never exceeds the kubelet's. */
export function defaultThresholdBytes(signal: SpaceSignal, capacity: number): number {
  const bounded = Math.min(defaultBytesMax, Math.max(defaultBytesMin, capacity * defaultShare));
  return Math.floor(Math.min(bounded, capacity * defaultShareMax, capacity * kubeletShares[signal]));
}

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
  if ('defaultOf' in amount) return defaultThresholdBytes(amount.defaultOf, capacity);
  return 'units' in amount ? amount.units : Math.floor(amount.share * capacity);
}

/** What must be available to satisfy every threshold of the signal, including its minimum reclaim. */
export function relievedUnits(thresholds: readonly Threshold[], signal: Signal, capacity: number): number {
  const own = thresholds.filter((threshold) => threshold.signal === signal);
  return Math.max(0, ...own.map(({ value, reclaim }) => unitsOf(value, capacity) + (reclaim ? unitsOf(reclaim, capacity) : 0)));
}

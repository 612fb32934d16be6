/** Types for evictions: signals, thresholds, conditions. The names are those of the Kubernetes page "Node-pressure Eviction". */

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

export type PressureCondition = 'MemoryPressure' | 'DiskPressure' | 'PIDPressure';

/** The resource that is short, as messages name it. */
export type ScarceResource = 'memory' | 'ephemeral-storage' | 'inodes' | 'pids';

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

export interface Observation {
  available: number;
  capacity: number;
}

/** A signal that this node cannot measure is missing, and its thresholds are never met. */
export type Observations = Partial<Record<Signal, Observation>>;

export const conditionOf: Record<Signal, PressureCondition> = {
  'memory.available': 'MemoryPressure',
  'nodefs.available': 'DiskPressure',
  'nodefs.inodesFree': 'DiskPressure',
  'imagefs.available': 'DiskPressure',
  'imagefs.inodesFree': 'DiskPressure',
  'pid.available': 'PIDPressure',
};

export const resourceOf: Record<Signal, ScarceResource> = {
  'memory.available': 'memory',
  'nodefs.available': 'ephemeral-storage',
  'nodefs.inodesFree': 'inodes',
  'imagefs.available': 'ephemeral-storage',
  'imagefs.inodesFree': 'inodes',
  'pid.available': 'pids',
};

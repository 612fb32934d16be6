/** The state of PVCs' volumes, as the API reports it to those who may read the PVCs. */

/** GET, with `namespace` and `name` to narrow it. */
export const volumesPath = '/kontiki/volumes';

/**
 * For volumes of the built-in classes. `Unavailable`: no Ready node has its data. `Inconsistent`: its replicas have diverged or
 * differ, or are unverified since a restore.
 */
export type VolumeHealth =
  'Healthy' | 'Resyncing' | 'Degraded' | 'ReadOnly' | 'Stalled' | 'Inconsistent' | 'Unavailable' | 'RestorePending' | 'Lost';

export interface ReplicaReport {
  node: string;
  state: 'InSync' | 'Resyncing' | 'OutOfSync' | 'NodeNotReady' | 'Missing';
  /** Of a resync, from 0 to 1. */
  progress?: number;
  secondsLeft?: number;
}

export interface VolumeBackupReport {
  isScheduled: boolean;
  /** The PVC's annotation leaves it out of scheduled backups. */
  isExcluded: boolean;
  /** `name` selects it in `kontiki volume backup restore`. */
  last?: { name: string; savedMs: number };
  /** A verification has found damage in its backups. */
  isDamaged: boolean;
  /** Set while a backup runs, such as `40%`. */
  progress?: string;
  /** The error that the running backup is retrying. */
  retry?: string;
  /** The result of the last request for a backup. */
  answer?: { request: string; name?: string; storedBytes?: number; error?: string };
}

export interface VolumeReport {
  namespace: string;
  /** The PVC. */
  name: string;
  uid: string;
  /** The PersistentVolume. */
  volume: string;
  health: VolumeHealth;
  /** The desired number of replicas. An unreplicated volume has one. */
  wanted: number;
  replicas: ReplicaReport[];
  sizeBytes: number;
  /** Unknown for a raw block volume, and until a pod has used the volume. */
  usedBytes?: number;
  backup: VolumeBackupReport;
}

export interface VolumeReports {
  /** Only bound PVCs of the built-in classes. */
  items: VolumeReport[];
}

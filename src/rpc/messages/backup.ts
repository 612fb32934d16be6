/** Messages about backups. */

import type { Hold } from '../../backup/hold.ts';
import type { ArchiveVerification } from '../../backup/points/archive-verification.ts';
import type { NodeImage, PointVolume } from '../../backup/points/point.ts';
import type { Retention } from '../../backup/retention.ts';
import type { Acceptance, TargetSettings } from '../../backup/target.ts';
import type { TargetRequest } from '../../backup/targets/relayed.ts';
import type { BackupKey, VolumeBackupTarget } from '../../machinery/volumes/backups.ts';

/** A read or write of the backup records by a worker. */
export type BackupRecordRequest =
  | { name: 'read'; argument: null }
  | { name: 'inventory'; argument: { nodeName: string } }
  | { name: 'moveTurn'; argument: { from?: BackupLeaseRecord; to?: BackupLeaseRecord } }
  | { name: 'setMaker'; argument: { nodeName: string; maker?: BackupNode } }
  | { name: 'setImages'; argument: ImageReport }
  | { name: 'setLast'; argument: LastBackup };

/** A workstation's request for the backup target. */
export type TargetCall = (TargetRequest | { verb: 'describe' } | { verb: 'backUp' }) & {
  /** The control-plane node that is to serve it. */
  node?: string;
  /** As described. The call fails if the target has changed since. */
  location?: string;
  /** Only for `check`: a target that is not yet the cluster's. */
  place?: TargetSettings;
};

/** A node's backup target, without its keys. */
export interface TargetDescription {
  nodeName: string;
  clusterId: string;
  /** The node's configuration file overrides the cluster's backup settings. */
  isFromFile: boolean;
  target?: {
    to: string;
    location: string;
    retention: Retention;
    /** Set if the last backup went there. */
    lastUse?: Pick<LastBackup, 'nodeName' | 'repositoryId'>;
  };
}

/** A node that is configured to make backups. */
export interface BackupNode {
  nodeName: string;
  to: string;
  everyMs: number;
  /** When it was configured (wall time). */
  sinceMs: number;
  /** Why its last attempt failed, and when. */
  problem?: { message: string; atMs: number; isRepositoryMissing?: true };
  /** Where its last backup of the state went. */
  repository?: Pick<VolumeBackupTarget, 'location' | 'id' | 'mountPoint'>;
  /** Why its imported images are not backed up. */
  imageProblem?: string;
}

/** The imported images that a node should back up, whether or not it can. */
export interface ImageReport {
  nodeName: string;
  ids: string[];
}

export interface LastBackup {
  name: string;
  to: string;
  nodeName: string;
  /** Wall time of its content. */
  savedMs: number;
  bytes: number;
  /** Release 1.1 does not record it. */
  sha256?: string;
  /** It is encrypted for the recovery key. */
  encrypted?: boolean;
  repositoryId?: string;
  points?: PointStatus;
  /** Those of `BackupState` at its time. */
  volumeIds?: string[];
  /** Set for an extra backup, which does not shift the schedule: `savedMs` of the last regular one. */
  regularMs?: number;
}

/** The cluster's recovery points in one repository, by their names, as last checked. */
export interface PointStatus {
  kept: string[];
  /** The newest of them, if it is an extra one. */
  extra?: string;
  /** The PVCs that the last recorded one leaves out although nobody has excluded them, as NAMESPACE/NAME. */
  lacks?: string[];
  /** Those that have lost files, newest first. */
  damaged: string[];
  /** What the first of them has lost. */
  loss?: string;
  /** Why object locks were not extended. */
  unlocked?: string;
  /** Why none was pruned. */
  hold?: Hold;
  archives?: ArchiveVerification;
}

/** What belongs into a recovery point now. */
export interface BackupInventory {
  volumes: (PointVolume & { lastBackup?: { path: string; repositoryId: string } })[];
  nodes: string[];
  images?: NodeImage[];
  /** The paths of the manifests in whose data a verification has found damage. */
  damaged: string[];
}

/** The backup lease. A higher `beat` renews it; it expires without renewals. */
export interface BackupLeaseRecord {
  nodeName: string;
  /** Unique per acquisition. */
  id: string;
  beat: number;
}

/** Where a restored or recovered cluster comes from. */
export interface ClusterOrigin {
  /** The clusters that it continues, newest first. `untilMs`: when the next one was created from it. */
  predecessors: { clusterId: string; untilMs: number }[];
  /** Why it does not write to the backup target: the original may still do so. */
  pause?: 'restored' | 'rehearsal';
}

/** What an operator had set on a Node that a restore or recovery has deleted. */
export interface FormerNode {
  name: string;
  labels: Record<string, string>;
  annotations: Record<string, string>;
  taints: { key: string; value?: string; effect: string }[];
}

export interface FormerNodes {
  /** Those that have not joined again. */
  absent: FormerNode[];
  /** By node name: the former node whose metadata it has. */
  successors: Record<string, string>;
  /** In a full restore, no pod is scheduled until this many nodes are Ready. */
  awaited?: number;
}

export interface BackupState {
  origin?: ClusterOrigin;
  accepted?: Acceptance;
  /** Nothing is pruned, because the nodes' clocks are far apart. */
  clocksDiffer?: true;
  makers: BackupNode[];
  turn?: BackupLeaseRecord;
  last?: LastBackup;
  /** The series of the volumes that have a backup. Missing if there are none. */
  volumeIds?: string[];
  /** Missing until the operator has chosen. */
  key?: BackupKey;
}

/** A volume whose backup is long overdue. */
export interface OverdueVolume {
  /** NAMESPACE/CLAIM. */
  claim: string;
  nodeName: string;
  /** Missing before the first backup. */
  savedMs?: number;
  /** Its node has no backup target. */
  isUnconfigured: boolean;
}

/** A volume in whose backups a verification has found damage. */
export interface DamagedVolume {
  /** NAMESPACE/CLAIM. */
  claim: string;
  /** Those that cannot be restored. Empty if all were repaired or have expired. */
  backups: string[];
}

export interface BackupStatus {
  /** Scheduled backups wait for `kontiki backup resume`. */
  isPaused?: true;
  /** Why backups are not pruned. */
  holds?: Hold[];
  clocksDiffer?: true;
  /** Missing if it was not checked. */
  overdueVolumes?: OverdueVolume[];
  /** The bound PVCs that have no scheduled backups, or not yet their first one, as NAMESPACE/CLAIM. */
  volumesWithoutBackup?: string[];
  damagedVolumes?: DamagedVolume[];
  /** The PVCs whose requested backup has failed, and that have had none since. */
  failedVolumes?: { claim: string; message: string }[];
  makers: BackupNode[];
  last?: LastBackup;
  /** The backup encryption key; missing until the operator has chosen. */
  key?: BackupKey;
  /** When the next backup is due; missing when no node makes any. */
  nextMs?: number;
  /** Set when it is long overdue. */
  isOverdue: boolean;
}

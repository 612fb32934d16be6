/** Messages about backups. */
import type { BackupKey } from '../../machinery/volumes/backups.ts';

/** A read or write of the backup records by a worker. */
export type BackupRecordRequest =
  | { name: 'read'; argument: null }
  | { name: 'moveTurn'; argument: { from?: BackupLeaseRecord; to?: BackupLeaseRecord } }
  | { name: 'setMaker'; argument: { nodeName: string; maker?: BackupNode } }
  | { name: 'setLast'; argument: LastBackup };

/** A node that is configured to make backups. */
export interface BackupNode {
  nodeName: string;
  to: string;
  everyMs: number;
  /** When it was configured (wall time). */
  sinceMs: number;
  /** Why its last attempt failed, and when. */
  problem?: { message: string; atMs: number };
}

export interface LastBackup {
  name: string;
  to: string;
  nodeName: string;
  /** Wall time of its content. */
  savedMs: number;
  bytes: number;
  /** It is encrypted for the recovery key. */
  encrypted?: boolean;
}

/** The backup lease. A higher `beat` renews it; it expires without renewals. */
export interface BackupLeaseRecord {
  nodeName: string;
  /** Unique per acquisition. */
  id: string;
  beat: number;
}

export interface BackupState {
  makers: BackupNode[];
  turn?: BackupLeaseRecord;
  last?: LastBackup;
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

export interface BackupStatus {
  /** Missing if it was not checked. */
  overdueVolumes?: OverdueVolume[];
  makers: BackupNode[];
  last?: LastBackup;
  /** The backup encryption key; missing until the operator has chosen. */
  key?: BackupKey;
  /** When the next backup is due; missing when no node makes any. */
  nextMs?: number;
  /** Set when it is long overdue. */
  isOverdue: boolean;
}

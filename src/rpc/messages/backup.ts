/** Messages about backups. */
import type { BackupKey } from '../../machinery/volumes/backups.ts';

/** A read or write of the backup records by a worker. */
export type BackupRecordRequest =
  | { name: 'read'; argument: null }
  | { name: 'moveTurn'; argument: { from?: Turn; to?: Turn } }
  | { name: 'setMaker'; argument: { nodeName: string; maker?: Maker } }
  | { name: 'setLast'; argument: LastBackup };

/** A machine that is configured to make backups. */
export interface Maker {
  nodeName: string;
  to: string;
  everyMs: number;
  /** Wall time of its configuration. */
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

/** It is renewed by a higher `beat`. One that is not for a while is over. */
export interface Turn {
  nodeName: string;
  /** Another one each time. */
  id: string;
  beat: number;
}

export interface BackupState {
  makers: Maker[];
  turn?: Turn;
  last?: LastBackup;
  /** Missing until somebody has decided. */
  key?: BackupKey;
}

/** A volume that should long have been saved. */
export interface OverdueVolume {
  /** NAMESPACE/CLAIM. */
  claim: string;
  nodeName: string;
  /** Missing before the first backup. */
  savedMs?: number;
  /** Nobody has said where its machine makes backups. */
  isUnconfigured: boolean;
}

export interface BackupStatus {
  /** Missing where nobody has looked. */
  overdueVolumes?: OverdueVolume[];
  makers: Maker[];
  last?: LastBackup;
  /** The key for which backups are encrypted; missing until somebody has decided. */
  key?: BackupKey;
  /** When the next one should be made; missing when nobody makes any. */
  nextMs?: number;
  /** Set when it should long have been made. */
  isOverdue: boolean;
}

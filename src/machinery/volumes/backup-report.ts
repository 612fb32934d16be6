/** The cluster's backups, as the API reports them to the dashboard. */
import { listed } from '../values/words.ts';

/** GET: the schedule. POST: backs up the cluster state to the target, which records a recovery point. */
export const backupsPath = '/kontiki/backups';
/** GET: reads the target. */
export const recoveryPointsPath = '/kontiki/backups/points';

export interface BackupSchedule {
  /** The backup target. Missing if no node makes backups. */
  to?: string;
  everyMs?: number;
  /** Missing while backups are paused. */
  nextMs?: number;
  isOverdue: boolean;
  isPaused: boolean;
  /** New backups are encrypted for the recovery key. */
  isEncrypted: boolean;
  last?: { name: string; savedMs: number; nodeName: string; lacks?: string[] };
  /** Changes whenever the cluster has recorded, pruned or checked points. */
  pointsVersion: string;
}

/** The response to a POST begins before the backup ends, so its status code does not tell the result. */
export type BackupOutcome = { name: string; lacks?: string[] } | { error: string };

/** Continues a sentence about a point that leaves out these PVCs. */
export const lacksText = (claims: readonly string[]): string => `lacks PVC ${listed(claims, 'and', 3)}`;

export const lacksFix = 'set backup.allVolumes, or exclude each with the annotation kontiki.io/backup: "false"';

export interface ReportedPoint {
  name: string;
  savedAt: string;
  /** The start of the cluster ID. */
  cluster: string;
  isEncrypted: boolean;
  /** It has no record, so it cannot know which PVCs it lacks. */
  isRebuilt: boolean;
  /** What it should have and does not, as sentences. */
  faults: string[];
  /** The PVCs that it leaves out although nobody has excluded them, as NAMESPACE/NAME. */
  lacks: string[];
  /** The PVCs that it leaves out on purpose, or cannot back up. */
  excluded: string[];
  /** Those that can be restored. `backup` is a name as in `kontiki volume backup list`. It may be older than the point. */
  volumes: { namespace: string; claim: string; backup: string; savedAt: string }[];
}

export interface ReportedPoints {
  to: string;
  /** Newest first. */
  items: ReportedPoint[];
  /** The number of older ones that are left out. */
  more: number;
}

/**
 * A replacement of all keys of the cluster, as the leader works on it: see docs/adr/0031-replacing-all-keys.md. The record names keys and
 * holds none.
 */
import { RecordSet, TypedRecord, text } from '../../records/record.ts';

export interface LostMachine {
  nodeName: string;
  /** Missing when it was removed before. */
  peer?: string;
  /** The wall time since which somebody may have the keys that it had. */
  sinceMs: number;
}

export interface RotationRecord {
  /** The beginning, in wall time. */
  begunMs: number;
  /** Nothing new is made before it has left the cluster. Left out: none was lost. */
  lost?: LostMachine;
  /** The name of the next cluster key, while machines store it on their disks. */
  clusterKey?: string;
  /** What is under way: another cluster key; another authority, with other keys for service account tokens; new tokens for all pods. */
  step: 'cluster-key' | 'authority' | 'tokens';
}

/** Exists only while a rotation is in progress. */
export const rotationRecord = new TypedRecord<RotationRecord>('/kontiki/rotation');
/** By peer ID: the name of the next cluster key, once that node has it on disk. */
export const storedKeyRecords = new RecordSet('/kontiki/stored-cluster-keys/', text);

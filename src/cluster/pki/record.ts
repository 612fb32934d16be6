/** The state of a rotation of all cluster keys: see docs/adr/0031-replacing-all-keys.md. The record names keys and holds none. */
import { RecordSet, TypedRecord, text } from '../../records/record.ts';

export interface LostNode {
  nodeName: string;
  /** Missing when the node was already removed. */
  peer?: string;
  /** The wall time since which its keys may be compromised. */
  sinceMs: number;
}

export interface RotationRecord {
  /** Wall time. */
  begunMs: number;
  /** The lost node, if any. No new key is generated until it has left the cluster. */
  lost?: LostNode;
  /** The name of the next cluster key, while nodes store it on their disks. */
  clusterKey?: string;
  /** The current step: a new cluster key; a new CA and service account keys; new tokens for all pods. */
  step: 'cluster-key' | 'authority' | 'tokens';
}

/** Exists only while a rotation is in progress. */
export const rotationRecord = new TypedRecord<RotationRecord>('/kontiki/rotation');
/** By peer ID: the name of the next cluster key, once that node has it on disk. */
export const storedKeyRecords = new RecordSet('/kontiki/stored-cluster-keys/', text);

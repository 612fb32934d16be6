/**
 * A replacement of all keys of the cluster, as the leader works on it: see docs/adr/0031-replacing-all-keys.md. The record names keys and
 * holds none.
 */
import { decodeJson } from '../../../lib/bytes.ts';
import type { Operation, StoreReader } from '../../../store/types.ts';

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

export const rotationKey = '/kontiki/rotation';
/** Each machine names the next cluster key below this prefix, once that is on its disk. */
export const storedKeyPrefix = '/kontiki/stored-cluster-keys/';

export function putRotation(record: RotationRecord): Operation {
  return { type: 'put', key: rotationKey, value: Buffer.from(JSON.stringify(record)) };
}

/** Undefined when no replacement is under way. */
export function rotationIn(store: StoreReader): { record: RotationRecord; modRevision: number } | undefined {
  const found = store.get(rotationKey);
  return found && { record: decodeJson<RotationRecord>(found.value), modRevision: found.modRevision };
}

/** The next cluster key that each machine has on its disk, by the machine's peer. */
export function storedKeysIn(store: StoreReader): Map<string, string> {
  const { records } = store.list(storedKeyPrefix);
  return new Map(records.map(({ key, value }) => [key.slice(storedKeyPrefix.length), Buffer.from(value).toString()]));
}

/** The history as the API uses it: decrypted, with the keys that were in use then. */

import { decrypt, type EncryptionKey } from '../store/encryption/envelope.ts';
import { StoreError } from '../store/errors.ts';
import {
  type ClusterKeys,
  decodeKeys,
  EncryptedStore,
  encryptedBy,
  encryptionKeysKey,
  KeyRing,
  unwrapKeys,
} from '../store/index.ts';
import type { ClusterStore } from '../store/types.ts';
import type { HistoryChange } from './changes.ts';
import { HistoricalState } from './historical-state.ts';
import type { KeyChange, Wanted } from './latest.ts';
import type { HistoryReader, Moment, Version } from './reader.ts';

/** A version with its value decrypted. */
export interface ObjectVersion extends Version {
  /** It was encrypted with a key that is gone. */
  isLost?: boolean;
}

/** Its errors are StoreErrors with a message for the caller. */
export interface HistorySource {
  /** The last revision at or before this time. */
  momentAt(atMs: number): Promise<Moment>;
  timeOf(revision: number): Promise<number>;
  /** See HistoryReader. */
  truncatedUntilMs(): number | undefined;
  extent: HistoryReader['extent'];
  /** The read-only, decrypted state at a revision. */
  stateAt(revision: number): Promise<ClusterStore>;
  /** All changes, newest first, at least back to `sinceMs`. Values are as stored: some are encrypted. */
  changesSince(sinceMs: number): AsyncIterable<HistoryChange>;
  /** A key's versions, newest first. The last may be older than `sinceMs`: it is the previous value. */
  versionsOf(key: string, sinceMs: number): AsyncIterable<ObjectVersion>;
  /** The latest changes of all keys, newest first. Encrypted values are not decrypted. */
  latest(wanted: Wanted): Promise<KeyChange[]>;
}

export function historySource(reader: HistoryReader, clusterKeys: ClusterKeys): HistorySource {
  return {
    momentAt: (atMs) => reader.momentAt(atMs),
    timeOf: (revision) => reader.timeOf(revision),
    truncatedUntilMs: () => reader.truncatedUntilMs,
    extent: () => reader.extent(),
    changesSince: (sinceMs) => reader.changesSince(sinceMs),
    latest: (wanted) => reader.latest(wanted),
    async stateAt(revision) {
      const state = await reader.stateAt(revision);
      return new EncryptedStore(state, ringOf(clusterKeys, state), []);
    },
    async *versionsOf(key, sinceMs) {
      let keys: Map<string, EncryptionKey> | undefined;
      for await (const version of reader.versionsOf(key, sinceMs)) {
        const id = version.value && encryptedBy(version.value);
        if (!version.value || id === undefined) {
          yield version;
          continue;
        }
        keys ??= await formerKeys(reader, clusterKeys);
        const used = keys.get(id);
        yield used ? { ...version, value: decrypt(used, key, version.value) } : { ...version, isLost: true };
      }
    },
  };
}

/** The ring is empty when this node no longer has the cluster key that wrapped its keys. Encrypted values are then unreadable. */
function ringOf(clusterKeys: ClusterKeys, state: HistoricalState): KeyRing {
  try {
    return new KeyRing(clusterKeys, state);
  } catch (error) {
    if (!isOfOtherKey(error)) throw error;
    return new KeyRing(clusterKeys, new HistoricalState(state.revision, new Map()));
  }
}

async function formerKeys(reader: HistoryReader, clusterKeys: ClusterKeys): Promise<Map<string, EncryptionKey>> {
  const keys = new Map<string, EncryptionKey>();
  for await (const { value } of reader.versionsOf(encryptionKeysKey)) {
    try {
      for (const key of value ? unwrapKeys(clusterKeys, decodeKeys(value)) : []) keys.set(key.id, key);
    } catch (error) {
      if (!isOfOtherKey(error)) throw error;
    }
  }
  return keys;
}

const isOfOtherKey = (error: unknown) => error instanceof StoreError && error.code === 'ClusterKeyMissing';

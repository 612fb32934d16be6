/** The history as the API uses it: decrypted, with the keys that were in use then. */
import type { PastSource } from '../../api/past/types.ts';
import { decrypt, type EncryptionKey } from '../../store/encryption/envelope.ts';
import { StoreError } from '../../store/errors.ts';
import {
  type ClusterKeys,
  decodeKeys,
  EncryptedStore,
  encryptedBy,
  encryptionKeysKey,
  KeyRing,
  unwrapKeys,
} from '../../store/index.ts';
import { PastState } from '../../store/past/past-state.ts';
import type { PastReader } from '../../store/past/reader.ts';

export function pastSource(reader: PastReader, clusterKeys: ClusterKeys): PastSource {
  return {
    momentAt: (atMs) => reader.momentAt(atMs),
    timeOf: (revision) => reader.timeOf(revision),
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

/** The ring has no keys when this machine no longer has the cluster key that wrapped them: then encrypted values cannot be read. */
function ringOf(clusterKeys: ClusterKeys, state: PastState): KeyRing {
  try {
    return new KeyRing(clusterKeys, state);
  } catch (error) {
    if (!isOfOtherKey(error)) throw error;
    return new KeyRing(clusterKeys, new PastState(state.revision, new Map()));
  }
}

async function formerKeys(reader: PastReader, clusterKeys: ClusterKeys): Promise<Map<string, EncryptionKey>> {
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

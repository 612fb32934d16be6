/**
 * Encrypts all records with the newest key, and then deletes the older keys. This also encrypts values that were stored before
 * their kind was encrypted, and decrypts those of kinds that no longer are, at the next change of keys.
 */

import { consumed } from '../../lib/collections/consumed.ts';
import { StoreError } from '../errors.ts';
import type { ClusterStore, StoreRecord } from '../types.ts';
import type { EncryptedStore } from './encrypted-store.ts';
import { encryptionKeyIdOf } from './envelope.ts';
import { type ClusterKeys, clusterSecretOf, decodeKeys, encodeKeys, encryptionKeysKey, withNewKey } from './key-record.ts';

const roots = ['/registry/', '/kontiki/'];
const pageRecords = 500;
/** Attempts on concurrent key changes. After that a rotation fails with 'KeysUnsettled', and a rewrite pass restarts. */
const attemptsMax = 8;

/**
 * Creates a new key for all further writes. Throws StoreError 'TooManyKeys', 'NoEncryptionKey', 'ClusterKeyMissing' or
 * 'KeysUnsettled', and what the store throws.
 */
export async function rotateEncryptionKey(cluster: ClusterStore, clusterKeys: ClusterKeys, signal: AbortSignal): Promise<string> {
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    await cluster.barrier(signal);
    const record = cluster.get(encryptionKeysKey);
    if (!record) throw new StoreError('NoEncryptionKey', 'no encryption key is available');
    const present = decodeKeys(record.value);
    const keys = withNewKey(clusterSecretOf(clusterKeys, present), present);
    const result = await cluster.write(
      {
        conditions: [{ key: encryptionKeysKey, modRevision: record.modRevision }],
        operations: [{ type: 'put', key: encryptionKeysKey, value: encodeKeys(keys) }],
      },
      signal,
    );
    if (result.ok) return keys.keys[0]?.id ?? '';
  }
  throw new StoreError('KeysUnsettled', 'the encryption keys keep changing: try again later');
}

export interface RewritingOptions {
  /** The store without encryption. */
  cluster: ClusterStore;
  encrypted: EncryptedStore;
  /** Called after each pass with the number of rewritten records and deleted keys. */
  onPass?: (pass: { rewritten: number; forgotten: number }) => void;
}

/** Makes one pass, and another after each change of the keys. Runs on the leader until the signal aborts or the store throws. */
export async function runRewriteLoop(options: RewritingOptions, signal: AbortSignal): Promise<void> {
  const { cluster } = options;
  for (;;) {
    signal.throwIfAborted();
    const from = cluster.get(encryptionKeysKey)?.modRevision;
    options.onPass?.(await rewriteOnce(options, signal));
    await changed(cluster, from, signal);
  }
}

/** Returns what was done. Records that others change meanwhile are encrypted by those writes. */
export async function rewriteOnce(
  { cluster, encrypted }: RewritingOptions,
  signal: AbortSignal,
): Promise<{ rewritten: number; forgotten: number }> {
  let rewritten = 0;
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    await cluster.barrier(signal);
    const record = cluster.get(encryptionKeysKey);
    if (!record) throw new StoreError('NoEncryptionKey', 'no encryption key is available');
    const { clusterKey, keys } = decodeKeys(record.value);
    const newest = keys[0]?.id;
    let found = 0;
    for (const stale of staleRecords(cluster, encrypted, newest)) {
      found++;
      const open = encrypted.get(stale.key);
      if (open?.modRevision !== stale.modRevision) continue;
      const result = await encrypted.write(
        {
          conditions: [{ key: stale.key, modRevision: stale.modRevision }],
          operations: [{ type: 'put', key: stale.key, value: open.value }],
        },
        signal,
      );
      if (result.ok) rewritten++;
    }
    // Only a pass that finds nothing after a barrier proves that no value needs the older keys.
    if (found > 0) continue;
    if (keys.length < 2) return { rewritten, forgotten: 0 };
    const result = await cluster.write(
      {
        conditions: [{ key: encryptionKeysKey, modRevision: record.modRevision }],
        operations: [{ type: 'put', key: encryptionKeysKey, value: encodeKeys({ clusterKey, keys: keys.slice(0, 1) }) }],
      },
      signal,
    );
    if (result.ok) return { rewritten, forgotten: keys.length - 1 };
  }
  throw new StoreError('KeysUnsettled', 'records encrypted with older keys keep appearing: continuing in the next pass');
}

/**
 * Records with an older key, and unencrypted ones that should be encrypted. Lists in pages, so it may miss changes made
 * meanwhile.
 */
function* staleRecords(cluster: ClusterStore, encrypted: EncryptedStore, newest: string | undefined): Generator<StoreRecord> {
  for (const root of roots) {
    let startAfter: string | undefined;
    for (;;) {
      const { records, remaining } = cluster.list(root, { limit: pageRecords, ...(startAfter !== undefined && { startAfter }) });
      startAfter = records.at(-1)?.key;
      // The page is consumed, since a record holds its value in memory once it is rewritten.
      for (const record of consumed(records)) {
        const id = encryptionKeyIdOf(record);
        if (id === undefined ? encrypted.encrypts(record.key) : id !== newest) yield record;
      }
      if (remaining === 0 || startAfter === undefined) break;
    }
  }
}

/** Resolves when the record of keys is newer than revision `from`. */
async function changed(cluster: ClusterStore, from: number | undefined, signal: AbortSignal): Promise<void> {
  const settled = Promise.withResolvers<void>();
  const onAbort = () => settled.reject(signal.reason);
  signal.addEventListener('abort', onAbort, { once: true });
  const watch = cluster.local.watch(encryptionKeysKey, cluster.local.revision, {
    onEvents: () => settled.resolve(),
    onEnd: () => settled.resolve(),
  });
  try {
    const now = cluster.local.get(encryptionKeysKey);
    if (signal.aborted) onAbort();
    // The end of a pass changes the record itself, which needs no further pass.
    else if (now && now.modRevision !== from && decodeKeys(now.value).keys.length > 1) settled.resolve();
    await settled.promise;
  } finally {
    signal.removeEventListener('abort', onAbort);
    watch.cancel();
  }
}

/** The key for which all machines encrypt backups. Only its public half is here; people keep the other one. */

import { isRecipient } from '../backup/encryption.ts';
import { decodeJson } from '../lib/bytes.ts';
import { badRequest, failure } from '../machinery/status.ts';
import type { BackupKey } from '../machinery/volumes/backups.ts';
import type { ClusterStore, StoreReader } from '../store/types.ts';

const recordKey = '/kontiki/backups/key';

/** Undefined: nobody has decided yet. */
export function backupKeyOf(store: Pick<StoreReader, 'get'>): BackupKey | undefined {
  const record = store.get(recordKey);
  return record && decodeJson<BackupKey>(record.value);
}

/** `revision` is that of the record, for whoever changes it; 0 while there is none. */
export async function currentBackupKey(
  store: ClusterStore,
  signal: AbortSignal,
): Promise<Partial<BackupKey> & { revision: number }> {
  await store.barrier(signal);
  return { ...backupKeyOf(store), revision: store.get(recordKey)?.modRevision ?? 0 };
}

/** `asked`: `{recipient, revision}`. An empty `recipient` ends encryption. StatusError 400 for a bad one, 409 when the record is not that of `revision` any more. */
export async function setBackupKey(store: ClusterStore, asked: unknown, nowMs: number, signal: AbortSignal): Promise<BackupKey> {
  const { recipient, revision } = (asked ?? {}) as { recipient?: unknown; revision?: unknown };
  if (typeof recipient !== 'string' || (recipient !== '' && !(await isRecipient(recipient))))
    throw badRequest('recipient must be the public key of a recovery key: age1 followed by 58 characters');
  if (typeof revision !== 'number' || !Number.isSafeInteger(revision))
    throw badRequest('revision must be the revision of the current key, or 0');
  const key: BackupKey = { recipient: recipient || null, sinceMs: nowMs };
  const operation = { type: 'put' as const, key: recordKey, value: Buffer.from(JSON.stringify(key)) };
  const { ok } = await store.write({ conditions: [{ key: recordKey, modRevision: revision }], operations: [operation] }, signal);
  if (!ok) throw failure(409, 'Conflict', 'the recovery key was changed concurrently: check it and try again');
  return key;
}

/** The public half of the recovery key, for which all nodes encrypt backups. The user keeps the private half. */

import type { OwnPath } from '../../api/requests/types.ts';
import { isRecipient } from '../../backup/encryption.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { badRequest, failure } from '../../machinery/values/status.ts';
import type { BackupKey } from '../../machinery/volumes/backups.ts';
import { TypedRecord } from '../../records/record.ts';
import type { ClusterStore } from '../../store/types.ts';

export const backupKeyRecord = new TypedRecord<BackupKey>('/kontiki/backups/key');

/** `revision` is the record's, for compare-and-swap; 0 while there is none. */
export async function currentBackupKey(store: ClusterStore, signal: AbortSignal) {
  await store.barrier(signal);
  return { ...backupKeyRecord.get(store), revision: store.get(backupKeyRecord.key)?.modRevision ?? 0 };
}

/**
 * `requested`: `{recipient, revision}`. An empty `recipient` disables encryption. StatusError 400 for an invalid one, 409 when
 * `revision` is stale.
 */
export async function setBackupKey(
  store: ClusterStore,
  requested: unknown,
  nowMs: number,
  signal: AbortSignal,
): Promise<BackupKey> {
  const { recipient, revision } = (requested ?? {}) as { recipient?: unknown; revision?: unknown };
  if (typeof recipient !== 'string' || (recipient !== '' && !(await isRecipient(recipient))))
    throw badRequest('recipient must be the public key of a recovery key: age1 followed by 58 characters');
  if (typeof revision !== 'number' || !Number.isSafeInteger(revision))
    throw badRequest('revision must be the revision of the current key, or 0');
  const key: BackupKey = { recipient: recipient || null, sinceMs: nowMs };
  const written = await backupKeyRecord.write(store, key, signal, revision);
  if (written === undefined) throw failure(409, 'Conflict', 'the recovery key was changed concurrently: check it and try again');
  return key;
}

/** The handlers of /kontiki/backup-key in the API. */
export const backupKeyRoute = (store: ClusterStore, clock: Pick<Clock, 'wallMs'>): OwnPath => ({
  get: (_user, _query, signal) => currentBackupKey(store, signal),
  post: (body, signal) => setBackupKey(store, body, clock.wallMs(), signal),
});

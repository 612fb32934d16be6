/** Changes one machine's record without touching what others have written into it. */
import { decodeJson } from '../lib/bytes.ts';
import type { ClusterStore } from '../store/types.ts';
import { encodeRecord, type LogPlace, type MemberRecord, memberKey, type ProgramFacts } from './cluster-records.ts';

/** Changes the place from one of `from` to `to`. Returns false when the record has another place, or does not exist. */
export function setLogPlace(
  store: ClusterStore,
  id: string,
  from: readonly LogPlace[],
  to: LogPlace,
  signal?: AbortSignal,
): Promise<boolean> {
  return change(store, id, (record) => (record.log && from.includes(record.log) ? { ...record, log: to } : undefined), signal);
}

/** Writes what runs on a machine that writes no record itself. Returns false when it has none. The store must be up to date. */
export function setProgram(store: ClusterStore, id: string, program: ProgramFacts, signal?: AbortSignal): Promise<boolean> {
  return change(store, id, (record) => ({ ...record, program }), signal);
}

/** Returns false when there is no record, or `next` makes none of it. */
async function change(
  store: ClusterStore,
  id: string,
  next: (record: MemberRecord) => MemberRecord | undefined,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  const key = memberKey(id);
  for (;;) {
    const found = store.get(key);
    const record = found && next(decodeJson<MemberRecord>(found.value));
    if (!record) return false;
    const value = encodeRecord(record);
    if (Buffer.compare(found.value, value) === 0) return true;
    const conditions = [{ key, modRevision: found.modRevision }];
    if ((await store.write({ conditions, operations: [{ type: 'put', key, value }] }, signal)).ok) return true;
  }
}

/**
 * Writes what a machine says about itself: its addresses may change with a restart. Returns false when there is no record: the
 * machine was removed and must not bring itself back. The store must be up to date.
 */
export async function putOwnFacts(store: ClusterStore, self: MemberRecord, signal?: AbortSignal): Promise<boolean> {
  const key = memberKey(self.id);
  for (;;) {
    const found = store.get(key);
    if (!found) return false;
    const { wanted, log, nodeName, ownKeysOnly } = decodeJson<MemberRecord>(found.value);
    const kept = { nodeName, ...(wanted ? { wanted } : {}), ...(ownKeysOnly ? { ownKeysOnly } : {}) };
    // A recovery writes the record without `log`.
    const value = encodeRecord({ ...self, ...kept, log: log ?? 'held' });
    if (Buffer.compare(found.value, value) === 0) return true;
    const conditions = [{ key, modRevision: found.modRevision }];
    if ((await store.write({ conditions, operations: [{ type: 'put', key, value }] }, signal)).ok) return true;
  }
}

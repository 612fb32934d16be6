/** Updates one node's record without touching the fields that others have written. */
import type { ClusterStore } from '../store/types.ts';
import { type LogRole, type MemberRecord, memberRecords, type ProgramFacts } from './cluster-records.ts';

/** Changes the log role from one of `from` to `to`. Returns false when the record has another role, or does not exist. */
export function setLogRole(
  store: ClusterStore,
  id: string,
  from: readonly LogRole[],
  to: LogRole,
  signal?: AbortSignal,
): Promise<boolean> {
  return memberRecords
    .at(id)
    .update(store, (record) => (record.log && from.includes(record.log) ? { ...record, log: to } : undefined), signal);
}

/** Records the binary of a node that writes no record itself. Returns false when it has none. The store must be up to date. */
export function setProgram(store: ClusterStore, id: string, program: ProgramFacts, signal?: AbortSignal): Promise<boolean> {
  return memberRecords.at(id).update(store, (record) => ({ ...record, program }), signal);
}

/**
 * Writes a node's own facts: its addresses may change with a restart. Returns false when there is no record: the node was removed
 * and must not add itself again. The store must be up to date.
 */
export function putOwnFacts(store: ClusterStore, self: MemberRecord, signal?: AbortSignal): Promise<boolean> {
  // Other stored fields are dropped on purpose: they describe the daemon that ran before.
  // A recovery writes the record without `log`.
  const merge = ({ wanted, log, nodeName }: MemberRecord): MemberRecord => ({
    ...self,
    nodeName,
    ...(wanted && { wanted }),
    log: log ?? 'held',
  });
  return memberRecords.at(self.id).update(store, merge, signal);
}

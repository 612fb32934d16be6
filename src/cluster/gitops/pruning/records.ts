/** The leader's report on pruning and an administrator's confirmation, in the replicated state, so that any node can show and confirm it. */

import { manifestsPrefix } from '../../../records/cluster-records.ts';
import type { PruneReport, PruneResult } from '../../../rpc/messages/gitops.ts';
import type { ClusterStore, StoreReader } from '../../../store/types.ts';

export const reportKey = `${manifestsPrefix}prune-report`;
export const confirmationKey = `${manifestsPrefix}prune-confirmation`;

export const emptyReport: PruneReport = { id: '', blockers: [], failures: [], isSettling: false, emptySources: [], pending: [] };

/** `outdated`: the leader's plan was no longer the confirmed one, and nothing was pruned. */
export type Confirmation = { id: string } & ({ state: 'requested' | 'running' | 'outdated' } | ({ state: 'done' } & PruneResult));

function read<T>(store: StoreReader, key: string): { value: T; revision: number } | undefined {
  const record = store.get(key);
  return record && { value: JSON.parse(Buffer.from(record.value).toString()) as T, revision: record.modRevision };
}

export const pruneReport = (store: StoreReader): PruneReport => read<PruneReport>(store, reportKey)?.value ?? emptyReport;
export const confirmationIn = (store: StoreReader) => read<Confirmation>(store, confirmationKey);

/** Writes a record, or deletes it if the value is undefined. With `modRevision`, returns undefined on a conflict. */
export async function writeRecord(
  store: ClusterStore,
  { key, modRevision }: { key: string; modRevision?: number },
  value: PruneReport | Confirmation | undefined,
  signal?: AbortSignal,
): Promise<number | undefined> {
  const operation = value
    ? { type: 'put' as const, key, value: Buffer.from(JSON.stringify(value)) }
    : { type: 'delete' as const, key };
  const conditions = modRevision === undefined ? [] : [{ key, modRevision }];
  const written = await store.write({ conditions, operations: [operation] }, signal);
  return written.ok ? written.revision : undefined;
}

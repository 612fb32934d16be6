/** The leader's report on pruning and an administrator's confirmation, in the replicated state, so that any node can show and confirm it. */

import { manifestsPrefix } from '../../../records/cluster-records.ts';
import { TypedRecord } from '../../../records/record.ts';
import type { PruneReport, PruneResult } from '../../../rpc/messages/gitops.ts';
import type { StoreReader } from '../../../store/types.ts';

export const emptyReport: PruneReport = { id: '', blockers: [], failures: [], isSettling: false, emptySources: [], pending: [] };

/** `outdated`: the leader's plan was no longer the confirmed one, and nothing was pruned. */
export type Confirmation = { id: string } & ({ state: 'requested' | 'running' | 'outdated' } | ({ state: 'done' } & PruneResult));

export const reportRecord = new TypedRecord<PruneReport>(`${manifestsPrefix}prune-report`);
export const confirmationRecord = new TypedRecord<Confirmation>(`${manifestsPrefix}prune-confirmation`);

export const pruneReport = (store: StoreReader): PruneReport => reportRecord.get(store) ?? emptyReport;

/** Reads the audit record of the whole cluster, and reports what it lacks. */

import { type AuditEntry, type AuditRecord, mergeRepetitions } from '../../api/audit/entries.ts';
import { succeeds } from '../../lib/async/promises.ts';
import { type Clock, timeoutSignal } from '../../lib/time/clock.ts';
import type { AuditGap } from '../../machinery/access/audit-report.ts';
import { holdsState } from '../../records/cluster-records.ts';
import { membersIn } from '../../records/recorded-members.ts';
import type { ClusterStore } from '../../store/types.ts';
import { coverageRecord, entriesIn, recordsSince, writerRecords } from './record.ts';

/** A node that takes longer is reported as missing. */
const flushTimeoutMs = 3_000;

export interface AuditReaderOptions {
  store: ClusterStore;
  clock: Clock;
  /** Makes a member store its entries. */
  flush(id: string, signal: AbortSignal): Promise<unknown>;
}

const iso = (atMs: number) => new Date(atMs).toISOString();

export function auditReader({ store, clock, flush }: AuditReaderOptions): AuditRecord['read'] {
  const { local } = store;
  return async (sinceMs, isWanted, signal) => {
    const members = membersIn(local).filter(holdsState);
    const timeout = timeoutSignal(clock, flushTimeoutMs, signal);
    const flushed = await Promise.all(members.map(({ id }) => succeeds(flush(id, timeout))));
    const hasQuorum = flushed.includes(true) && (await succeeds(store.barrier(timeoutSignal(clock, flushTimeoutMs, signal))));
    signal.throwIfAborted();

    const coverage = coverageRecord.get(local) ?? { sinceMs: clock.wallMs(), gaps: [] };
    const missing: AuditGap[] = hasQuorum ? [] : [{ reason: 'no-quorum' }];
    if (sinceMs < coverage.sinceMs) missing.push({ reason: 'record-horizon', to: iso(coverage.sinceMs) });
    for (const { node, fromMs, toMs } of coverage.gaps)
      if (toMs >= sinceMs) missing.push({ reason: 'node-lost', node, from: iso(fromMs), to: iso(toMs) });
    for (const { id, nodeName } of members.filter((_, index) => !flushed[index])) {
      const storedMs = writerRecords.at(id).get(local)?.storedMs ?? coverage.sinceMs;
      missing.push({ reason: 'node-silent', node: nodeName, from: iso(storedMs) });
    }

    const found: AuditEntry[][] = [];
    for (const record of recordsSince(local, sinceMs)) {
      signal.throwIfAborted();
      found.push((await entriesIn(record)).filter((entry) => isWanted(entry) && entry.lastMs >= sinceMs));
    }
    return { entries: mergeRepetitions(found.flat()), missing };
  };
}

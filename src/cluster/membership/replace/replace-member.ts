/** The member's side of replacing a damaged peer: one transaction moves the node's name and role to its new identity. */

import { errorMessage } from '../../../lib/errors.ts';
import { type Clock, timeoutSignal } from '../../../lib/time/clock.ts';
import {
  holdsState,
  isWitness,
  type MemberRecord,
  memberFlags,
  memberRecords,
  nodeNameRecords,
} from '../../../records/cluster-records.ts';
import type { ClusterStore } from '../../../store/types.ts';

/** The caller has its own timeout, and retries. */
const timeoutMs = 5_000;

/**
 * `former` is the caller's old identity, which the transport has authenticated. Returns 'replaced' when it is done, now or
 * earlier, 'unknown' when a quorum has confirmed that the caller is not a member, or else the error.
 */
export async function replaceMember(
  { store, clock }: { store: ClusterStore; clock: Clock },
  former: string,
  next: MemberRecord,
): Promise<string> {
  const signal = timeoutSignal(clock, timeoutMs);
  const [old, fresh] = [memberRecords.at(former), memberRecords.at(next.id)];
  try {
    for (;;) {
      await store.barrier(signal);
      const { value: record, unchanged } = old.read(store);
      if (fresh.get(store)) return 'replaced';
      if (!record || record.wanted === 'gone') return 'unknown';
      const name = nodeNameRecords.at(record.nodeName);
      const { wanted, nodeName } = record;
      // The old identity must leave Raft before its record can go. Until then, only the new identity has the name.
      const gone: MemberRecord = { ...record, nodeName: `${nodeName} (replaced)`, wanted: 'gone' };
      const { addresses, apiAddress, apiPort, incarnation } = next;
      // A worker or witness keeps its role: claiming a lost log must not grant access to the state.
      const log = isWitness(record) ? 'witness' : holdsState(record) ? 'held' : 'none';
      const inherited = { addresses, apiAddress, apiPort, log } as const;
      const member = { id: next.id, nodeName, ...inherited, wanted, ...memberFlags, incarnation };
      const conditions = [unchanged, name.read(store).unchanged, fresh.absent()];
      const operations = [old.put(gone), fresh.put(member), name.put(next.id)];
      if ((await store.write({ conditions, operations }, signal)).ok) return 'replaced';
    }
  } catch (error) {
    return signal.aborted ? 'the cluster has no quorum' : errorMessage(error);
  }
}

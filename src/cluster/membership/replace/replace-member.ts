/** The member's part in replacing a damaged peer: one transaction gives the machine's name and place to its new identity. */

import { type Clock, timeoutSignal } from '../../../lib/clock.ts';
import { errorMessage } from '../../../lib/errors.ts';
import { holdsState, isWitness, type MemberRecord, memberRecords, nodeNameRecords } from '../../../records/cluster-records.ts';
import type { ClusterStore } from '../../../store/types.ts';

/** The asker has its own timeout, and retries. */
const timeoutMs = 5_000;

/**
 * `former` is the asker's old identity, which the transport has authenticated. Returns 'replaced' when it is done, now or
 * earlier, 'unknown' when a quorum has confirmed that the asker is no member, or else the reason why it failed.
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
      const { wanted, nodeName, ownKeysOnly, knowsWitness } = record;
      // The old identity must leave Raft before its record can go. Until then, only the new identity has the name.
      const gone: MemberRecord = { ...record, nodeName: `${nodeName} (replaced)`, wanted: 'gone' };
      const { addresses, apiAddress, apiPort, incarnation } = next;
      // A worker or witness stays one: nobody gets the state by saying that a log was lost.
      const log = isWitness(record) ? 'witness' : holdsState(record) ? 'held' : 'none';
      const place = { addresses, apiAddress, apiPort, log } as const;
      const member: MemberRecord = {
        id: next.id,
        nodeName,
        ...place,
        ...(wanted && { wanted }),
        ...(ownKeysOnly && { ownKeysOnly }),
        ...(knowsWitness && { knowsWitness }),
        ...(incarnation !== undefined && { incarnation }),
      };
      const conditions = [unchanged, name.read(store).unchanged, fresh.absent()];
      const operations = [old.put(gone), fresh.put(member), name.put(next.id)];
      if ((await store.write({ conditions, operations }, signal)).ok) return 'replaced';
    }
  } catch (error) {
    return signal.aborted ? 'the cluster has no quorum' : errorMessage(error);
  }
}

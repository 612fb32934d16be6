/** The member's part in replacing a damaged peer: one transaction gives the machine's name and place to its new identity. */
import { decodeJson } from '../../../lib/bytes.ts';
import { errorMessage } from '../../../lib/errors.ts';
import {
  encodeRecord,
  holdsState,
  isWitness,
  type MemberRecord,
  memberKey,
  nodeNameKey,
} from '../../../records/cluster-records.ts';
import type { ClusterStore } from '../../../store/types.ts';

/** The asker has its own timeout, and retries. */
const timeoutMs = 5_000;

/**
 * `former` is the asker's old identity, which the transport has authenticated. Returns 'replaced' when it is done, now or
 * earlier, 'unknown' when a quorum has confirmed that the asker is no member, or else the reason why it failed.
 */
export async function replaceMember(store: ClusterStore, former: string, next: MemberRecord): Promise<string> {
  const signal = AbortSignal.timeout(timeoutMs);
  try {
    for (;;) {
      await store.barrier(signal);
      const known = store.get(memberKey(former));
      const done = store.get(memberKey(next.id));
      if (done) return 'replaced';
      if (!known) return 'unknown';
      const record = decodeJson<MemberRecord>(known.value);
      if (record.wanted === 'gone') return 'unknown';
      const nameKey = nodeNameKey(record.nodeName);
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
      };
      const result = await store.write(
        {
          conditions: [
            { key: known.key, modRevision: known.modRevision },
            { key: nameKey, modRevision: store.get(nameKey)?.modRevision ?? 0 },
            { key: memberKey(next.id), modRevision: 0 },
          ],
          operations: [
            { type: 'put', key: known.key, value: encodeRecord(gone) },
            {
              type: 'put',
              key: memberKey(next.id),
              value: encodeRecord(incarnation === undefined ? member : { ...member, incarnation }),
            },
            { type: 'put', key: nameKey, value: Buffer.from(JSON.stringify(next.id)) },
          ],
        },
        signal,
      );
      if (result.ok) return 'replaced';
    }
  } catch (error) {
    return signal.aborted ? 'the cluster has no quorum' : errorMessage(error);
  }
}

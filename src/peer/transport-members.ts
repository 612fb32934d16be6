/** What the transport must know of members to choose relays. Pure. */

import { isWitness } from '../records/cluster-records.ts';
import { isWorker, meshMax } from '../records/links.ts';
import type { TransportMember } from '../transport/types.ts';
import type { Member } from './peer-protocol.ts';

/**
 * A witness is often small and far away. The workers of a large cluster have a few links each, while a control-plane node that has lost hundreds
 * of them would search for each.
 */
export function transportMembers(members: readonly Member[]): TransportMember[] {
  const isLarge = members.length > meshMax;
  return members.map(({ id, addresses, log }) => ({
    id,
    addresses,
    isLastResort: isWitness({ log }),
    findsOwnRelay: isLarge && isWorker({ log }),
  }));
}

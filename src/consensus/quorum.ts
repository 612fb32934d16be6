/** Majorities of plain and joint memberships. A joint membership needs a majority of both groups (dissertation 4.3). Pure. */
import type { Membership, PeerId } from './types.ts';

export type VoteOutcome = 'won' | 'lost' | 'pending';

/** The greatest value that a majority of the voters has reached; infinity without voters. */
export function quorumValue({ voters, votersOutgoing }: Membership, reached: (peer: PeerId) => number): number {
  return Math.min(majorityValue(voters, reached), majorityValue(votersOutgoing, reached));
}

function majorityValue(group: readonly PeerId[], reached: (peer: PeerId) => number): number {
  if (group.length === 0) return Number.POSITIVE_INFINITY;
  // Sorted by hand, descending: groups are small, and the leader calls this on every response.
  const values: number[] = [];
  for (const peer of group) {
    const value = reached(peer);
    let at = values.length;
    for (; at > 0 && values[at - 1]! < value; at--) values[at] = values[at - 1]!;
    values[at] = value;
  }
  return values[Math.floor(group.length / 2)]!;
}

/** Whether the peers for which `holds` is true form a quorum. Never true without voters. */
export function isQuorum({ voters, votersOutgoing }: Membership, holds: (peer: PeerId) => boolean): boolean {
  return isMajority(voters, holds) && (votersOutgoing.length === 0 || isMajority(votersOutgoing, holds));
}

function isMajority(group: readonly PeerId[], holds: (peer: PeerId) => boolean): boolean {
  let count = 0;
  for (const peer of group) if (holds(peer)) count++;
  return count * 2 > group.length;
}

/** The election is lost as soon as the outstanding votes cannot win it. */
export function voteOutcome(membership: Membership, votes: ReadonlyMap<PeerId, boolean>): VoteOutcome {
  if (isQuorum(membership, (peer) => votes.get(peer) === true)) return 'won';
  if (isQuorum(membership, (peer) => votes.get(peer) !== false)) return 'pending';
  return 'lost';
}

/** Whether a peer of any role is in contact with a quorum. */
import type { ConsensusStatus } from '../consensus/types.ts';
import type { GossipLoop } from '../gossip/gossip-loop.ts';

export interface QuorumContact {
  hasLeader: boolean;
  /** Peer IDs. Undefined while a worker cannot know them. */
  voters: readonly string[] | undefined;
  /** The other members that respond. Empty while there is a leader. */
  reachable: string[];
}

/** Only voters count: a learner has no election timeout, so it never forgets its leader. A worker has no `status`. */
export function quorumContact(
  gossip: Pick<GossipLoop, 'voters' | 'isDead'>,
  connected: readonly string[],
  status: ConsensusStatus | undefined,
): QuorumContact {
  const observed = gossip.voters();
  const knowsLeader = status?.leader !== undefined && status.membership.voters.includes(status.id);
  const hasLeader = knowsLeader || observed.some(({ verdict, isLeaderless }) => verdict !== 'dead' && !isLeaderless);

  const voters = status?.membership.voters;
  if (hasLeader) return { hasLeader, voters: voters ?? observed.map(({ peer }) => peer).sort(), reachable: [] };
  return { hasLeader, voters, reachable: connected.filter((peer) => !gossip.isDead(peer)) };
}

/**
 * Chooses the control-plane nodes. With more than three nodes, as many as can vote: 3 or 5. With fewer, all of them: a second
 * node does not vote, but has the only replica if the first one's disk is lost. Pure.
 */
import type { PeerId } from '../../consensus/types.ts';
import type { MembershipView } from './view.ts';

export const votersMax = 5;
/** Up to this size, all nodes are control-plane nodes. */
const alwaysHolding = 3;

export const oddAtMost = (count: number) => (count % 2 === 0 ? count - 1 : count);

/** How many of `nodes` live, eligible nodes should be control-plane nodes. */
export function controlPlaneSize(nodes: number): number {
  return nodes <= alwaysHolding ? nodes : oddAtMost(Math.min(votersMax, nodes));
}

/**
 * The result includes every witness, which does not count as a node. Prefers current voters, then nodes that an administrator
 * promoted, then those closest to voting, then those with the most memory. A voter or learner counts as alive until it has been
 * dead for `graceMs`.
 */
export function chooseControlPlane({ status, recorded }: MembershipView, graceMs: number): Set<PeerId> {
  const { voters, learners } = status.membership;
  const willing: PeerId[] = [];
  const witnesses: PeerId[] = [];
  for (const [peer, { wanted, deadForMs, log }] of recorded) {
    if (log === 'witness') {
      witnesses.push(peer);
      continue;
    }
    const timeoutMs = voters.includes(peer) || learners.includes(peer) ? graceMs : 0;
    const isAlive = peer === status.id || deadForMs === undefined || deadForMs < timeoutMs;
    if (isAlive && (wanted === 'auto' || wanted === 'voter')) willing.push(peer);
  }
  const requested = (peer: PeerId) => recorded.get(peer)?.wanted === 'voter';
  const effort = (peer: PeerId) => {
    if (voters.includes(peer)) return 0;
    const needs = learners.includes(peer)
      ? 1
      : { held: 2, witness: 2, called: 3, none: 4, dismissed: 5 }[recorded.get(peer)?.log ?? 'held'];
    return requested(peer) ? needs : needs + 10;
  };
  const match = (peer: PeerId) => status.progress[peer]?.match ?? 0;
  // The smallest control-plane node sets the budget of the state.
  const memory = (peer: PeerId) => recorded.get(peer)?.memoryBytes ?? 0;
  const sorted = willing.toSorted(
    (a, b) => effort(a) - effort(b) || match(b) - match(a) || memory(b) - memory(a) || (a < b ? -1 : 1),
  );
  const chosen = new Set([...witnesses, ...sorted.slice(0, controlPlaneSize(willing.length))]);
  for (const peer of sorted)
    if (voters.includes(peer) || (requested(peer) && chosen.size - witnesses.length < votersMax)) chosen.add(peer);
  return chosen;
}

/**
 * Reconciles the Raft membership with the member records, on the leader. control-plane-size.ts chooses the control-plane nodes,
 * so that there are 1, 3 or 5 voters; all others are workers. A control-plane node becomes a learner, and a voter once it is
 * alive and has caught up. A voter that has been dead for a while is replaced by such a learner in one joint change. A witness
 * votes only when no other node can fill the seat. An administrator's choice takes precedence. Each round takes at most one step,
 * so a leader that dies in between leaves nothing half done. Pure.
 */

import type { Membership, MembershipChange, PeerId } from '../../consensus/types.ts';
import { isAlone } from '../../peer/sole-leader.ts';
import type { LogRole } from '../../records/cluster-records.ts';
import { chooseControlPlane, oddAtMost, votersMax } from './control-plane-size.ts';
import type { MembershipView } from './view.ts';

/**
 * A dead voter is kept for this long, because most come back. Replacing it restarts two daemons, which would end the streams that must
 * survive an outage of 30 s.
 */
export const deadVoterGraceMs = 40_000;
/** A learner this close to the end of the leader's log has caught up; the rest is in flight. */
const caughtUpEntries = 100;

export type MembershipStep =
  | Extract<MembershipChange, { type: 'addLearner' | 'promote' | 'remove' }>
  /** Learners become voters and voters leave in one change: see `changeOf`. */
  | { type: 'exchange'; enter: PeerId[]; leave: PeerId[] }
  | { type: 'transfer'; peer: PeerId }
  /** Changes the record; the node then acts on it. */
  | { type: 'log'; peer: PeerId; to: 'called' | 'none' | 'dismissed' };

interface VoterPlan {
  /** Voters that stay. */
  holding: PeerId[];
  /** Voters that an administrator does not want, or that have no record. */
  unwanted: PeerId[];
  /** Voters that have been dead for longer than the grace period. */
  lost: PeerId[];
  /** Learners that could vote at once, the best first. */
  candidates: PeerId[];
  target: number;
}

/** Returns undefined when membership is as it should be, or when nothing can safely be done. */
export function nextMembershipStep(view: MembershipView, graceMs = deadVoterGraceMs): MembershipStep | undefined {
  const { status, recorded } = view;
  const { voters, votersOutgoing, learners } = status.membership;
  if (status.role !== 'leader' || votersOutgoing.length > 0) return undefined;

  const controlPlane = chooseControlPlane(view, graceMs);
  for (const [peer, { wanted, log }] of recorded) {
    if (wanted === 'gone' || voters.includes(peer) || learners.includes(peer)) continue;
    const step = stepOutside(peer, log, controlPlane.has(peer));
    if (step) return step;
  }
  // A node that was promoted to replace a silent voter may still be needed.
  const quiet = voters.every((peer) => isLive(view, peer));
  for (const peer of learners) {
    const log = recorded.get(peer)?.log;
    const holds = log === undefined || log === 'held' || log === 'witness';
    const idle = !holds || (quiet && log !== undefined && !controlPlane.has(peer));
    if (!isWanted(view, peer) || idle) return { type: 'remove', peer };
  }
  const plan = planVoters(view, graceMs);
  return exchange(view, plan) ?? promotion(view, plan) ?? replaceWitness(view, plan) ?? removeVoter(view, plan, controlPlane);
}

/** The configuration change that adds `enter` and removes `leave` as voters. It is joint when more than one voter changes. */
export function changeOf(
  { voters, learners }: Membership,
  { enter, leave }: { enter: PeerId[]; leave: PeerId[] },
): MembershipChange {
  return {
    type: 'set',
    voters: [...voters.filter((peer) => !leave.includes(peer)), ...enter],
    learners: learners.filter((peer) => !enter.includes(peer)),
  };
}

/** The learner that can take the vote of this leader, if that is the only voter and no administrator has pinned it. */
export function successorOfSoleVoter(view: MembershipView): PeerId | undefined {
  const { id, role, membership } = view.status;
  if (role !== 'leader' || !isAlone(membership, id) || view.recorded.get(id)?.wanted === 'voter') return undefined;
  return candidatesOf(view).find((peer) => view.recorded.get(peer)?.log === 'held');
}

/** The next step for a node that is not a Raft member. */
function stepOutside(peer: PeerId, log: LogRole, needed: boolean): MembershipStep | undefined {
  switch (log) {
    case 'witness':
      return { type: 'addLearner', peer };
    case 'held':
      return needed ? { type: 'addLearner', peer } : { type: 'log', peer, to: 'dismissed' };
    case 'none':
      return needed ? { type: 'log', peer, to: 'called' } : undefined;
    case 'called':
      return needed ? undefined : { type: 'log', peer, to: 'none' };
    case 'dismissed':
      // The node must drop its log before it may start an empty one, whatever its desired role is now.
      return undefined;
  }
}

function planVoters(view: MembershipView, graceMs: number): VoterPlan {
  const { status, recorded } = view;
  const plan: VoterPlan = { holding: [], unwanted: [], lost: [], candidates: candidatesOf(view), target: 1 };
  for (const peer of status.membership.voters) {
    if (!isWanted(view, peer) || recorded.get(peer)?.wanted === 'client') plan.unwanted.push(peer);
    else if (peer !== status.id && (recorded.get(peer)?.deadForMs ?? -1) >= graceMs) plan.lost.push(peer);
    else plan.holding.push(peer);
  }
  const eligible = plan.holding.filter((peer) => isLive(view, peer)).length + plan.candidates.length;
  plan.target = Math.max(1, oddAtMost(Math.min(votersMax, eligible)));
  return plan;
}

/**
 * Replaces a voter by a learner, or adds two learners to a single voter. The voters that stay must form a quorum without the
 * newcomers, whatever happens to those. Promoting first and removing later would make the newcomer count in between.
 */
function exchange(view: MembershipView, { holding, unwanted, lost, candidates, target }: VoterPlan): MembershipStep | undefined {
  const { id, membership } = view.status;
  const { voters } = membership;
  const [first, second] = candidates;
  if (first === undefined || holding.length >= target) return undefined;
  if (voters.length === 1) {
    const both = second !== undefined && holding.length === 1;
    return both ? { type: 'exchange', enter: [first, second], leave: [] } : undefined;
  }
  // The leader leaves last, after it has transferred leadership.
  const leaver = [...lost, ...unwanted.filter((peer) => peer !== id)].find((peer) => {
    const staying = voters.filter((other) => other !== peer);
    return staysQuorum(view, staying, voters.length);
  });
  return leaver === undefined ? undefined : { type: 'exchange', enter: [first], leave: [leaver] };
}

function promotion(view: MembershipView, { holding, candidates, target }: VoterPlan): MembershipStep | undefined {
  const { voters } = view.status.membership;
  const [peer] = candidates;
  if (peer === undefined) return undefined;
  const requested = view.recorded.get(peer)?.wanted === 'voter' && holding.length < votersMax;
  if (holding.length >= target && !requested) return undefined;
  // Two voters always need each other. This is accepted on the way to three voters, or when an administrator wants it.
  const safe = voters.length === 1 ? isSafe(view, [...voters, peer]) : staysQuorum(view, voters, voters.length + 1);
  return safe ? { type: 'promote', peer } : undefined;
}

/** Replaces a voting witness by a node that can vote. */
function replaceWitness(view: MembershipView, { candidates: [first] }: VoterPlan): MembershipStep | undefined {
  const { voters } = view.status.membership;
  const witness = voters.find((peer) => isWitness(view, peer));
  if (witness === undefined || first === undefined || isWitness(view, first)) return undefined;
  const staying = voters.filter((peer) => peer !== witness);
  return staysQuorum(view, staying, voters.length) ? { type: 'exchange', enter: [first], leave: [witness] } : undefined;
}

/** Removes a voter. The next round decides what happens to a node that keeps its record. */
function removeVoter(
  view: MembershipView,
  { holding, unwanted, lost, target }: VoterPlan,
  controlPlane: ReadonlySet<PeerId>,
): MembershipStep | undefined {
  const { id, membership } = view.status;
  const { voters } = membership;
  // A replacement is pending. It restarts its daemon to hold the log, and is not replicated to meanwhile.
  const isReplacementPending = [...controlPlane].some((peer) => {
    const record = view.recorded.get(peer);
    return !voters.includes(peer) && record !== undefined && record.deadForMs === undefined;
  });
  if (isReplacementPending && holding.length < oddAtMost(controlPlane.size)) return undefined;
  // A dead voter without a replacement stays while its seat is needed: fewer voters would not survive more failures.
  const enough = Math.max(target, holding.length % 2 === 0 ? holding.length + 1 : holding.length);
  const surplus = voters.length > enough ? lost : [];
  // The leader leaves last, after it has transferred leadership.
  for (const peer of [...unwanted.filter((other) => other !== id), ...surplus]) {
    const next = voters.filter((other) => other !== peer);
    if (isSafe(view, next)) return { type: 'remove', peer };
  }
  if (!unwanted.includes(id)) return undefined;
  const able = holding.filter((peer) => isLive(view, peer) && !isWitness(view, peer));
  const [successor] = byProgress(view, able);
  const next = voters.filter((other) => other !== id);
  return successor !== undefined && isSafe(view, next) ? { type: 'transfer', peer: successor } : undefined;
}

/** The bootstrap node is wanted without a record: that is written right after its first election. */
function isWanted({ status, recorded }: MembershipView, peer: PeerId): boolean {
  const record = recorded.get(peer);
  return record ? record.wanted !== 'gone' : status.membership.voters.length === 1 && status.id === peer;
}

/** The leader tracks no progress of workers: for them only the failure detector's verdict counts. */
export function isReachable(view: MembershipView, peer: PeerId): boolean {
  const { voters, learners } = view.status.membership;
  if (voters.includes(peer) || learners.includes(peer)) return isLive(view, peer);
  const record = view.recorded.get(peer);
  return record !== undefined && record.deadForMs === undefined;
}

function isLive({ status, recorded }: MembershipView, peer: PeerId): boolean {
  if (peer === status.id) return true;
  return status.progress[peer]?.active === true && recorded.get(peer)?.deadForMs === undefined;
}

function candidatesOf(view: MembershipView): PeerId[] {
  const { status, recorded } = view;
  const able = status.membership.learners.filter((peer) => {
    const match = status.progress[peer]?.match ?? 0;
    const willing = ['auto', 'voter'].includes(recorded.get(peer)?.wanted ?? 'gone');
    return willing && isLive(view, peer) && match > 0 && match + caughtUpEntries >= status.lastIndex;
  });
  const sorted = byProgress(view, able);
  const requested = (peer: PeerId) => recorded.get(peer)?.wanted === 'voter';
  const rank = (peer: PeerId) => (isWitness(view, peer) ? 2 : requested(peer) ? 0 : 1);
  return sorted.sort((a, b) => rank(a) - rank(b));
}

const isWitness = ({ recorded }: MembershipView, peer: PeerId) => recorded.get(peer)?.log === 'witness';

function byProgress({ status }: MembershipView, peers: PeerId[]): PeerId[] {
  const match = (peer: PeerId) => status.progress[peer]?.match ?? 0;
  return peers.toSorted((a, b) => match(b) - match(a) || (a < b ? -1 : 1));
}

/** Whether enough of these voters are alive. */
function isSafe(view: MembershipView, voters: readonly PeerId[]): boolean {
  return staysQuorum(view, voters, voters.length);
}

/** Whether `staying` alone are a quorum of `voters` voters. */
function staysQuorum(view: MembershipView, staying: readonly PeerId[], voters: number): boolean {
  return staying.filter((peer) => isLive(view, peer)).length >= majority(voters);
}

const majority = (voters: number) => Math.floor(voters / 2) + 1;
/** The effect of a change on the quorum. `fragile`: it would hold, but no longer survive the loss of any one voter. */
export interface QuorumImpact {
  verdict: 'safe' | 'fragile' | 'fatal';
  voters: number;
  reachable: number;
  needed: number;
}

/** The impact if this peer no longer voted, counting the node that would replace it. */
export function impactWithout(view: MembershipView, peer: PeerId): QuorumImpact {
  const { voters } = view.status.membership;
  if (!voters.includes(peer)) return quorumImpact(view, voters, voters);
  const others = [...view.recorded].filter(
    ([other, { wanted }]) => !voters.includes(other) && ['auto', 'voter'].includes(wanted) && isReachable(view, other),
  );
  const [replacement] = [...candidatesOf(view), ...others.map(([other]) => other)].filter((other) => other !== peer);
  const next = voters.filter((other) => other !== peer);
  return quorumImpact(view, voters, replacement === undefined ? next : [...next, replacement]);
}

/** The impact if this peer voted too. */
export function impactWith(view: MembershipView, peer: PeerId): QuorumImpact {
  const { voters } = view.status.membership;
  return quorumImpact(view, voters, voters.includes(peer) ? voters : [...voters, peer]);
}

function quorumImpact(view: MembershipView, before: readonly PeerId[], after: readonly PeerId[]): QuorumImpact {
  const reachableOf = (voters: readonly PeerId[]) => voters.filter((peer) => isReachable(view, peer)).length;
  const spare = (voters: readonly PeerId[]) => reachableOf(voters) - majority(voters.length);
  const needed = majority(after.length);
  const fragile = spare(after) === 0 && spare(before) > 0;
  const verdict = after.length === 0 || spare(after) < 0 ? 'fatal' : fragile ? 'fragile' : 'safe';
  return { verdict, voters: after.length, reachable: reachableOf(after), needed };
}

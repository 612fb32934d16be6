/** Decides the next state of a rolling reboot. Pure. */

import { listed } from '../../machinery/values/words.ts';
import { claimKeyOf } from '../../machinery/volumes/last-replica.ts';
import { isOnHold, replicaRecordOf } from '../../machinery/volumes/replica-record.ts';
import { type RebootPhase, returnMs } from '../../rpc/messages/reboot.ts';
import type { RebootRecord, Target, Turn } from '../reboot-record.ts';
import {
  type ClusterView,
  cordonObstacle,
  isLeaving,
  isOnlyNode,
  lastReplicaObstacle,
  listedNamesMax,
  type RebootNode,
  rebootOrder,
  shutdownObstacle,
} from './obstacles.ts';

const minute = 60_000;
/**
 * After 'images' the drain begins without them. After 'rebooting' or 'unhealthy' the reboots stop. After 'healthy' the
 * next node follows.
 */
export const timeoutMs = { images: 10 * minute, rebooting: returnMs, unhealthy: 15 * minute, healthy: 10_000 };

export interface Situation extends ClusterView {
  /** The opening of the window, while it is open. */
  window: string | undefined;
  /** What the work of the turn's phase still waits for: images, evictions, or pods that are not ready again. */
  pending: string | undefined;
  /** For how long this leader has seen the turn in this state. */
  waitedMs(state: keyof typeof timeoutMs): number;
  nowMs: number;
}

export const targetOf = ({ id, name, host }: RebootNode): Target[] => (host ? [{ id, name, bootId: host.bootId }] : []);

/** Only the node's own report of another boot proves a reboot. */
const hasRebooted = ({ bootId }: Target, { host }: RebootNode) => host !== undefined && host.bootId !== bootId;

/** Whether no further node may go down. */
export const isCalledOff = (record: RebootRecord, window: string | undefined): boolean =>
  record.request === 'cancel' || (record.window !== undefined && record.window !== window);

/** The node that the reboots keep cordoned. */
export function cordonedIn({ turn }: RebootRecord, view: ClusterView): string | undefined {
  if (!turn || turn.phase === 'preparing' || turn.phase === 'recovering') return undefined;
  const node = view.members.find(({ id }) => id === turn.id);
  return node && !isOnlyNode(node, view) ? turn.name : undefined;
}

/** A new turn has an empty `before`, which the caller fills. */
export function nextRecord(present: RebootRecord, situation: Situation): RebootRecord {
  const record = { ...present, waitingFor: undefined };
  if (record.failure && record.request !== 'cancel') return record;
  return record.turn ? duringTurn(record, record.turn, situation) : betweenTurns(record, situation);
}

function betweenTurns(record: RebootRecord, situation: Situation): RebootRecord {
  const byId = new Map(situation.members.map((node) => [node.id, node]));
  const staying = record.left.flatMap((target) => {
    const node = byId.get(target.id);
    return node ? [{ target, node }] : [];
  });
  const rebooted = staying.filter(({ target, node }) => hasRebooted(target, node));
  const open = staying.filter((entry) => !rebooted.includes(entry));
  const left = open.map(({ target }) => target);
  const updated = { ...record, left, done: [...record.done, ...rebooted.map(({ node }) => node.name)] };

  if (record.request === 'pause' && left.length > 0) return updated;
  if (left.length === 0 || isCalledOff(record, situation.window)) return { ...updated, endedMs: situation.nowMs };

  const candidates = rebootOrder(open.map(({ node }) => node)).filter(({ leads }) => !leads || left.length === 1);
  const next = candidates.find((node) => !cordonObstacle(node, situation));
  const target = left.find(({ id }) => id === next?.id);
  if (!target) return { ...updated, waitingFor: candidates[0] && cordonObstacle(candidates[0], situation) };
  return {
    ...updated,
    left: left.filter((other) => other !== target),
    turn: { ...target, phase: 'preparing', sinceMs: situation.nowMs, before: {} },
  };
}

function duringTurn(record: RebootRecord, turn: Turn, situation: Situation): RebootRecord {
  const { members, pending, waitedMs } = situation;
  const node = members.find(({ id }) => id === turn.id);
  if (!node) return { ...record, turn: undefined };

  const enter = (phase: RebootPhase) =>
    phase === turn.phase ? record : { ...record, turn: { ...turn, phase, sinceMs: situation.nowMs } };
  const waitFor = (waitingFor: string) => ({ ...record, waitingFor });
  const fail = (cause: string) => ({ ...record, failure: { node: turn.name, cause } });
  const { phase, sinceMs: _sinceMs, before: _before, uids: _uids, ...target } = turn;
  const putBack = { ...record, turn: undefined, left: [target, ...record.left] };
  const done = { ...record, turn: undefined, done: [...record.done, turn.name] };

  if (phase === 'recovering') {
    if (record.request === 'cancel') return done;
    const problem = node.isReady ? pending : 'it is not Ready';
    if (problem) return waitedMs('unhealthy') < timeoutMs.unhealthy ? waitFor(problem) : fail(problem);
    const isStable = waitedMs('healthy') >= timeoutMs.healthy;
    const resyncs = resyncsOn(turn.name, situation);
    if (resyncs.length > 0) return waitFor(`replicas resync: ${listed(resyncs, 'and', listedNamesMax)}`);
    return isStable ? done : record;
  }

  // It may hold its order, so even a cancellation waits for it.
  if (phase === 'rebooting') {
    if (record.failure) return putBack;
    const isBooted = hasRebooted(turn, node);
    if (isBooted && node.isReady) return enter('recovering');
    if (waitedMs('rebooting') < timeoutMs.rebooting) return record;
    if (isBooted) return fail('it has rebooted, but is not Ready');
    return fail(
      node.isReady ? `it has not rebooted: ${shutdownObstacle(node, situation) ?? 'see its log'}` : 'it has not returned',
    );
  }

  if (hasRebooted(turn, node)) return enter('rebooting');
  // This uncordons it: the pods of a failed node may need it.
  if (isCalledOff(record, situation.window) || cordonObstacle(node, situation)) return putBack;
  if (phase === 'preparing') {
    if (isOnlyNode(node, situation) || node.isWitness) return enter('drained');
    return pending && waitedMs('images') < timeoutMs.images ? waitFor(pending) : enter('draining');
  }
  const waitingFor = lastReplicaObstacle(node, situation) ?? pending;
  return waitingFor ? { ...enter('draining'), waitingFor } : enter('drained');
}

/** The volumes whose replica on this node lacks writes. One that waits for its owner's decision does not resync. */
function resyncsOn(name: string, { volumes }: ClusterView): string[] {
  return volumes.flatMap((volume) => {
    const replicas = replicaRecordOf(volume);
    return replicas && Object.hasOwn(replicas.behind, name) && !isOnHold(replicas) ? claimKeyOf(volume) : [];
  });
}

/**
 * The reboots that an open window starts after `last` has ended. A node gets one turn in each window, even if its need outlasts
 * the reboot. After a cancellation the window starts no more.
 */
export function windowRecord(
  last: RebootRecord | undefined,
  window: string,
  { members, nodes }: ClusterView,
): Omit<RebootRecord, 'id'> | undefined {
  const earlier = last?.window === window ? last : undefined;
  if (earlier?.request === 'cancel') return undefined;
  const done = earlier?.done ?? [];
  const needy = members.filter(
    ({ name, isReady, host }) => isReady && host?.needsReboot && !host.refusal && !done.includes(name) && !isLeaving(name, nodes),
  );
  return needy.length > 0 ? { window, done, left: rebootOrder(needy).flatMap(targetOf) } : undefined;
}

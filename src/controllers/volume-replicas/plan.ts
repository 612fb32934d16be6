/**
 * Plans the next change to a replicated volume: ending a writer's term, adding a replica or dropping one. Pure. See
 * src/machinery/volumes/replica-record.ts.
 */

import type { ReplicaMove } from '../../machinery/volumes/moving.ts';
import {
  changedReplicaRecord,
  isOnHold,
  type ReplicaRecord,
  type ReplicaRecordChange,
  replicaNodesOf,
} from '../../machinery/volumes/replica-record.ts';
import { type MoveStep, planMove } from './move-plan.ts';
import { nodeForReplica, type ReplicaCandidate } from './placement.ts';

export interface Nodes {
  /** Candidate nodes for replicas. */
  candidates(): readonly ReplicaCandidate[];
  /** How long the node has been unready; 0 if it is ready, infinite without a Node. */
  awayMs(name: string): number;
  /** The node has stopped its at-most-once pods. */
  hasStopped(name: string): boolean;
  /** The node was removed from the cluster. */
  isGone(name: string): boolean;
  isCordoned(name: string): boolean;
}

export interface ReplicatedVolume {
  /** Shared by all volumes of one pod. */
  group: string;
  record: ReplicaRecord;
  /** Capacity and usage. */
  size: number;
  used: number;
  /** How long a node may be down, or a replica stalled, before the replica is rebuilt. */
  replaceAfterMs: number;
  /** See StalledReplicas. */
  stalledMs?: Readonly<Record<string, number>>;
  move?: ReplicaMove | undefined;
  /** The nodes of the pods that use it. */
  usedOn: readonly string[];
  /** A pod that uses it has no node yet, or is about to be created. */
  isAwaited: boolean;
  /** The node where that pod fits, and so needs a replica. */
  neededOn?: string | undefined;
  /** The nodes that are being evacuated. */
  leaving: readonly string[];
}

export type ReplicasStep =
  | { step: 'none' }
  | { step: 'change'; change: ReplicaRecordChange }
  /** Nothing to do before then. */
  | { step: 'wait'; ms: number }
  /** Only `has` replicas are on live nodes, and no other node can take one. */
  | { step: 'lack'; has: number }
  /** The record is unverified or in conflict, so the needed replicas are unknown. */
  | { step: 'hold' }
  /** No in-sync replica is on a live node, so no other one can be built. */
  | { step: 'no-source' }
  /** Only the volume's pods keep it on this node, which is being evacuated. */
  | { step: 'evict'; from: string }
  | { step: 'move'; next: MoveStep };

const none: ReplicasStep = { step: 'none' };

/** `at`: now, as ISO time. */
export function planVolumeReplicas(volume: ReplicatedVolume, nodes: Nodes, at: string): ReplicasStep {
  const { record, replaceAfterMs, usedOn, neededOn, leaving } = volume;
  const { writer, term, current, wanted } = record;
  const to = (change: ReplicaRecordChange): ReplicasStep =>
    changedReplicaRecord(record, change) ? { step: 'change', change } : none;
  if (writer !== undefined && nodes.hasStopped(writer)) return to({ type: 'end', term, equal: false });
  const holders = replicaNodesOf(record);
  const isDown = (name: string) => nodes.awayMs(name) > 0;
  const live = current.filter((name) => !isDown(name));
  // A removed node may rejoin with its disk, and a node that has rejoined may have an empty one. So the replica of a removed node stays in
  // the record until another one has proved to hold the data: it is being written, or enough of them are in sync.
  const isReplaced = live.length >= wanted || (writer !== undefined && live.includes(writer));
  const gone = isReplaced && !isOnHold(record) ? holders.find((node) => nodes.isGone(node)) : undefined;
  if (gone !== undefined) return to({ type: 'drop', node: gone });
  // Otherwise no node would expand, back up or delete the volume, or resync other replicas.
  const [first] = live;
  if (writer === undefined && first !== undefined && first !== current[0]) return to({ type: 'lead', node: first });
  if (isOnHold(record)) return { step: 'hold' };
  if (volume.move) return { step: 'move', next: planMove(record, volume.move, volume.isAwaited || usedOn.length > 0, at) };
  if (first === undefined) return { step: 'no-source' };

  const surplus = surplusOf(volume, nodes);
  if (surplus !== undefined) return to({ type: 'drop', node: surplus });
  if (neededOn !== undefined && !holders.includes(neededOn)) return to({ type: 'place', node: neededOn, at });
  // If the replacements stall too, the cause is not on their nodes.
  const stalledMs = holders.length < 2 * wanted ? volume.stalledMs : undefined;
  const absentMs = (name: string) => stalledMs?.[name] ?? nodes.awayMs(name);
  const retained = holders.filter((name) => absentMs(name) < replaceAfterMs && !leaving.includes(name));
  // A drain waits until a schedulable node has a replica.
  if (retained.length < wanted || !holders.some((name) => isSchedulable(name, nodes))) {
    const candidate = nodeForReplica(volume, holders, nodes.candidates());
    if (candidate !== undefined) return to({ type: 'place', node: candidate, at });
    if (retained.length < wanted) return { step: 'lack', has: retained.length };
  }
  const from = leaving.find((name) => usedOn.includes(name));
  if (from !== undefined && live.filter((name) => !leaving.includes(name)).length >= wanted) return { step: 'evict', from };
  const absent = retained.filter((name) => isDown(name) || stalledMs?.[name] !== undefined);
  const waits = absent.map((name) => replaceAfterMs - absentMs(name));
  return waits.length > 0 ? { step: 'wait', ms: Math.min(...waits) } : none;
}

const isSchedulable = (name: string, nodes: Nodes): boolean => nodes.awayMs(name) === 0 && !nodes.isCordoned(name);

/** A replica that can go because enough others are in sync on live nodes that stay. */
function surplusOf(volume: ReplicatedVolume, nodes: Nodes): string | undefined {
  const { record, usedOn, neededOn, leaving } = volume;
  const { writer, current, wanted } = record;
  const holders = replicaNodesOf(record);
  const live = current.filter((name) => nodes.awayMs(name) === 0);
  const schedulable = holders.filter((name) => isSchedulable(name, nodes));
  // The scheduler may be about to choose any replica, also one that was just built for the pod.
  const keepsSpare = volume.isAwaited && holders.length <= wanted + 1;
  return [...leaving.filter((name) => holders.includes(name)), ...removalOrder(record, nodes)].find((name) => {
    if (name === writer || name === neededOn || (usedOn.includes(name) && live.includes(name))) return false;
    if (live.filter((other) => other !== name && !leaving.includes(other)).length < wanted) return false;
    if (schedulable.length === 1 && schedulable[0] === name) return false;
    return leaving.includes(name) || !keepsSpare;
  });
}

/** Order for dropping replicas: incomplete, furthest behind, on unreachable nodes, on cordoned nodes. */
function removalOrder({ current, behind }: ReplicaRecord, nodes: Nodes): string[] {
  const late = Object.entries(behind).sort(
    ([, a], [, b]) => Number(b.mixed ?? false) - Number(a.mixed ?? false) || Date.parse(a.since) - Date.parse(b.since),
  );
  const worth = (name: string) => (nodes.awayMs(name) > 0 ? 0 : nodes.isCordoned(name) ? 1 : 2);
  return [...late.map(([name]) => name), ...current.toReversed().sort((a, b) => worth(a) - worth(b))];
}

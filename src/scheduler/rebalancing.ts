/**
 * Picks the next pod to move to a new or recovered node: one whose replacement the scheduler would put there, with a clear gain
 * in spread or load. Pure: trial changes are undone before it returns.
 */

import type { Pod } from '../machinery/kinds/types.ts';
import { isReady } from '../machinery/objects/conditions.ts';
import type { NodeState } from './node-state.ts';
import { type PodNeeds, priorityOf } from './pod-needs.ts';
import { schedule } from './schedule.ts';
import type { Snapshot } from './types.ts';

export interface Move {
  pod: Pod;
  to: string;
  /** The gain, as in the event. */
  why: string;
}

/** `unsettled`: a group of pods is not complete at the moment, and may be moved later. */
export type NextMove = Move | 'unsettled' | undefined;

export interface RebalancingLimits {
  /** Nodes that have joined or recovered, in that order. */
  arrived: ReadonlySet<string>;
  /** uids of pods that could not be moved. */
  spared: ReadonlySet<string>;
}

/** Minimum load difference (0 to 1) between source and target node. */
const loadGainMin = 0.25;
/** Pods tried per round, highest gain first. */
const trialsMax = 50;
/** Kubernetes' own pods have this priority and more. */
const systemPriority = 2_000_000_000;
/** Controllers that replace a pod anywhere at once. A StatefulSet's pod must be gone first, and a Job's loses its work. */
const replacing = ['ReplicaSet', 'ReplicationController'];
/** cluster-autoscaler's annotation for pods that must not be moved. */
const safeToEvict = 'cluster-autoscaler.kubernetes.io/safe-to-evict';

interface Candidate {
  needs: PodNeeds;
  from: NodeState;
  targets: readonly NodeState[];
  gain: number;
}

export function nextMove(cluster: Snapshot, { arrived, spared }: RebalancingLimits): NextMove {
  const arrivals = [...arrived].flatMap((name) => cluster.byName.get(name) ?? []);
  if (arrivals.length === 0) return undefined;
  const unsettled = unsettledOwners(cluster);
  const candidates: Candidate[] = [];
  let waits = false;
  for (const from of cluster.nodes) {
    // A drain can fill a node that has just arrived. Its pods move only to later arrivals, so never back and forth.
    const targets = arrivals.slice(arrivals.indexOf(from) + 1);
    if (targets.length === 0) continue;
    const leastLoad = Math.min(...targets.map(loadOf));
    for (const needs of from.pods()) {
      const siblings = cluster.placed.ownedBy(needs.owner ?? '');
      if (!siblings || !isMovable(needs, siblings) || spared.has(needs.pod.metadata.uid ?? '')) continue;
      const spread = (siblings.get(from.name) ?? 0) - Math.min(...targets.map(({ name }) => siblings.get(name) ?? 0));
      const load = loadOf(from) - leastLoad;
      if (spread < 2 && load < loadGainMin) continue;
      if (unsettled.has(needs.owner ?? '')) waits = true;
      else candidates.push({ needs, from, targets, gain: spread + load });
    }
  }
  candidates.sort((a, b) => b.gain - a.gain || priorityOf(a.needs.pod) - priorityOf(b.needs.pod));
  for (const candidate of candidates.slice(0, trialsMax)) {
    const move = tryMove(candidate, cluster);
    if (move) return move;
  }
  return waits ? 'unsettled' : undefined;
}

/** The load by cpu or memory, whichever is fuller. */
function loadOf({ assumed, allocatable }: NodeState): number {
  return Math.max(assumed.cpuMilli / (allocatable.cpuMilli || 1), assumed.memoryBytes / (allocatable.memoryBytes || 1));
}

/** Controllers with an unready or terminating pod. Those with unscheduled pods are found through the queue. */
function unsettledOwners({ nodes }: Snapshot): ReadonlySet<string> {
  const owners = new Set<string>();
  for (const node of nodes) {
    for (const { owner, pod } of node.pods()) {
      if (owner && (!isReady(pod) || pod.metadata.deletionTimestamp)) owners.add(owner);
    }
  }
  return owners;
}

/** Whether a sibling can serve meanwhile, no local data is lost, and the pod is not marked to stay. */
function isMovable({ pod }: PodNeeds, siblings: ReadonlyMap<string, number>): boolean {
  const { ownerReferences, annotations } = pod.metadata;
  const kind = ownerReferences?.find(({ controller }) => controller)?.kind ?? '';
  const hasData = pod.spec?.volumes?.some(
    ({ emptyDir, hostPath, persistentVolumeClaim, ephemeral }) => emptyDir || hostPath || persistentVolumeClaim || ephemeral,
  );
  if (!replacing.includes(kind) || hasData || annotations?.[safeToEvict] === 'false') return false;
  if (priorityOf(pod) >= systemPriority) return false;
  let count = 0;
  for (const onNode of siblings.values()) count += onNode;
  return count > 1;
}

/** Computes where the scheduler would put another pod like this one, if this one were gone. */
function tryMove({ needs, from, targets }: Candidate, cluster: Snapshot): Move | undefined {
  const { pod, owner = '' } = needs;
  const before = { load: loadOf(from), siblings: cluster.placed.ownedBy(owner)?.get(from.name) ?? 0 };
  from.remove(pod.metadata.uid ?? '');
  cluster.placed.change(needs, from.name, -1);
  const { node: name = '' } = schedule(needs, cluster, () => 0);
  cluster.placed.change(needs, from.name, 1);
  from.add(pod.metadata.uid ?? '', needs);
  const to = cluster.byName.get(name);
  if (!to || !targets.includes(to)) return undefined;
  const siblings = cluster.placed.ownedBy(owner)?.get(name) ?? 0;
  if (before.siblings - siblings >= 2) {
    const why = `node ${from.name} runs ${before.siblings} pods of the same controller, node ${name} runs ${siblings}`;
    return { pod, to: name, why };
  }
  if (before.load - loadOf(to) < loadGainMin || siblings >= before.siblings) return undefined;
  const percent = (load: number) => `${Math.round(100 * load)} %`;
  const why = `pod requests are at ${percent(before.load)} on node ${from.name} and ${percent(loadOf(to))} on node ${name}`;
  return { pod, to: name, why };
}

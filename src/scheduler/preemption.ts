/**
 * Chooses lower-priority victims so that an unschedulable pod fits. Prefers the node with the fewest disruption budget
 * violations, then the least important victims, then the fewest. Pure: pods removed for a trial are restored before it returns.
 */

import type { Random } from '../lib/random.ts';
import type { PodDisruptionBudget } from '../machinery/kinds/kind-types.ts';
import type { Pod } from '../machinery/kinds/types.ts';
import { conditionOf } from '../machinery/objects/conditions.ts';
import { labelSelectorMatches } from '../machinery/objects/selectors.ts';
import { type Checks, nominatedNode, prepareChecks } from './checks.ts';
import { countReasons } from './explain.ts';
import type { NodeState } from './node-state.ts';
import { type PodNeeds, priorityOf } from './pod-needs.ts';
import type { Decision, Failure, Snapshot } from './types.ts';

export interface Preemption {
  node: string;
  victims: readonly Pod[];
}

interface Candidate extends Preemption {
  /** Victims that a disruption budget protects. */
  violations: number;
}

export interface NoPreemption {
  /** The reason, as in the event. */
  why: string;
  /** The node where preemption is already in progress. */
  waitsFor?: string;
}

/** Returns a superset of the budgets that select the pod. */
export type BudgetsOf = (pod: Pod) => readonly PodDisruptionBudget[];

/** The rest of a large cluster is not tried after this many candidates. */
const candidatesMin = 100;

export function preempt(
  needs: PodNeeds,
  cluster: Snapshot,
  { nodes }: Decision,
  budgetsOf: BudgetsOf,
  random: Pick<Random, 'int'>,
): Preemption | NoPreemption {
  const failures = new Map(nodes.map(({ node, failure }) => [node, failure]));
  const ineligible = whyIneligible(needs.pod, cluster, failures);
  if (ineligible) return ineligible;
  const open = cluster.nodes.filter(({ name }) => failures.has(name) && failures.get(name)?.unresolvable !== true);
  const checks = prepareChecks(needs, cluster);
  const reasons: Failure[] = Array(nodes.length - open.length).fill(notHelpful);
  const candidates: Candidate[] = [];
  const enough = Math.max(candidatesMin, nodes.length / 10);
  const offset = open.length > 0 ? random.int(open.length) : 0;
  for (let index = 0; index < open.length && !('reasons' in checks); index++) {
    const tried = tryNode(needs.pod, open[(offset + index) % open.length] as NodeState, checks, budgetsOf);
    if ('reasons' in tried) reasons.push(tried);
    else candidates.push(tried);
    if (candidates.length >= enough && candidates.some(({ violations }) => violations === 0)) break;
  }
  return cheapest(candidates) ?? { why: `0/${nodes.length} nodes are available: ${countReasons(reasons)}.` };
}

const notHelpful: Failure = { filter: 'Preemption', reasons: ['Preemption is not helpful for scheduling'] };
const noVictims: Failure = { filter: 'Preemption', reasons: ['No preemption victims found for incoming pod'] };

function whyIneligible(
  pod: Pod,
  cluster: Snapshot,
  failures: ReadonlyMap<string, Failure | undefined>,
): NoPreemption | undefined {
  if (pod.spec?.preemptionPolicy === 'Never') return { why: 'not eligible due to preemptionPolicy=Never.' };
  const nominated = nominatedNode(pod, cluster);
  if (!nominated || failures.get(nominated.name)?.unresolvable) return undefined;
  for (const { pod: other } of nominated.pods()) {
    if (priorityOf(other) >= priorityOf(pod) || !isPreempted(other)) continue;
    return { why: 'not eligible due to a terminating pod on the nominated node.', waitsFor: nominated.name };
  }
  return undefined;
}

function isPreempted(pod: Pod): boolean {
  return pod.metadata.deletionTimestamp !== undefined && conditionOf(pod, 'DisruptionTarget')?.reason === 'PreemptionByScheduler';
}

/** Removes all possible victims, then adds back those that can stay: first those that a budget protects, then the most important ones. */
function tryNode(pod: Pod, node: NodeState, checks: Checks, budgetsOf: BudgetsOf): Candidate | Failure {
  const lesser = [...node.pods()].filter((other) => priorityOf(other.pod) < priorityOf(pod));
  if (lesser.length === 0) return noVictims;
  lesser.sort(byImportance);
  const take = (other: PodNeeds) => {
    node.remove(other.pod.metadata.uid ?? '');
    checks.moved(other, node, -1);
  };
  const putBack = (other: PodNeeds) => {
    node.add(other.pod.metadata.uid ?? '', other);
    checks.moved(other, node, 1);
  };
  lesser.forEach(take);
  const failure = checks.test(node);
  if (failure) {
    lesser.forEach(putBack);
    return failure;
  }
  const protectedOnes = protectedBy(budgetsOf, lesser);
  const victims: PodNeeds[] = [];
  for (const other of [...protectedOnes, ...lesser.filter((each) => !protectedOnes.has(each))]) {
    putBack(other);
    if (!checks.test(node)) continue;
    take(other);
    victims.push(other);
  }
  victims.forEach(putBack);
  if (victims.length === 0) return noVictims;
  const violations = victims.filter((each) => protectedOnes.has(each)).length;
  return { node: node.name, victims: victims.sort(byImportance).map((each) => each.pod), violations };
}

/** Higher priority first, then the oldest. */
function byImportance({ pod: a }: PodNeeds, { pod: b }: PodNeeds): number {
  return priorityOf(b) - priorityOf(a) || startMs(a) - startMs(b);
}

function startMs({ status }: Pod): number {
  return status?.startTime ? Date.parse(status.startTime) : Number.MAX_SAFE_INTEGER;
}

/** The pods whose eviction, in this order, would exceed their disruption budgets. */
function protectedBy(budgetsOf: BudgetsOf, pods: readonly PodNeeds[]): ReadonlySet<PodNeeds> {
  const beyond = new Set<PodNeeds>();
  const evicted = new Map<PodDisruptionBudget, number>();
  for (const needs of pods) {
    const { namespace, name, labels } = needs.pod.metadata;
    for (const budget of budgetsOf(needs.pod)) {
      const { metadata, spec, status } = budget;
      if (namespace !== metadata.namespace || !labels || !labelSelectorMatches(spec?.selector, labels)) continue;
      if (status?.disruptedPods?.[name]) continue;
      const count = (evicted.get(budget) ?? 0) + 1;
      evicted.set(budget, count);
      if (count > (status?.disruptionsAllowed ?? 0)) beyond.add(needs);
    }
  }
  return beyond;
}

function cheapest(candidates: readonly Candidate[]): Candidate | undefined {
  const costs = candidates.map((candidate) => ({ candidate, cost: costOf(candidate) }));
  costs.sort(({ cost: a }, { cost: b }) => {
    const index = a.findIndex((amount, at) => amount !== b[at]);
    return index < 0 ? 0 : (a[index] as number) - (b[index] as number);
  });
  return costs[0]?.candidate;
}

/** Numbers that are compared in order. If all else is equal, the youngest victims are chosen. */
function costOf({ violations, victims }: Candidate): number[] {
  const highest = priorityOf(victims[0] as Pod);
  // Priorities are shifted to positive numbers, so that more victims always cost more.
  const sum = victims.reduce((total, pod) => total + priorityOf(pod) + 2 ** 31, 0);
  const earliest = Math.min(...victims.filter((pod) => priorityOf(pod) === highest).map(startMs));
  return [violations, highest, sum, victims.length, -earliest];
}

import { ownProperty } from '../../lib/collections/own-property.ts';
import type { NodeState } from '../node-state.ts';
import type { PodNeeds } from '../pod-needs.ts';
import { type PodRule, selectsPod } from '../pod-rules.ts';
import { TopologySums } from '../topology.ts';
import type { Check, Failure, Filter, Snapshot } from '../types.ts';

const failureOf = (type: 'affinity-unmet' | 'anti-affinity-unmet' | 'kept-off', reason: string): Failure => ({
  filter: 'InterPodAffinity',
  reasons: [reason],
  cause: { type },
});
const noneNear: Failure = { ...failureOf('affinity-unmet', "node(s) didn't match pod affinity rules"), unresolvable: true };
const unwantedNear = failureOf('anti-affinity-unmet', "node(s) didn't match pod anti-affinity rules");
const unwelcome = failureOf('kept-off', "node(s) didn't satisfy existing pods anti-affinity rules");

/** Checks required affinity and anti-affinity between pods: that of the pod, and the anti-affinity of pods that are already there. */
export const interPodAffinity: Filter = {
  name: 'InterPodAffinity',
  retryOn: ['pod-placed', 'pod-gone', 'pod-labels', 'node-labels', 'node-gone', 'namespace-labels'],
  prepare(needs, cluster) {
    const required = needs.rules.filter(({ weight }) => weight === undefined);
    const near = required.filter(({ kind }) => kind === 'affinity');
    const far = required.filter(({ kind }) => kind === 'antiAffinity');
    const sums = { near: new TopologySums(), far: new TopologySums(), keptOff: new TopologySums() };
    for (const { rule, byNode } of cluster.placed.rulesAbout(needs)) {
      if (isRequiredApart(rule)) sums.keptOff.addAll(rule.topologyKey, byNode, cluster);
    }
    if (required.length > 0) sumPods(near, far, sums, cluster);
    else if (sums.keptOff.isEmpty && !hasNominatedAntiAffinity(cluster)) return undefined;
    return affinityCheck(needs, cluster, near, far, sums);
  },
};

interface Sums {
  /** Pods that match all of the pod's affinity rules. */
  near: TopologySums;
  /** Pods that match one of the pod's anti-affinity rules. */
  far: TopologySums;
  /** Pods with an anti-affinity rule that matches this pod. */
  keptOff: TopologySums;
}

function affinityCheck(
  { pod }: PodNeeds,
  { namespaceLabels }: Snapshot,
  near: readonly PodRule[],
  far: readonly PodRule[],
  sums: Sums,
): Check {
  const isItsOwnNeighbour = near.every((rule) => selectsPod(rule, pod, namespaceLabels));

  /** The first pod of a group with affinity to itself may go anywhere, since there is no other to join. */
  function hasNeighbours(node: NodeState): boolean {
    if (near.every(({ topologyKey }) => sums.near.get(topologyKey, node) > 0)) return true;
    if (!isItsOwnNeighbour || !sums.near.isEmpty) return false;
    return near.every(({ topologyKey }) => ownProperty(node.node.metadata.labels, topologyKey) !== undefined);
  }

  return {
    test(node) {
      if (!hasNeighbours(node)) return noneNear;
      if (sums.far.total(node) > 0) return unwantedNear;
      return sums.keptOff.total(node) > 0 ? unwelcome : undefined;
    },
    moved(other, node, by) {
      const isSelected = (rule: PodRule) => selectsPod(rule, other.pod, namespaceLabels);
      if (near.length > 0 && near.every(isSelected)) for (const key of keysOf(near)) sums.near.add(key, node, by);
      for (const rule of far) if (isSelected(rule)) sums.far.add(rule.topologyKey, node, by);
      for (const rule of other.rules) {
        if (isRequiredApart(rule) && selectsPod(rule, pod, namespaceLabels)) sums.keptOff.add(rule.topologyKey, node, by);
      }
    },
  };
}

function isRequiredApart({ kind, weight }: PodRule): boolean {
  return kind === 'antiAffinity' && weight === undefined;
}

/** Nominated pods are not in the sums yet. Without the check, replacements of their victims would be preempted again and again. */
function hasNominatedAntiAffinity({ nominated }: Snapshot): boolean {
  return nominated.values().some((pods) => pods.some(({ rules }) => rules.some(isRequiredApart)));
}

function sumPods(near: readonly PodRule[], far: readonly PodRule[], sums: Sums, cluster: Snapshot): void {
  const { placed } = cluster;
  const [first, ...others] = near.map((rule) => placed.selectedBy(rule));
  for (const group of first ?? []) {
    if (!others.every((groups) => groups.includes(group))) continue;
    for (const key of keysOf(near)) sums.near.addAll(key, group.byNode, cluster);
  }
  for (const rule of far) {
    for (const { byNode } of placed.selectedBy(rule)) sums.far.addAll(rule.topologyKey, byNode, cluster);
  }
}

/** The keys without duplicates, so that two rules for one topology do not count a pod twice. */
function keysOf(rules: readonly PodRule[]): ReadonlySet<string> {
  return new Set(rules.map(({ topologyKey }) => topologyKey));
}

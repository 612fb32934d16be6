/** Scores nodes for spreading: by the pod's soft constraints, otherwise by same-controller pods per zone and node. */

import { ownProperty } from '../../lib/collections/own-property.ts';
import { isInAll, type SpreadConstraint, selectedPods, spreadConstraints } from '../filters/spread-constraints.ts';
import type { NodeState } from '../node-state.ts';
import type { PodNeeds } from '../pod-needs.ts';
import { TopologySums } from '../topology.ts';
import type { Score, Snapshot } from '../types.ts';

const zone = 'topology.kubernetes.io/zone';

export const spread: Score = (needs, nodes, cluster) => {
  const constraints = spreadConstraints(needs, 'ScheduleAnyway', cluster);
  return constraints.length > 0 ? byConstraints(constraints, needs, nodes, cluster) : byOwner(needs, nodes, cluster);
};

/** Higher with fewer pods of the same controller, relative to the fullest zone and node. Zones count twice. */
function byOwner({ owner }: PodNeeds, nodes: readonly NodeState[], cluster: Snapshot): number[] | undefined {
  const siblings = owner ? cluster.placed.ownedBy(owner) : undefined;
  if (!siblings) return undefined;
  const onNodes = pointsFor(nodes.map(({ name }) => siblings.get(name) ?? 0));
  const zones = new TopologySums();
  zones.addAll(zone, siblings, cluster);
  if (zones.isEmpty) return onNodes;

  // A node without a zone counts as part of the emptiest one. As a zone of its own, it would attract most replicas.
  const counts = nodes.map((node) => (node.node.metadata.labels?.[zone] === undefined ? undefined : zones.get(zone, node)));
  const known = counts.filter((count) => count !== undefined);
  const least = Math.min(...known);
  if (known.every((count) => count === least)) return onNodes;

  const inZones = pointsFor(counts.map((count) => count ?? least));
  return onNodes.map((points, index) => (points + 2 * (inZones[index] as number)) / 3);
}

function pointsFor(counts: readonly number[]): number[] {
  const most = Math.max(...counts);
  return counts.map((count) => (most === 0 ? 100 : (100 * (most - count)) / most));
}

/** A pod counts more among many domains, since there are few pods in each. Nodes outside of the topology get no points. */
function byConstraints(
  constraints: readonly SpreadConstraint[],
  { pod }: PodNeeds,
  nodes: readonly NodeState[],
  cluster: Snapshot,
): number[] {
  const keys = constraints.map(({ topologyKey }) => topologyKey);
  const isLabelled = ({ node }: NodeState) => isInAll(keys, node);
  const loads = nodes.map(() => 0);
  for (const constraint of constraints) {
    const { topologyKey, maxSkew } = constraint;
    const selected = selectedPods(constraint, pod.metadata.namespace ?? '', cluster.placed);
    const sums = new TopologySums();
    for (const [name, count] of selected) {
      const node = cluster.byName.get(name);
      if (node && isLabelled(node) && constraint.includes(node.node)) sums.add(topologyKey, node, count);
    }
    const domains = new Set(nodes.filter(isLabelled).map(({ node }) => ownProperty(node.metadata.labels, topologyKey)));
    for (const [index, node] of nodes.entries()) {
      loads[index] = (loads[index] ?? 0) + sums.get(topologyKey, node) * Math.log(domains.size + 2) + maxSkew - 1;
    }
  }
  const counted = loads.filter((_, index) => isLabelled(nodes[index] as NodeState));
  const [least, most] = [Math.min(...counted), Math.max(...counted)];
  return nodes.map((node, index) => {
    if (!isLabelled(node)) return 0;
    return most === 0 ? 100 : (100 * (most + least - (loads[index] as number))) / most;
  });
}

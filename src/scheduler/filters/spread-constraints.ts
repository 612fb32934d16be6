/** Converts a pod's topology spread constraints to the form that filter and score use. Pure. */
import { ownProperty } from '../../lib/collections/own-property.ts';
import type { LabelSelector, Node, Pod, PodSpec } from '../../machinery/kinds/types.ts';
import { labelSelectorMatches } from '../../machinery/objects/selectors.ts';
import { withLabelsOf } from '../../machinery/pods/label-keys.ts';
import { toleratesAll } from '../../machinery/pods/tolerations.ts';
import type { CountByNode, PlacedPods } from '../placed-pods.ts';
import type { PodNeeds } from '../pod-needs.ts';
import type { Snapshot } from '../types.ts';
import { hasNodeAffinity, matchesNodeAffinity } from './node-affinity.ts';
import { isBlockingTaint } from './taint-toleration.ts';

type Constraint = NonNullable<PodSpec['topologySpreadConstraints']>[number];

export interface SpreadConstraint {
  topologyKey: string;
  maxSkew: number;
  minDomains: number;
  selector: LabelSelector | undefined;
  /** For cluster defaults: the uid of the controller whose pods are spread, regardless of labels. */
  owner?: string;
  /** Whether the node counts, with its pods and its domain. */
  includes(node: Node): boolean;
  /** Whether it includes every node. */
  includesAll: boolean;
}

/** The pod's own; if it has none, the cluster's defaults. */
export function spreadConstraints(
  { pod, owner }: PodNeeds,
  when: Constraint['whenUnsatisfiable'],
  { defaultSpread }: Snapshot,
): SpreadConstraint[] {
  const own = pod.spec?.topologySpreadConstraints ?? [];
  const applies = ({ whenUnsatisfiable }: { whenUnsatisfiable: string }) => whenUnsatisfiable === when;
  if (own.length > 0) return own.filter(applies).map((constraint) => constraintOf(pod, constraint));
  if (owner === undefined) return [];
  return defaultSpread.filter(applies).map((constraint) => ({ ...constraintOf(pod, constraint), owner }));
}

/** Whether the pod is one of those that are spread. */
export function selects({ owner, selector }: SpreadConstraint, needs: PodNeeds): boolean {
  return owner === undefined ? labelSelectorMatches(selector, needs.pod.metadata.labels) : needs.owner === owner;
}

function constraintOf(pod: Pod, constraint: Constraint): SpreadConstraint {
  const { topologyKey, maxSkew, minDomains = 1, labelSelector, matchLabelKeys } = constraint;
  const { nodeAffinityPolicy = 'Honor', nodeTaintsPolicy = 'Ignore' } = constraint;
  const selector = withLabelsOf(pod.metadata.labels, labelSelector, matchLabelKeys, 'In');
  return {
    topologyKey,
    maxSkew,
    minDomains,
    selector,
    includesAll: nodeTaintsPolicy !== 'Honor' && (nodeAffinityPolicy !== 'Honor' || !hasNodeAffinity(pod)),
    includes(node) {
      if (nodeAffinityPolicy === 'Honor' && !matchesNodeAffinity(pod, node)) return false;
      if (nodeTaintsPolicy !== 'Honor') return true;
      return !node.spec?.taints?.some((taint) => isBlockingTaint(taint) && !toleratesAll(pod.spec?.tolerations, taint));
    },
  };
}

/** The selected pods of the namespace, by node. Pods that are being deleted do not count. */
export function selectedPods({ selector, owner }: SpreadConstraint, namespace: string, placed: PlacedPods): CountByNode {
  if (owner !== undefined) return placed.ownedBy(owner) ?? new Map();
  const groups = placed.selected(namespace, selector).filter(({ leaving }) => !leaving);
  if (groups.length === 1) return (groups[0] as { byNode: CountByNode }).byNode;
  const selected = new Map<string, number>();
  for (const { byNode } of groups) {
    for (const [name, count] of byNode) selected.set(name, (selected.get(name) ?? 0) + count);
  }
  return selected;
}

export function isInAll(topologyKeys: readonly string[], { metadata }: Node): boolean {
  return topologyKeys.every((key) => ownProperty(metadata.labels, key) !== undefined);
}

/** The domains of the nodes that the constraint includes and that have labels for all topologies. */
export function domainsOf(constraint: SpreadConstraint, topologyKeys: readonly string[], cluster: Snapshot): ReadonlySet<string> {
  const { topologyKey } = constraint;
  const key = JSON.stringify([topologyKey, ...topologyKeys]);
  const known = constraint.includesAll ? cluster.domains.get(key) : undefined;
  if (known) return known;
  const domains = new Set<string>();
  for (const { node } of cluster.nodes) {
    if (isInAll(topologyKeys, node) && constraint.includes(node))
      domains.add(ownProperty(node.metadata.labels, topologyKey) ?? '');
  }
  if (constraint.includesAll) cluster.domains.set(key, domains);
  return domains;
}

/**
 * Groups the pods on nodes for rules between pods: by labels, by the rules that they have themselves, and by controller. Replicas are
 * alike, so a rule checks a few hundred groups instead of thousands of pods. Results of selectors are cached until a group appears or
 * disappears, because replicas request the same ones.
 */

import type { LabelSelector } from '../machinery/kinds/types.ts';
import { labelSelectorMatches } from '../machinery/objects/selectors.ts';
import type { PodNeeds } from './pod-needs.ts';
import { coversNamespace, type Labels, type PodRule, selectsPod } from './pod-rules.ts';

export type CountByNode = ReadonlyMap<string, number>;

interface PodGroup {
  namespace: string;
  labels: Labels | undefined;
  /** The pods are terminating. */
  leaving: boolean;
  byNode: Map<string, number>;
}

interface RuleGroup {
  rule: PodRule;
  byNode: Map<string, number>;
}

/** The most cached results of one kind. When there are more, all are dropped. */
const responsesMax = 1_000;

export class PlacedPods {
  readonly #byNamespace = new Map<string, Map<string, PodGroup>>();
  readonly #byRule = new Map<string, RuleGroup>();
  readonly #byOwner = new Map<string, { byNode: Map<string, number> }>();
  readonly #namespaceLabels: ReadonlyMap<string, Labels>;
  readonly #selected = new Map<string, readonly Readonly<PodGroup>[]>();
  readonly #selecting = new Map<string, readonly Readonly<RuleGroup>[]>();

  constructor(namespaceLabels: ReadonlyMap<string, Labels>) {
    this.#namespaceLabels = namespaceLabels;
  }

  /** Adds a pod to a node (1) or removes it (-1). */
  change({ pod, labelsKey, rules, owner }: PodNeeds, nodeName: string, by: 1 | -1): void {
    const { namespace = '', labels, deletionTimestamp } = pod.metadata;
    const leaving = deletionTimestamp !== undefined;
    const groups = this.#byNamespace.getOrInsertComputed(namespace, () => new Map<string, PodGroup>());
    const create = () => ({ namespace, labels, leaving, byNode: new Map() });
    if (count(groups, labelsKey, create, nodeName, by)) this.#selected.clear();
    if (groups.size === 0) this.#byNamespace.delete(namespace);
    for (const rule of rules) {
      if (count(this.#byRule, rule.key, () => ({ rule, byNode: new Map() }), nodeName, by)) this.#selecting.clear();
    }
    if (owner && !leaving) count(this.#byOwner, owner, () => ({ byNode: new Map() }), nodeName, by);
  }

  namespacesChanged(): void {
    this.#selected.clear();
    this.#selecting.clear();
  }

  /** A controller's pods, by its uid, except terminating ones, which get replaced. */
  ownedBy(owner: string): CountByNode | undefined {
    return this.#byOwner.get(owner)?.byNode;
  }

  selected(namespace: string, selector: LabelSelector | undefined): readonly Readonly<PodGroup>[] {
    return responded(this.#selected, `${namespace} ${JSON.stringify(selector)}`, () =>
      [...(this.#byNamespace.get(namespace)?.values() ?? [])].filter(({ labels }) => labelSelectorMatches(selector, labels)),
    );
  }

  selectedBy(rule: PodRule): readonly Readonly<PodGroup>[] {
    return responded(this.#selected, rule.key, () =>
      [...this.#byNamespace.keys()]
        .filter((namespace) => coversNamespace(rule, namespace, this.#namespaceLabels))
        .flatMap((namespace) => this.selected(namespace, rule.selector)),
    );
  }

  /** The rules of other pods that select this one, with the pods that have them. */
  rulesAbout({ pod, labelsKey }: PodNeeds): readonly Readonly<RuleGroup>[] {
    return responded(this.#selecting, `${pod.metadata.namespace} ${labelsKey}`, () =>
      [...this.#byRule.values()].filter(({ rule }) => selectsPod(rule, pod, this.#namespaceLabels)),
    );
  }
}

function responded<T>(known: Map<string, T>, key: string, respond: () => T): T {
  let found = known.get(key);
  if (found === undefined) {
    found = respond();
    if (known.size >= responsesMax) known.clear();
    known.set(key, found);
  }
  return found;
}

/** Returns whether a group has appeared or disappeared. */
function count<Group extends { byNode: Map<string, number> }>(
  groups: Map<string, Group>,
  key: string,
  create: () => Group,
  nodeName: string,
  by: 1 | -1,
): boolean {
  const known = groups.get(key);
  const group = known ?? create();
  const left = (group.byNode.get(nodeName) ?? 0) + by;
  if (left > 0) group.byNode.set(nodeName, left);
  else group.byNode.delete(nodeName);
  if (group.byNode.size > 0) groups.set(key, group);
  else groups.delete(key);
  return known === undefined || group.byNode.size === 0;
}

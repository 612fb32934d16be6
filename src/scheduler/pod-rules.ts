/** Converts the terms of pod affinity and anti-affinity to one form. Pure. */

import type { LabelSelector, Pod, PodSpec } from '../machinery/kinds/types.ts';
import { labelSelectorMatches } from '../machinery/objects/selectors.ts';
import { selectorOf } from '../machinery/pods/label-keys.ts';

type PodAffinity = NonNullable<NonNullable<PodSpec['affinity']>['podAffinity']>;
type Term = NonNullable<PodAffinity['requiredDuringSchedulingIgnoredDuringExecution']>[number];
export type Labels = Record<string, string>;

export interface PodRule {
  /** Equal rules have equal keys. */
  key: string;
  kind: 'affinity' | 'antiAffinity';
  /** Absent for required rules. */
  weight?: number;
  topologyKey: string;
  namespaces: readonly string[];
  namespaceSelector?: LabelSelector;
  selector?: LabelSelector;
}

const none: readonly PodRule[] = [];

export function podRules(pod: Pod): readonly PodRule[] {
  const { podAffinity, podAntiAffinity } = pod.spec?.affinity ?? {};
  if (!podAffinity && !podAntiAffinity) return none;
  return [...rulesOf(pod, 'affinity', podAffinity), ...rulesOf(pod, 'antiAffinity', podAntiAffinity)];
}

function rulesOf(pod: Pod, kind: PodRule['kind'], affinity: PodAffinity | undefined): PodRule[] {
  const required = affinity?.requiredDuringSchedulingIgnoredDuringExecution ?? [];
  const preferred = affinity?.preferredDuringSchedulingIgnoredDuringExecution ?? [];
  return [
    ...required.map((term) => ruleOf(pod, term, { kind })),
    ...preferred.map(({ weight, podAffinityTerm }) => ruleOf(pod, podAffinityTerm, { kind, weight })),
  ];
}

function ruleOf({ metadata }: Pod, term: Term, head: Pick<PodRule, 'kind' | 'weight'>): PodRule {
  const { topologyKey, namespaces = [], namespaceSelector } = term;
  const { namespace = '', labels } = metadata;
  // A stored pod may lack its own labels in the selector.
  const selector = selectorOf(term, labels);
  const rule = {
    ...head,
    topologyKey,
    namespaces: namespaces.length > 0 || namespaceSelector ? namespaces : [namespace],
    ...(namespaceSelector ? { namespaceSelector } : {}),
    ...(selector ? { selector } : {}),
  };
  return { ...rule, key: JSON.stringify(rule) };
}

/** Whether the rule applies to pods of this namespace. `namespaceLabels` are those of all namespaces. */
export function coversNamespace(
  { namespaces, namespaceSelector }: PodRule,
  namespace: string,
  namespaceLabels: ReadonlyMap<string, Labels>,
): boolean {
  if (namespaces.includes(namespace)) return true;
  return namespaceSelector !== undefined && labelSelectorMatches(namespaceSelector, namespaceLabels.get(namespace));
}

export function selectsPod(rule: PodRule, { metadata }: Pod, namespaceLabels: ReadonlyMap<string, Labels>): boolean {
  return labelSelectorMatches(rule.selector, metadata.labels) && coversNamespace(rule, metadata.namespace ?? '', namespaceLabels);
}

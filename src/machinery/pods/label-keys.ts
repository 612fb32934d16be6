/** `matchLabelKeys` and `mismatchLabelKeys`: selectors that take values from the pod's own labels. Pure. */
import { ownProperty } from '../../lib/collections/own-property.ts';
import type { LabelSelector, Pod, PodSpec } from '../kinds/types.ts';

type PodAffinity = NonNullable<NonNullable<PodSpec['affinity']>['podAffinity']>;
type Term = NonNullable<PodAffinity['requiredDuringSchedulingIgnoredDuringExecution']>[number];
type Labels = Record<string, string> | undefined;

/** Validation refuses a longer label afterwards, and should not have to read many copies of it. */
const labelValueLengthMax = 63;

/**
 * Narrows the selector to pods whose values for these keys match (In) or differ from (NotIn) the pod's own. Skips keys that the
 * pod lacks and requirements that the selector already has.
 */
export function withLabelsOf(
  labels: Labels,
  selector: LabelSelector | undefined,
  keys: readonly string[] | undefined,
  operator: 'In' | 'NotIn',
): LabelSelector | undefined {
  if (!selector || !keys?.length) return selector;
  const existing = selector.matchExpressions ?? [];
  const required = new Set(
    existing.filter((each) => each.operator === operator).map(({ key, values }) => JSON.stringify([key, values?.join()])),
  );
  const added = keys.flatMap((key) => {
    const value = ownProperty(labels, key);
    if (value === undefined || value.length > labelValueLengthMax) return [];
    return required.has(JSON.stringify([key, value])) ? [] : [{ key, operator, values: [value] }];
  });
  return added.length === 0 ? selector : { ...selector, matchExpressions: [...existing, ...added] };
}

export function selectorOf({ labelSelector, matchLabelKeys, mismatchLabelKeys }: Term, labels: Labels): Term['labelSelector'] {
  return withLabelsOf(labels, withLabelsOf(labels, labelSelector, matchLabelKeys, 'In'), mismatchLabelKeys, 'NotIn');
}

/**
 * Writes the pod's own labels into the selectors of its affinity and its topology spread constraints, as Kubernetes does when a pod is
 * created: later changes of its labels do not count.
 */
export function mergeLabelKeys({ metadata, spec }: Pod): void {
  for (const affinity of [spec?.affinity?.podAffinity, spec?.affinity?.podAntiAffinity]) {
    const terms = [
      ...(affinity?.requiredDuringSchedulingIgnoredDuringExecution ?? []),
      // Validation later rejects entries without a term.
      ...(affinity?.preferredDuringSchedulingIgnoredDuringExecution ?? []).flatMap(
        ({ podAffinityTerm }) => podAffinityTerm ?? [],
      ),
    ];
    for (const term of terms) {
      const selector = selectorOf(term, metadata.labels);
      if (selector) term.labelSelector = selector;
    }
  }
  for (const constraint of spec?.topologySpreadConstraints ?? []) {
    const selector = withLabelsOf(metadata.labels, constraint.labelSelector, constraint.matchLabelKeys, 'In');
    if (selector) constraint.labelSelector = selector;
  }
}

/**
 * Protects the pods of StatefulSets and DaemonSets from a broken template (docs/adr/0087-controller-rules.md). A revision is proven
 * once one of its pods has been available. Until then, only as many pods try it as the strategy may take down at once. Pure.
 */

export interface RolloutHistory<Place> {
  proven: ReadonlySet<string>;
  /** By ordinal or node: the revision of its latest pod, or the one for which the rollout has deleted that pod. */
  assigned: ReadonlyMap<Place, string>;
}

export interface Candidate {
  /** Undefined for a place that has had no pod. */
  revision: string | undefined;
}

/**
 * The candidates that may have the target revision. Those without a proven one have nothing to lose, and always may.
 * `room`: how many more pods may try it.
 */
export function admitToTrial<T extends Candidate>(
  candidates: readonly T[],
  target: string,
  proven: ReadonlySet<string>,
  room: number,
): readonly T[] {
  if (proven.has(target)) return candidates;

  const isProven = ({ revision }: T) => revision !== undefined && proven.has(revision);
  const unproven = candidates.filter((each) => !isProven(each));
  const joining = unproven.filter(({ revision }) => revision !== undefined && revision !== target);
  return [...unproven, ...candidates.filter(isProven).slice(0, Math.max(0, room - joining.length))];
}

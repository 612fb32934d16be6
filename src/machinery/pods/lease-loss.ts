/**
 * Selects the pods that are fenced: they must not run or start on a node that has lost contact with the quorum. Node and leader
 * read this from the pod alone, so that they agree (docs/adr/0056-fencing-exemptions.md). Pure.
 */
import type { Pod } from '../kinds/types.ts';

/** `Stop` or `Keep`. By default only StatefulSet pods stop, and pods with a volume that may be attached elsewhere. */
export const leaseLossAnnotation = 'kontiki.io/on-lease-loss';

/** Why the control plane has set `Keep`. The leader sets it, and only the pod's node removes it. */
export const exemptionAnnotation = 'kontiki.io/fencing-exemption';

/** `Revoked`: the pod must be fenced again, and its node has not confirmed that yet. */
export type Exemption = 'TiedToNode' | 'OutsideStorage' | 'FencingDisabled' | 'Revoked';

type PodMetadata = Pick<Pod, 'metadata'>;

export const exemptionOf = ({ metadata }: PodMetadata) => metadata.annotations?.[exemptionAnnotation] as Exemption | undefined;

/** The pod's node may run it without a lease, so nothing may replace it on the assumption that it was fenced. */
export const mayRunUnfenced = (pod: PodMetadata): boolean => exemptionOf(pod) !== undefined;

export const isExempt = (pod: PodMetadata): boolean => mayRunUnfenced(pod) && exemptionOf(pod) !== 'Revoked';

/** Another node could run the pod, but it does not fail over, because it may not be fenced. */
export const lacksFencing = (pod: PodMetadata): boolean => ['FencingDisabled', 'Revoked'].includes(exemptionOf(pod) ?? '');

/** The policy that the pod's author has chosen. */
export function ownPolicyOf(pod: PodMetadata): 'Stop' | 'Keep' | undefined {
  const policy = pod.metadata.annotations?.[leaseLossAnnotation];
  return policy === 'Stop' || (policy === 'Keep' && !mayRunUnfenced(pod)) ? policy : undefined;
}

/** Whether the pod must never run twice. `hasAttached`: it has a volume that may be attached elsewhere. */
export function runsAtMostOnce(pod: PodMetadata, hasAttached = false): boolean {
  const policy = ownPolicyOf(pod);
  if (policy) return policy === 'Stop';
  if (hasAttached) return true;
  return pod.metadata.ownerReferences?.some(({ kind, controller }) => controller && kind === 'StatefulSet') ?? false;
}

/** Whether a node that has seen this version of the pod fences it. */
export function needsLease(pod: PodMetadata, hasAttached = false): boolean {
  return !isExempt(pod) && runsAtMostOnce(pod, hasAttached);
}

/**
 * A merge patch for the status subresource, which sets or removes the exemption if the pod is unchanged. The pod has
 * `Keep` for as long as the exemption.
 */
export function exemptionPatch(pod: PodMetadata, exemption: Exemption | undefined) {
  const { uid, resourceVersion } = pod.metadata;
  const policy = ownPolicyOf(pod) ?? (exemption ? 'Keep' : null);
  const annotations = { [exemptionAnnotation]: exemption ?? null, [leaseLossAnnotation]: policy };
  return { metadata: { uid, resourceVersion, annotations } };
}

/** Selects the pods that must never run twice, and so must not run or start on a node that has lost contact with the quorum. Pure. */
import type { Pod } from '../types.ts';

/** `Stop` or `Keep`. By default only StatefulSet pods stop, and pods with a volume that may be attached elsewhere. */
export const leaseLossAnnotation = 'kontiki.io/on-lease-loss';

/** `hasAttached`: the pod has such a volume, which only its node knows. */
export function needsLease({ metadata }: Pick<Pod, 'metadata'>, hasAttached = false): boolean {
  const policy = metadata.annotations?.[leaseLossAnnotation];
  if (policy === 'Stop' || policy === 'Keep') return policy === 'Stop';
  if (hasAttached) return true;
  return metadata.ownerReferences?.some(({ kind, controller }) => controller && kind === 'StatefulSet') ?? false;
}

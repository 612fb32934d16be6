/** The claims that a pod's volumes use. An ephemeral volume has a claim of its own, which is made and deleted with the pod. Pure. */
import type { PersistentVolumeClaim } from '../kind-types.ts';
import type { Pod, Volume } from '../types.ts';

/** Undefined for a volume without a claim. */
export function claimNameOf(pod: Pick<Pod, 'metadata'>, volume: Volume): string | undefined {
  if (volume.ephemeral) return `${pod.metadata.name}-${volume.name}`;
  return volume.persistentVolumeClaim?.claimName;
}

export function claimNamesOf(pod: Pod): string[] {
  return (pod.spec?.volumes ?? []).flatMap((volume) => claimNameOf(pod, volume) ?? []);
}

/** `namespace/name` of the pod's claims. */
export function claimKeysOf(pod: Pod): string[] {
  return claimNamesOf(pod).map((name) => `${pod.metadata.namespace}/${name}`);
}

/** Why the pod must not use a claim that has the name of its ephemeral volume's; undefined: it is the pod's. */
export function notMadeFor(pod: Pick<Pod, 'metadata'>, { metadata }: PersistentVolumeClaim): string | undefined {
  const isOwner = metadata.ownerReferences?.some(({ uid, controller }) => controller && uid === pod.metadata.uid);
  if (isOwner) return undefined;
  const { namespace, name } = pod.metadata;
  return `PVC ${metadata.namespace}/${metadata.name} was not created for pod ${namespace}/${name} (pod is not owner)`;
}

/**
 * Static pods, which a node runs from a local directory, and their mirror pods. Annotations and restrictions follow Kubernetes.
 * Pure.
 */

import type { Pod, PodSpec } from '../kinds/types.ts';
import { referencesOf } from './pod-references.ts';

/** Contains the hash of the mirrored static pod. */
export const mirrorAnnotation = 'kubernetes.io/config.mirror';
export const configHashAnnotation = 'kubernetes.io/config.hash';
export const configSourceAnnotation = 'kubernetes.io/config.source';
/** When the agent first saw the manifest; RFC 3339. */
export const configSeenAnnotation = 'kubernetes.io/config.seen';

export function isMirrorPod({ metadata }: Pod): boolean {
  return metadata.annotations?.[mirrorAnnotation] !== undefined;
}

export const claimsToBeStatic = ({ metadata }: Pod): boolean =>
  (metadata.annotations?.[configSourceAnnotation] ?? 'api') !== 'api';

/** Static pods are never evicted, and preempt others. So, as in the kubelet, a pod from the API cannot choose its source. */
export function withApiSource(pod: Pod): Pod {
  if (!claimsToBeStatic(pod)) return pod;
  return { ...pod, metadata: { ...pod.metadata, annotations: { ...pod.metadata.annotations, [configSourceAnnotation]: 'api' } } };
}

/** The plural names of the API resources that the pod references; empty if it can run without the API. */
export function apiReferencesOf(spec: PodSpec): string[] {
  const { secrets, configMaps } = referencesOf(spec);
  const volumes = spec.volumes ?? [];
  const sources = volumes.flatMap(({ projected }) => projected?.sources ?? []);
  const found: [boolean, string][] = [
    [!!(spec.serviceAccountName || spec.serviceAccount), 'a service account'],
    [secrets.size > 0, 'secrets'],
    [configMaps.size > 0, 'configmaps'],
    [volumes.some((volume) => volume.persistentVolumeClaim || volume.ephemeral), 'persistentvolumeclaims'],
    [sources.some((source) => source.serviceAccountToken), 'service account tokens'],
    [sources.some((source) => source.clusterTrustBundle), 'clustertrustbundles'],
    [(spec.resourceClaims?.length ?? 0) > 0, 'resourceclaims'],
    [(spec.ephemeralContainers?.length ?? 0) > 0, 'ephemeral containers'],
  ];
  return found.flatMap(([named, what]) => (named ? [what] : []));
}

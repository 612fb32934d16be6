/** When a stored image may stand in for a tag that the registry cannot resolve (docs/adr/0040-shared-images.md). Pure. */
import type { KubeObject, OwnerReference, PodSpec } from '../kinds/types.ts';

/** The API's response at `cachedTagPath` for `pod=NAMESPACE/NAME&container=NAME`. Empty: any stored image will do. */
export interface StandIn {
  /** The pod's revision has not run, so nothing is known about the image that it is meant to have. */
  isRefused?: true;
  /** `repository@sha256:…` that the revision's other pods run. */
  required?: string;
}

const revisionKinds = new Set([
  ...['apps/v1 ReplicaSet', 'apps/v1 StatefulSet', 'apps/v1 DaemonSet'],
  ...['v1 ReplicationController', 'batch/v1 Job'],
]);

/** The workload that made the pod from a revision. Of other pods nobody knows whether they are new, or replace one. */
export const revisionOwnerOf = ({ metadata }: Pick<KubeObject, 'metadata'>): OwnerReference | undefined =>
  metadata.ownerReferences?.find(({ controller, apiVersion, kind }) => controller && revisionKinds.has(`${apiVersion} ${kind}`));

/** Whether each of these pods queries the registry for what a tag points to. */
export function checksTags({ containers = [], initContainers = [], volumes = [] }: Partial<PodSpec> = {}): boolean {
  const policies = [...containers, ...initContainers].map(({ imagePullPolicy }) => imagePullPolicy);
  return [...policies, ...volumes.map(({ image }) => image?.pullPolicy)].includes('Always');
}

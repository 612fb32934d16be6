/** Tells the pods of a service's current version from those that an update has yet to stop. */
import type { ControllerRevision } from '../../machinery/kinds/kind-types.ts';
import type { KubeObject, Pod } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import type { Api } from '../session.ts';
import { ifAllowed } from './allowance.ts';
import { containersOf, type Deployed, type ServiceContainer } from './containers.ts';
import { labelled, serviceOf } from './project-objects.ts';

const ownerOf = ({ metadata }: KubeObject) => metadata.ownerReferences?.[0]?.uid;

/** The name of its revision ends with this. A Job has no revisions, and is itself one version. */
const versionOf = (pod: Pod) =>
  pod.metadata.labels?.['pod-template-hash'] ?? pod.metadata.labels?.['controller-revision-hash'] ?? ownerOf(pod);

const numberOf = (revision: KubeObject) =>
  Number((revision as ControllerRevision).revision ?? revision.metadata.annotations?.['deployment.kubernetes.io/revision']);

/** The ReplicaSets or ControllerRevisions of one workload, the current one first. */
export const revisionsOf = (workloadUid: string | undefined, revisions: readonly KubeObject[]): KubeObject[] =>
  revisions.filter((one) => ownerOf(one) === workloadUid).sort((a, b) => numberOf(b) - numberOf(a));

/** The running containers of the one named service. After a rollback, its current pods may be older than the others. */
export async function currentContainers(api: Api, deployed: Deployed): Promise<ServiceContainer[]> {
  const [containers, made = []] = await Promise.all([
    containersOf(api, deployed),
    ifAllowed(labelled(api, deployed.project, [r.replicaSets, r.controllerRevisions])),
  ]);
  const createdAt = ({ metadata }: Pod) => metadata.creationTimestamp ?? '';
  const [newest] = containers.map(({ pod }) => pod).sort((a, b) => createdAt(b).localeCompare(createdAt(a)));
  if (!newest) return [];

  const revisions = made.map(({ object }) => object).filter((one) => serviceOf(one) === serviceOf(newest));
  const isOf = (pod: Pod, { metadata }: KubeObject) => metadata.name.endsWith(`${versionOf(pod)}`);
  const own = revisions.find((one) => isOf(newest, one));
  const [current] = own ? revisionsOf(ownerOf(own), revisions) : [];

  // For a Job, and for a role that may not list revisions, the newest pod decides.
  const isCurrent = (pod: Pod) => (current ? isOf(pod, current) : versionOf(pod) === versionOf(newest));
  return containers.filter(({ pod, status }) => isCurrent(pod) && status?.state?.running);
}

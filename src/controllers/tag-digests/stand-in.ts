/**
 * When the registry cannot resolve a container's tag, decides which stored image may stand in for it. A revision that has run before
 * may use any. In a rollout, pods must use the image of the pods before them, or wait. Pure.
 */

import type { KubeObject, OwnerReference, Pod } from '../../machinery/kinds/types.ts';
import { conditionOf, isConditionTrue, isReady } from '../../machinery/objects/conditions.ts';
import { revisionOwnerOf, type StandIn } from '../../machinery/pods/stored-images.ts';
import * as r from '../../machinery/resources/resources.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { revisionAnnotation } from '../deployment/revisions.ts';
import { controllerOf } from '../ownership.ts';
import { wasReadyCondition } from '../replicaset/plan.ts';
import { provenAnnotation, revisionLabel, revisionOfPod } from '../revisions.ts';

/** The objects in the pod's namespace. */
export interface NamespaceObjects {
  get<T extends KubeObject>(resource: r.Resource<T>, name: string): T | undefined;
  ownedBy<T extends KubeObject>(resource: r.Resource<T>, ownerUid: string): T[];
}

const anyImage: StandIn = {};
const noImage: StandIn = { isRefused: true };

export function standInFor(podName: string, container: string, objects: NamespaceObjects): StandIn {
  const pod = objects.get(r.pods, podName);
  // This API server may lag behind the agent's, which queries again.
  if (!pod) return noImage;
  const owner = revisionOwnerOf(pod);
  if (!owner) return anyImage;

  const started = objects
    .ownedBy(r.pods, owner.uid)
    .filter((other) => revisionOfPod(other) === revisionOfPod(pod) && imageOf(other, container) === imageOf(pod, container))
    .filter((other) => imageIdOf(other, container));
  // A ready pod's image is required even if the revision has run: its node can share it, and any other could be older.
  const ready = started.find(isReady);
  if (!ready && hasRun(pod, owner, objects)) return anyImage;

  const sibling = ready ?? started[0];
  if (!sibling) return noImage;
  const imageId = imageIdOf(sibling, container) ?? '';
  const hasDigest = imageId.includes('@');
  return hasDigest ? { required: imageId } : anyImage;
}

const imageOf = ({ spec }: Pod, container: string) =>
  [...(spec?.containers ?? []), ...(spec?.initContainers ?? [])].find(({ name }) => name === container)?.image;

const imageIdOf = ({ status }: Pod, container: string) =>
  [...(status?.containerStatuses ?? []), ...(status?.initContainerStatuses ?? [])].find(({ name }) => name === container)
    ?.imageID;

/** Whether a pod of this revision was ever ready, or has succeeded. Its pods may be gone, so this reads the marks on their owners. */
function hasRun(pod: Pod, owner: OwnerReference, objects: NamespaceObjects): boolean {
  switch (owner.kind) {
    case 'ReplicaSet': {
      const set = objects.get(r.replicaSets, owner.name);
      return set !== undefined && (isConditionTrue(set, wasReadyCondition) || isRolledOut(set, objects));
    }
    case 'ReplicationController': {
      const controller = objects.get(r.replicationControllers, owner.name);
      return controller !== undefined && isConditionTrue(controller, wasReadyCondition);
    }
    case 'Job':
      return repeatsSuccess(owner.name, objects);
    default:
      // A StatefulSet labels its pods with the revision's name, a DaemonSet with its hash.
      return objects
        .ownedBy(r.controllerRevisions, owner.uid)
        .filter(({ metadata }) => [metadata.name, metadata.labels?.[revisionLabel]].includes(revisionOfPod(pod)))
        .some(({ metadata }) => metadata.annotations?.[provenAnnotation] !== undefined);
  }
}

/** Whether its Deployment has completed a rollout to it. Needed because 1.3.0 sets `wasReadyCondition` only for Compose. */
function isRolledOut(set: KubeObject, objects: NamespaceObjects): boolean {
  const deployment = objects.get(r.deployments, controllerOf(set)?.name ?? '');
  if (!deployment || conditionOf(deployment, 'Progressing')?.reason !== 'NewReplicaSetAvailable') return false;
  return deployment.metadata.annotations?.[revisionAnnotation] === set.metadata.annotations?.[revisionAnnotation];
}

/** Whether the Job's CronJob has succeeded with this template. If it keeps no such Job, its template counts as unchanged. */
function repeatsSuccess(jobName: string, objects: NamespaceObjects): boolean {
  const job = objects.get(r.jobs, jobName);
  const owner = job && controllerOf(job);
  if (!job || owner?.kind !== 'CronJob') return false;

  const succeeded = objects.ownedBy(r.jobs, owner.uid).filter((other) => isConditionTrue(other, 'Complete'));
  if (succeeded.length === 0) return objects.get(r.cronJobs, owner.name)?.status?.lastSuccessfulTime !== undefined;
  return succeeded.some(({ spec }) => sameJson(spec?.template.spec, job.spec?.template.spec));
}

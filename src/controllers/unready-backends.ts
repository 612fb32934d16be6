/** Chooses the endpoints of a Service with `kontiki.io/prefer-ready` (docs/adr/0098-compose-virtual-ips.md). */

import type { KubeObject, Pod, ReplicaSet, Service } from '../machinery/kinds/types.ts';
import { hasBeenReady, withholdsNewVersions } from '../machinery/network/compose-services.ts';
import { isConditionTrue, isReady } from '../machinery/objects/conditions.ts';
import * as r from '../machinery/resources/resources.ts';
import type { ControllerContext } from './context.ts';
import { addControllerIndex, controllerIndex, controllerOf } from './ownership.ts';
import { wasReadyCondition } from './replicaset/plan.ts';
import { provenAnnotation, revisionOfPod } from './revisions.ts';

/** `proven`: the pod's version has been ready. `overlapping`: it has not, and its Deployment still wants one that has. */
export type VersionState = 'proven' | 'new' | 'overlapping';
export type VersionStateOf = (pod: Pod) => VersionState;

/** The pods whose endpoints count as ready. Pure. */
export function publishedPods(service: Service, pods: readonly Pod[], versionStateOf: VersionStateOf): Pod[] {
  const ready = pods.filter((pod) => isReady(pod) && !pod.metadata.deletionTimestamp);
  const isProven = (pod: Pod) => runsAsIntended(pod) || versionStateOf(pod) === 'proven';

  if (service.spec?.clusterIP !== 'None') {
    if (ready.length > 0) return ready;
    // It may become healthy only when somebody has set it up through this port.
    const awaitsSetup = (pod: Pod) => !hasBeenReady(service) && versionStateOf(pod) === 'new' && mayStayUnready(pod);
    return pods.filter((pod) => !isLeaving(pod) && (isProven(pod) || awaitsSetup(pod)));
  }

  // Replicas may need to find each other to become ready. The virtual IP prefers the ready ones among these.
  const readyOwners = new Set(ready.map((pod) => controllerOf(pod)?.uid));
  const eligible = pods.filter((pod) => {
    if (readyOwners.size > 0) return readyOwners.has(controllerOf(pod)?.uid);
    return withholdsNewVersions(service) ? isProven(pod) : versionStateOf(pod) !== 'overlapping';
  });
  const staying = eligible.filter((pod) => !isLeaving(pod));
  return staying.length > 0 ? staying : eligible;
}

/** Any other pod becomes ready just by staying up. */
const mayStayUnready = ({ spec }: Pod) => spec!.containers.length > 1 || spec!.containers[0]!.readinessProbe !== undefined;

/** `unreadyIfUnreachable` empties the conditions. */
const isLeaving = ({ metadata, status }: Pod) => metadata.deletionTimestamp !== undefined || status?.conditions?.length === 0;

/** A pod that several services share is never ready once one of them has completed. */
export function runsAsIntended({ status }: Pod): boolean {
  const containers = status?.containerStatuses ?? [];
  return (
    containers.some(({ ready }) => ready) && containers.every(({ ready, state }) => ready || state?.terminated?.exitCode === 0)
  );
}

const wasReady = (set: ReplicaSet) => isConditionTrue(set, wasReadyCondition);
const wasAvailable = (revision: KubeObject | undefined) => revision?.metadata.annotations?.[provenAnnotation] !== undefined;
const isWanted = ({ spec }: ReplicaSet) => spec?.replicas !== 0;

/** Calls `onChange` with the pod template of a workload for whose pods the result may have changed. */
export function watchVersionStates(context: ControllerContext, onChange: (template: Pod) => void): VersionStateOf {
  const { replicaSets } = context;
  const revisions = context.informer(r.controllerRevisions);
  addControllerIndex(replicaSets);

  const changed = (metadata: KubeObject['metadata']) => onChange({ apiVersion: 'v1', kind: 'Pod', metadata });
  replicaSets.onChange(({ object }) => {
    if (wasReady(object)) changed({ ...object.metadata, labels: object.spec?.template?.metadata?.labels });
  });
  revisions.onChange(({ object }) => wasAvailable(object) && changed(object.metadata));

  return (pod) => {
    const { namespace } = pod.metadata;
    const owner = controllerOf(pod);
    if (owner?.kind !== 'ReplicaSet') {
      const name = owner?.kind === 'DaemonSet' ? `${owner.name}-${revisionOfPod(pod)}` : revisionOfPod(pod);
      return wasAvailable(revisions.get(namespace, name)) ? 'proven' : 'new';
    }

    const own = replicaSets.get(namespace, owner.name);
    if (own && wasReady(own)) return 'proven';

    const deployment = own && controllerOf(own);
    const others = deployment ? replicaSets.byIndex(controllerIndex, deployment.uid) : [];
    return others.filter(wasReady).some(isWanted) ? 'overlapping' : 'new';
  };
}

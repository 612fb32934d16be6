/** Checks whether a workload has reached the state that a pod waits for. Pure. */

import type { DaemonSet, Job, StatefulSet } from '../../machinery/kinds/kind-types.ts';
import type { Deployment, KubeObject, LabelSelector, Pod } from '../../machinery/kinds/types.ts';
import { isConditionTrue } from '../../machinery/objects/conditions.ts';
import { labelSelectorMatches } from '../../machinery/objects/selectors.ts';
import type { Awaited } from '../../machinery/pods/start-after.ts';

interface Named {
  /** The workloads with the awaited name, usually one. */
  workloads: readonly KubeObject[];
  jobs: readonly Job[];
  /** All pods in the namespace. */
  pods: readonly Pod[];
}

export function isReached({ state }: Pick<Awaited, 'state'>, { workloads, jobs, pods }: Named): boolean {
  if (state === 'completed') return jobs.some(isComplete);
  if (jobs.some(isComplete) || workloads.some(isOff)) return true;
  if (state === 'ready') return workloads.some(isReady) || jobs.some(({ status }) => (status?.ready ?? 0) > 0);
  const runs = (selector: LabelSelector | undefined) =>
    pods.some(
      ({ metadata, status }) =>
        !metadata.deletionTimestamp && status?.phase === 'Running' && labelSelectorMatches(selector, metadata.labels),
    );
  return [...workloads, ...jobs].some((one) => runs((one as Deployment).spec?.selector));
}

/** A pod that takes longer no longer counts as starting. */
const startMsMax = 5 * 60_000;

/** Whether no pod of any version has the state yet, and one is on its way. */
export function isStarting(
  { state }: Pick<Awaited, 'state'>,
  { workloads, jobs, pods }: Named,
  waiting: Pod,
  nowMs: number,
): boolean {
  const isYoung = ({ metadata }: Pod) => nowMs - Date.parse(metadata.creationTimestamp ?? '') < startMsMax;
  const active = [...workloads.filter((one) => !isOff(one)), ...jobs.filter(({ status }) => status?.active)];
  if (state === 'completed' || active.length === 0 || !isYoung(waiting)) return false;

  const own = pods.filter(({ metadata }) =>
    active.some((one) => labelSelectorMatches((one as Deployment).spec?.selector, metadata.labels)),
  );
  const staying = own.filter(({ metadata, status }) => !metadata.deletionTimestamp && status?.phase !== 'Failed');
  if (staying.some((pod) => (state === 'ready' ? isConditionTrue(pod, 'Ready') : pod.status?.phase === 'Running'))) return false;

  const isUnschedulable = ({ status }: Pod) => status?.conditions?.some(({ reason }) => reason === 'Unschedulable');
  return staying.length === 0 || staying.some((pod) => isYoung(pod) && !isUnschedulable(pod));
}

const isComplete = (job: Job) => isConditionTrue(job, 'Complete');

/** A workload scaled to zero is not waited for. */
const isOff = (workload: KubeObject) => (workload as Deployment).spec?.replicas === 0;

/** A pod of the current version is ready, and none of an earlier one is left. */
function isReady(workload: KubeObject): boolean {
  const ready = (workload as DaemonSet).status?.numberReady ?? (workload as Deployment).status?.readyReplicas ?? 0;
  return isUpdated(workload) && ready > 0;
}

/** No pod of an earlier version is left. */
export function isUpdated(workload: KubeObject): boolean {
  const { metadata, status } = workload as Deployment | StatefulSet;
  if ((status?.observedGeneration ?? -1) < (metadata.generation ?? 0)) return false;

  const daemons = (workload as DaemonSet).status;
  if (daemons?.currentNumberScheduled !== undefined)
    return daemons.currentNumberScheduled === (daemons.updatedNumberScheduled ?? 0);
  return (status?.replicas ?? 0) === (status?.updatedReplicas ?? 0);
}

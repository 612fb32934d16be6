import { serviceLabel } from '../../compose/names.ts';
import type { DaemonSet, Job, StatefulSet } from '../../machinery/kinds/kind-types.ts';
import type { Deployment, KubeObject, Pod } from '../../machinery/kinds/types.ts';
import { containersIn, type ServiceContainer } from '../project/containers.ts';

export interface Progress {
  /** Such as `deployment/web`. */
  object: string;
  name: string;
  ready: number;
  wanted: number;
  /** Whether a pod of its latest version exists. */
  hasNewPod: boolean;
  /** Its containers that have exited and are not restarted. */
  exited: ServiceContainer[];
}

export interface Goal {
  /** Whether containers must be healthy, or only run. */
  health: boolean;
  /** The Jobs that must complete, since other services wait for that. */
  awaited: readonly string[];
}

export const isReady = ({ ready, wanted }: Progress): boolean => ready >= wanted;
export const failuresOf = ({ exited }: Progress): ServiceContainer[] => exited.filter(({ exitCode }) => exitCode !== 0);

/** `pods`: those of the project. A container that has exited with 0 has done what it should. */
export function progressOf(workload: KubeObject, pods: readonly Pod[], { health, awaited }: Goal): Progress {
  const { labels, generation = 0 } = workload.metadata;
  const name = labels?.[serviceLabel] ?? workload.metadata.name;
  const isJob = workload.kind === 'Job';
  const own = pods.filter(({ metadata, status }) => {
    // The controllers of the other kinds replace a pod that was evicted.
    return metadata.labels?.[serviceLabel] === name && (isJob || status?.phase !== 'Failed');
  });
  const isFine = ({ status, exitCode }: ServiceContainer) =>
    exitCode === 0 || (health ? status?.ready === true : status?.state?.running !== undefined);
  const fine = own.filter((pod) => containersIn(pod).every(isFine)).length;
  const [ready, wanted] = isJob
    ? [Math.min(1, ((workload as Job).status?.succeeded ?? 0) + (awaited.includes(name) ? 0 : fine)), 1]
    : countsOf(workload, fine);
  // Before its controller has seen the latest change, the status is about an earlier one.
  const status = { ...(workload as Deployment).status, ...(workload as DaemonSet).status };
  const isCurrent = isJob || (status.observedGeneration ?? -1) >= generation;
  return {
    object: `${workload.kind.toLowerCase()}/${workload.metadata.name}`,
    name,
    ready: isCurrent ? ready : Math.min(ready, wanted - 1),
    wanted,
    hasNewPod: isCurrent && Boolean(isJob ? own.length : (status.updatedReplicas ?? status.updatedNumberScheduled)),
    exited: own.flatMap(containersIn).filter(({ exitCode }) => exitCode !== undefined),
  };
}

/** Pods of an earlier version do not count. */
function countsOf(workload: KubeObject, fine: number): [ready: number, wanted: number] {
  const current = (all = 0, updated = 0) => Math.max(0, Math.min(fine - (all - updated), updated));
  if (workload.kind === 'DaemonSet') {
    const { status } = workload as DaemonSet;
    return [current(status?.currentNumberScheduled, status?.updatedNumberScheduled), status?.desiredNumberScheduled ?? 0];
  }
  const { spec, status } = workload as Deployment | StatefulSet;
  return [current(status?.replicas, status?.updatedReplicas), spec?.replicas ?? 1];
}

/** Errors that waiting does not fix: a wrong name or a missing object. */
const permanentReasons = new Set(['ImagePullBackOff', 'InvalidImageName', 'ErrImageNeverPull', 'CreateContainerConfigError']);

export const isStuck = ({ metadata, status }: Pod): boolean =>
  !metadata.deletionTimestamp &&
  status?.containerStatuses?.some(({ state }) => permanentReasons.has(state?.waiting?.reason ?? '')) === true;

/** A container may fail a few times while its database starts. With the back-off, this is about half a minute. */
const crashesMax = 3;

const keepsCrashing = (pod: Pod): boolean =>
  containersIn(pod).some(({ status }) => status && status.restartCount >= crashesMax && !status.state?.running);

/** Whether it may yet become ready. A running container whose health check is not among `timed` has had its chance. */
export function isStarting(pod: Pod, timed?: ReadonlyMap<string, unknown>): boolean {
  const isUntimed = (service: string) =>
    timed && !timed.has(service) && pod.spec!.containers.some((one) => one.name === service && one.readinessProbe);
  const isOver = containersIn(pod).some(
    ({ service, status, exitCode }) => exitCode || (status?.state?.running && isUntimed(service)),
  );
  return !isOver && !isStuck(pod) && !keepsCrashing(pod);
}

/** Whether a new pod keeps crashing, and no other service is still starting that it could be waiting for. */
export function onlyCrashesRemain(progress: readonly Progress[], newPods: readonly Pod[]): boolean {
  const isGated = ({ spec }: Pod) => Boolean(spec?.schedulingGates?.length);
  const late = progress.filter((one) => !isReady(one)).map(({ name }) => podsOfService(newPods, name));
  return late.flat().some(keepsCrashing) && late.every((pods) => pods.some(keepsCrashing) || pods.some(isGated));
}

const podsOfService = (pods: readonly Pod[], name: string) =>
  pods.filter(({ metadata }) => metadata.labels?.[serviceLabel] === name);

/** The containers that have run and are not ready, in the service's newest pod that has any. */
export function failingContainers(pods: readonly Pod[], name: string): ServiceContainer[] {
  const createdAt = ({ metadata }: Pod) => metadata.creationTimestamp ?? '';
  const isFailing = ({ status, exitCode }: ServiceContainer) => status?.containerID && !status.ready && exitCode !== 0;
  const newestFirst = podsOfService(pods, name).sort((a, b) => createdAt(b).localeCompare(createdAt(a)));
  return newestFirst.map((pod) => containersIn(pod).filter(isFailing)).find(({ length }) => length > 0) ?? [];
}

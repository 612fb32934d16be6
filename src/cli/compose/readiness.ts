/** The readiness of a project's services. Pure. */
import { serviceLabel } from '../../compose/names.ts';
import type { DaemonSet, Job, StatefulSet } from '../../machinery/kind-types.ts';
import type { Deployment, KubeObject, Pod } from '../../machinery/types.ts';
import { containersIn, type ServiceContainer } from './containers.ts';

export interface Progress {
  /** Such as `deployment/web`. */
  object: string;
  name: string;
  ready: number;
  wanted: number;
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
  const { name, generation = 0 } = workload.metadata;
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
  const isCurrent = isJob || ((workload as Deployment).status?.observedGeneration ?? -1) >= generation;
  return {
    object: `${workload.kind.toLowerCase()}/${name}`,
    name,
    ready: isCurrent ? ready : Math.min(ready, wanted - 1),
    wanted,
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

import type { Deployment, KubeObject, Pod } from '../../machinery/kinds/types.ts';
import { uptimeMsMin } from '../../machinery/network/compose-services.ts';
import { isReady as isPodReady } from '../../machinery/objects/conditions.ts';
import { restartsWith } from '../../machinery/pods/start-after.ts';
import { containersIn } from '../project/containers.ts';
import { serviceOf, servicesIn } from '../project/project-objects.ts';
import { dependenciesOf } from '../project/start-order.ts';
import { isReady, type Progress, progressOf } from './readiness.ts';

export interface Stage {
  /** The release's workloads that have their new version, with their status. */
  written: readonly KubeObject[];
  unwritten: readonly KubeObject[];
  pods: readonly Pod[];
  /** The services that get no traffic yet. They count as started only when they are healthy. */
  unreachable?: readonly string[];
  /** The services that are no longer waited for. */
  excused?: readonly string[];
}

/** Whether the new versions of its dependencies meet their conditions. One outside the release is left to the scheduling gate. */
export function isDue(workload: KubeObject, { written, unwritten, pods, unreachable = [], excused = [] }: Stage): boolean {
  return dependenciesOf(workload).every(({ name, state }) => {
    const isNamed = ({ metadata }: KubeObject) => metadata.name === name;
    const dependency = written.find(isNamed);
    if (!dependency) return !unwritten.some(isNamed);

    if (excused.includes(serviceOf(dependency)!)) return true;
    if (restartsWith(workload).includes(name) && isReplacing(dependency, pods)) return false;

    const awaited = state === 'completed' ? servicesIn(dependency) : [];
    const health = state === 'ready' || unreachable.includes(serviceOf(dependency) ?? '');
    const progress = progressOf(dependency, pods, { health, awaited });
    // The other replicas may start only when the first is healthy, for which it may need this service.
    return isReady(progress) || (state === 'started' && progress.ready > 0);
  });
}

export const healthyServices = (pods: readonly Pod[]): string[] => pods.filter(isPodReady).flatMap((pod) => serviceOf(pod) ?? []);

/** Whether the release has given it new pods, and these are healthy. */
export const isRenewed = (workload: KubeObject, pods: readonly Pod[], newPods: readonly Pod[]): boolean =>
  healthyServices(newPods).includes(serviceOf(workload) ?? '') &&
  isReady(progressOf(workload, pods, { health: true, awaited: [] }));

/** The unhealthy services that no pod serves. None while another service is starting, since their checks may need it. */
export function downServices(progress: readonly Progress[], pods: readonly Pod[], unhealthy: readonly Pod[]): string[] {
  const late = progress.filter((one) => !isReady(one)).map(({ name }) => name);
  if (!late.every((name) => unhealthy.some((pod) => serviceOf(pod) === name))) return [];
  return late.filter((name) => !healthyServices(pods).includes(name));
}

/** Whether pods of the old version are about to stop. They never do for a new pod that has exited. */
export function isReplacing(workload: KubeObject, pods: readonly Pod[]): boolean {
  const { replicas = 0, updatedReplicas = 0 } = (workload as Deployment).status ?? {};
  return replicas > updatedReplicas && progressOf(workload, pods, { health: true, awaited: [] }).exited.length === 0;
}

/** For a container that has crashed before. */
const restartedUptimeMsMin = 15_000;

const runningIn = (pods: readonly Pod[]) =>
  pods.flatMap(containersIn).flatMap(({ status }) => (status?.state?.running ? status : []));

/** Measures by this host's clock, which may differ from the nodes'. */
export class Uptimes {
  /** By container ID. */
  readonly #firstSeenMs = new Map<string | undefined, number>();

  constructor(podsBefore: readonly Pod[]) {
    for (const { containerID, ready } of runningIn(podsBefore))
      if (ready) this.#firstSeenMs.set(containerID, Number.NEGATIVE_INFINITY);
  }

  /** Returns whether all running containers have stayed up for long enough. */
  observe(pods: readonly Pod[], nowMs: number): boolean {
    const running = runningIn(pods);
    for (const { containerID } of running) this.#firstSeenMs.set(containerID, this.#firstSeenMs.get(containerID) ?? nowMs);

    return running.every(({ containerID, restartCount }) => {
      return nowMs - this.#firstSeenMs.get(containerID)! >= (restartCount > 0 ? restartedUptimeMsMin : uptimeMsMin);
    });
  }
}

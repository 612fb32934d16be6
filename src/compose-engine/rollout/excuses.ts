/** A release is judged only by what it has made worse. Pure. */

import type { KubeObject } from '../../machinery/kinds/types.ts';
import { containersIn, type ServiceContainer } from '../project/containers.ts';
import { type Live, serviceOf, templateOf } from '../project/project-objects.ts';
import { dependenciesOf } from '../project/start-order.ts';
import { isStopped } from '../project/workload-state.ts';
import { progressOf } from './readiness.ts';
import { healthyServices } from './stages.ts';

/** By service, the worst state that fails no release: it runs but is `unhealthy`, or it is `down`. */
export type Excuses = Readonly<Record<string, 'unhealthy' | 'down'>>;

const isHealthy = ({ status, exitCode }: ServiceContainer) => status?.ready || exitCode === 0;
/** One that has crashed before may only be between two crashes. */
const isSteady = (container: ServiceContainer) =>
  isHealthy(container) || (container.status?.state?.running && !container.status.restartCount);

/** The services that should run, and have no healthy pod of any version. */
export function failingServices({ objects, pods }: Live): Excuses {
  const failing = objects.filter(templateOf).flatMap((workload) => {
    const { name, ready, wanted } = progressOf(workload, pods, { health: true, awaited: [] });
    const has = (holds: typeof isSteady) => pods.some((pod) => serviceOf(pod) === name && containersIn(pod).every(holds));
    return wanted === 0 || ready > 0 || isStopped(workload) || has(isHealthy)
      ? []
      : [[name, has(isSteady) ? 'unhealthy' : 'down']];
  });
  return Object.fromEntries(failing);
}

/** `touched`: the services that get new pods. */
export function excusesOf(before: Live, touched: readonly string[]): Excuses {
  const services = before.objects.filter(templateOf).map((workload) => serviceOf(workload)!);
  return {
    ...failingServices(before),
    ...Object.fromEntries(services.filter((one) => !touched.includes(one)).map((one) => [one, 'down'])),
  };
}

interface Past {
  /** What was failing in the last good release; undefined: there is none. */
  accepted: Excuses | undefined;
  hasFailedSince: boolean;
  /** See `leftByFailures`. */
  left: readonly string[] | undefined;
}

/** How `up` judges the services. `touched`: the workloads that get new pods. */
export function judgingOf(before: Live, touched: readonly KubeObject[], { accepted, hasFailedSince, left }: Past) {
  const names = touched.map((workload) => serviceOf(workload)!);
  const failing = failingServices(before);
  const excuses = new Map(Object.entries(excusesOf(before, names)));

  // Its dependents cannot start without it.
  const needed = touched.flatMap(dependenciesOf).filter(({ state }) => state !== 'started');
  for (const one of before.objects.filter(templateOf))
    if (needed.some(({ name }) => name === one.metadata.name)) excuses.delete(serviceOf(one)!);

  // A rollback leaves a failed Job, only for its log.
  const jobs = before.objects.filter(({ kind }) => kind === 'Job').map((job) => serviceOf(job)!);
  if (accepted && hasFailedSince && !left) for (const name of jobs) if (failing[name] && !accepted[name]) excuses.delete(name);

  // What a failed release has left is still to be deployed, unless this one is about a service that works.
  const isRetry =
    (!accepted || left) && !names.some((name) => healthyServices(before.pods).includes(name) && !left?.includes(name));
  const hasExited = (name: string) =>
    before.pods.some((pod) => serviceOf(pod) === name && containersIn(pod).some(({ exitCode }) => exitCode));
  const isOpen = (name: string) => (accepted ? !accepted[name] : failing[name] === 'down' && !hasExited(name));
  if (isRetry) for (const name of [...excuses.keys()].filter(isOpen)) excuses.delete(name);

  return { excuses: Object.fromEntries(excuses), awaited: left ?? [], isFirst: !accepted && Boolean(isRetry) };
}

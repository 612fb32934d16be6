/** What a rollout must know of services that are unreachable until they are healthy. Pure. */
import type { Pod, Service } from '../../machinery/kinds/types.ts';
import {
  firstReadyOf,
  hasBeenReady,
  hasHealthGate,
  needsCallerLabel,
  trialMsOf,
  withholdsNewVersions,
} from '../../machinery/network/compose-services.ts';
import { isReady } from '../../machinery/objects/conditions.ts';
import { containersIn } from './containers.ts';
import { serviceOf } from './project-objects.ts';

const namesOf = (services: readonly Service[]) => [...new Set(services.flatMap((service) => serviceOf(service) ?? []))];
const podsOfService = (pods: readonly Pod[], name: string) => pods.filter((pod) => serviceOf(pod) === name);

export const gatedServices = (services: readonly Service[]): string[] => namesOf(services.filter(hasHealthGate));

/** The services that would refuse a dependent's connections now. Not those that crash, since they may need that dependent. */
export function unreachableServices(services: readonly Service[], pods: readonly Pod[]): string[] {
  const hasCrashed = (pod: Pod) => containersIn(pod).some(({ status }) => status?.restartCount);
  const withheld = namesOf(services.filter(withholdsNewVersions));
  return withheld.filter((name) => !podsOfService(pods, name).some((pod) => isReady(pod) || hasCrashed(pod)));
}

/** By service: the length of the trials that have begun, and have no result yet. */
export function runningTrials(services: readonly Service[], pods: readonly Pod[]): Map<string, number> {
  const started = pods.flatMap(containersIn).flatMap(({ service, status }) => (status?.containerID ? service : []));
  const running = services.filter((one) => trialMsOf(one) > 0 && !hasBeenReady(one) && started.includes(serviceOf(one) ?? ''));
  return new Map(running.map((service) => [serviceOf(service)!, trialMsOf(service)]));
}

/** For a failed rollout: the services whose checks have failed while nothing could call them. */
export function withholdingHints(services: readonly Service[], pods: readonly Pod[]): string[] {
  const withheld = namesOf(services.filter(withholdsNewVersions));
  const gated = gatedServices(services);
  const unhealthy = pods.flatMap(containersIn).filter(({ pod, service, status }) => {
    const isChecked = pod.spec?.containers.some(({ name, readinessProbe }) => name === service && readinessProbe);
    const isWithheld = withheld.includes(service) || (gated.includes(service) && podsOfService(pods, service).some(isReady));
    return isChecked && isWithheld && status?.containerID && !status.ready;
  });

  const fix = `if it needs a call to become healthy, set labels: {${needsCallerLabel}: "true"}`;
  return [...new Set(unhealthy.map(({ service }) => `${service} gets no traffic until it is healthy; ${fix}`))];
}

/** The controller records the gate before the first readiness. So only a cluster that has not adopted it gives this warning. */
export function adoptionWarnings(services: readonly Service[]): string[] {
  const isUndeclared = ({ metadata }: Service) => metadata.annotations?.[needsCallerLabel] === undefined;
  const names = namesOf(services.filter((one) => hasBeenReady(one) && !hasHealthGate(one) && isUndeclared(one)));
  if (names.length === 0) return [];

  const fix = `set labels: {${needsCallerLabel}: "false"}, or as an administrator: kontiki upgrade defaults --adopt compose-health-gate`;
  return [`${names.join(', ')}: a new version may get traffic before it is healthy; to prevent that, ${fix}`];
}

export function exposureWarnings(services: readonly Service[]): string[] {
  const exposed = services.filter((service) => trialMsOf(service) > 0 && firstReadyOf(service) === 'after-trial');
  const cause = 'it first became healthy only when others could call it, so they also reach its unhealthy updates';
  return namesOf(exposed).map((name) => `${name}: ${cause}; if it was only slow, set labels: {${needsCallerLabel}: "false"}`);
}

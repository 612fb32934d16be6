/** What a rollout must know of services that are unreachable until they are healthy. Pure. */
import type { Pod, Service } from '../../machinery/kinds/types.ts';
import {
  firstReadyOf,
  hasBeenReady,
  needsCallerLabel,
  trialMsOf,
  withholdsNewVersions,
} from '../../machinery/network/compose-services.ts';
import { isReady } from '../../machinery/objects/conditions.ts';
import { containersIn } from './containers.ts';
import { serviceOf } from './project-objects.ts';

const namesOf = (services: readonly Service[]) => [...new Set(services.flatMap((service) => serviceOf(service) ?? []))];
const podsOfService = (pods: readonly Pod[], name: string) => pods.filter((pod) => serviceOf(pod) === name);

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
  const unhealthy = pods.flatMap(containersIn).filter(({ pod, service, status }) => {
    const isChecked = pod.spec?.containers.some(({ name, readinessProbe }) => name === service && readinessProbe);
    const isWithheld = withheld.includes(service) || podsOfService(pods, service).some(isReady);
    return isChecked && isWithheld && status?.containerID && !status.ready;
  });

  const fix = `if it needs a call to become healthy, set labels: {${needsCallerLabel}: "true"}`;
  return [...new Set(unhealthy.map(({ service }) => `${service} gets no traffic until it is healthy; ${fix}`))];
}

export function exposureWarnings(services: readonly Service[]): string[] {
  const exposed = services.filter((service) => trialMsOf(service) > 0 && firstReadyOf(service) === 'after-trial');
  const cause = 'it first became healthy only when others could call it, so they also reach its unhealthy updates';
  return namesOf(exposed).map((name) => `${name}: ${cause}; if it was only slow, set labels: {${needsCallerLabel}: "false"}`);
}

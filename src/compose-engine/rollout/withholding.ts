import type { Pod, Service } from '../../machinery/kinds/types.ts';
import { needsCallerLabel, withholdsNewVersions } from '../../machinery/network/compose-services.ts';
import { isReady } from '../../machinery/objects/conditions.ts';
import { containersIn } from '../project/containers.ts';
import { serviceNames, serviceOf } from '../project/project-objects.ts';

const podsOfService = (pods: readonly Pod[], name: string) => pods.filter((pod) => serviceOf(pod) === name);

/** The services that would refuse a dependent's connections now. Not those that crash, since they may need that dependent. */
export function unreachableServices(services: readonly Service[], pods: readonly Pod[]): string[] {
  const hasCrashed = (pod: Pod) => containersIn(pod).some(({ status }) => status?.restartCount);
  const withheld = serviceNames(services.filter(withholdsNewVersions));
  return withheld.filter((name) => !podsOfService(pods, name).some((pod) => isReady(pod) || hasCrashed(pod)));
}

/** For a failed rollout: the services whose checks have failed while nothing could call them. */
export function withholdingHints(services: readonly Service[], pods: readonly Pod[]): string[] {
  const withheld = serviceNames(services.filter(withholdsNewVersions));
  const unhealthy = pods.flatMap(containersIn).filter(({ pod, service, status }) => {
    const isChecked = pod.spec?.containers.some(({ name, readinessProbe }) => name === service && readinessProbe);
    const isWithheld = withheld.includes(service) || podsOfService(pods, service).some(isReady);
    return isChecked && isWithheld && status?.state?.running && !status.restartCount && !status.ready;
  });

  const fix = `if it needs a call to become healthy, set labels: {${needsCallerLabel}: "true"}`;
  return [...new Set(unhealthy.map(({ service }) => `${service} gets no traffic until it is healthy; ${fix}`))];
}

/** What `kontiki compose` requires of Services beyond their spec (docs/adr/0098-compose-virtual-ips.md). Pure. */
import type { Pod, Service } from '../kinds/types.ts';

/** On a headless Service: the Service whose cluster IP its DNS names resolve to. */
export const virtualIpAnnotation = 'kontiki.io/virtual-ip';
/** On that Service: the headless Service to whose endpoints its cluster IP forwards all ports. */
export const virtualIpOfAnnotation = 'kontiki.io/virtual-ip-of';
/** DNS aliases that resolve to the pods, even if the Service has a virtual IP. Comma-separated. */
export const podAliasesAnnotation = 'kontiki.io/dns-pod-aliases';
/** Names that each pod of the Service resolves to itself. Comma-separated. */
export const ownNamesAnnotation = 'kontiki.io/own-names';
/** With `true`, unready pods are endpoints of last resort, and containers without a readiness probe need `uptimeMsMin`. */
export const preferReadyAnnotation = 'kontiki.io/prefer-ready';
/** A new version gets no traffic until it is ready, even if the old one has stopped. */
export const withholdUpdatesAnnotation = 'kontiki.io/withhold-updates';
/** Set once a pod has been ready. */
export const firstReadyAnnotation = 'kontiki.io/first-ready';
/** A controller sets it to `true`. Without it, 1.3.0 gives traffic to unhealthy versions. */
export const healthGateAnnotation = 'kontiki.io/health-gate';
/** In a Compose file: whether the service must be reachable to become healthy. Also on its Services. */
export const needsCallerLabel = 'kontiki.io/needs-caller';

/** A container that exits earlier never becomes ready. */
export const uptimeMsMin = 5_000;

export const prefersReady = ({ metadata }: Service): boolean => metadata.annotations?.[preferReadyAnnotation] === 'true';

export const hasBeenReady = ({ metadata }: Service): boolean => metadata.annotations?.[firstReadyAnnotation] !== undefined;

/** Whether a version that has never been ready is unreachable by name, even if no other version runs. */
export const withholdsNewVersions = (service: Service): boolean =>
  service.metadata.annotations?.[withholdUpdatesAnnotation] === 'true' && hasBeenReady(service);

/** Those of a namespace's Services that select the pod and prefer ready pods. */
export function composeServicesOf({ metadata: { labels } }: Pod, services: readonly Service[]): Service[] {
  return services.filter(prefersReady).filter(({ spec }) => {
    const selector = Object.entries(spec?.selector ?? {});
    return selector.length > 0 && selector.every(([key, value]) => labels?.[key] === value);
  });
}

/** For a virtual IP, the key of the Service that has its endpoints. */
export function headlessKeyOf({ metadata: { namespace, annotations } }: Service): string | undefined {
  const name = annotations?.[virtualIpOfAnnotation];
  return name ? `${namespace}/${name}` : undefined;
}

/** For a virtual IP, the headless Service that has its pods. Otherwise the Service itself. */
export function serviceBehind(service: Service, services: readonly Service[]): Service {
  const { namespace, annotations } = service.metadata;
  const name = annotations?.[virtualIpOfAnnotation];
  return services.find(({ metadata }) => metadata.name === name && metadata.namespace === namespace) ?? service;
}

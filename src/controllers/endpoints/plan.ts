/** Computes the Endpoints of a service: addresses grouped by their ports, with ready and other ones separate. Pure. */

import type { Endpoints, Service } from '../../machinery/kinds/types.ts';
import { headlessLabel } from '../../machinery/network/slice-labels.ts';
import { canonical } from '../same.ts';
import {
  type Backend,
  type BackendPort,
  backendsOf,
  hostnameOf,
  isHeadless,
  podReference,
  portsOf,
} from '../service-backends.ts';
import type { VersionStateOf } from '../unready-backends.ts';

export type Subset = NonNullable<Endpoints['subsets']>[number];
export type Address = NonNullable<Subset['addresses']>[number];

/** The most addresses in an Endpoints object; others are only in EndpointSlices. */
const addressesMax = 1_000;
const managedByLabel = 'endpoints.kubernetes.io/managed-by';
const overCapacityAnnotation = 'endpoints.kubernetes.io/over-capacity';

export interface EndpointsPlan {
  subsets: Subset[];
  labels: Record<string, string>;
  annotations: Record<string, string>;
}

export function planEndpoints(
  service: Service,
  pods: Parameters<typeof backendsOf>[1],
  versionStateOf?: VersionStateOf,
): EndpointsPlan {
  const backends = backendsOf(service, pods, versionStateOf).filter(({ terminating, ready }) => ready || !terminating);
  // If there are too many, ready ones are kept.
  const kept = [...backends].sort((a, b) => Number(b.ready) - Number(a.ready)).slice(0, addressesMax);
  const groups = new Map<string, { ports: BackendPort[]; backends: Backend[] }>();
  for (const backend of kept) {
    const ports = portsOf(service, backend.pod);
    if (ports.length === 0 && (service.spec?.ports?.length ?? 0) > 0) continue;
    const key = canonical(ports);
    const group = groups.getOrInsertComputed(key, () => ({ ports, backends: [] }));
    group.backends.push(backend);
  }
  const subsets = [...groups.entries()].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, group]) => subsetOf(service, group));
  return {
    subsets,
    labels: {
      ...service.metadata.labels,
      ...(isHeadless(service) ? { [headlessLabel]: '' } : {}),
      [managedByLabel]: 'endpoint-controller',
    },
    annotations: backends.length > kept.length ? { [overCapacityAnnotation]: 'truncated' } : {},
  };
}

function subsetOf(service: Service, { ports, backends }: { ports: BackendPort[]; backends: Backend[] }): Subset {
  const addresses = (ready: boolean) =>
    backends
      .filter((backend) => backend.ready === ready)
      .map((backend) => addressOf(service, backend))
      .sort((a, b) => (a.ip < b.ip ? -1 : 1));
  const [ready, notReady] = [addresses(true), addresses(false)];
  return {
    ...(ready.length > 0 ? { addresses: ready } : {}),
    ...(notReady.length > 0 ? { notReadyAddresses: notReady } : {}),
    ...(ports.length > 0 ? { ports } : {}),
  };
}

function addressOf(service: Service, { pod, ip }: Backend): Address {
  const hostname = hostnameOf(service, pod);
  const nodeName = pod.spec?.nodeName;
  return { ip, ...(hostname ? { hostname } : {}), ...(nodeName ? { nodeName } : {}), targetRef: podReference(pod) };
}

/** The machines that serve the API, as a browser addresses them. */

import { hostPort } from '../../lib/addresses.ts';
import { serviceNameLabel } from '../../machinery/network/slice-labels.ts';
import type { EndpointSlice } from '../../machinery/types.ts';
import type { StoreReader } from '../../store/types.ts';
import { objectOf } from '../objects/stored-objects.ts';

/** Empty while the cluster has no Endpoints of its API yet. */
export function originsOfMachines(store: StoreReader): string[] {
  const slices = store
    .list('/registry/discovery.k8s.io/endpointslices/default/')
    .records.map((record) => objectOf(record) as EndpointSlice)
    .filter(({ metadata }) => metadata.labels?.[serviceNameLabel] === 'kubernetes');
  return slices.flatMap(({ ports, endpoints }) =>
    (endpoints ?? []).flatMap(({ addresses, conditions }) =>
      conditions?.ready === false
        ? []
        : addresses.map((address) => new URL(`https://${hostPort(address, ports?.[0]?.port ?? 443)}`).origin),
    ),
  );
}

/** The same for a content security policy. Browsers ignore IPv6 addresses in one, so these machines are found by their port alone. */
export function sourcesOf(origins: readonly string[]): string[] {
  return [...new Set(origins.map((origin) => origin.replace(/\[.*\]/, '*')))];
}

/**
 * Computes the EndpointSlices for Endpoints that a user wrote: one for each set of ports and address family. Names are derived from both,
 * so a slice cannot be created twice. Pure.
 */

import { createHash } from 'node:crypto';
import { isIPv6 } from 'node:net';
import type { EndpointSlice, Endpoints, Service } from '../../machinery/kinds/types.ts';
import { managedByLabel, serviceNameLabel } from '../../machinery/network/slice-labels.ts';
import type { Address } from '../endpoints/plan.ts';
import { canonical } from '../same.ts';
import { selectorOf } from '../service-backends.ts';

export const manager = 'endpointslicemirroring-controller.k8s.io';
export const skipMirrorLabel = 'endpointslice.kubernetes.io/skip-mirror';
/** Older programs store their elected leader in an Endpoints object. */
const leaderAnnotation = 'control-plane.alpha.kubernetes.io/leader';
const endpointsMax = 1_000;

export type Mirror = Pick<EndpointSlice, 'addressType' | 'ports' | 'endpoints'> & {
  metadata: { name: string; labels: Record<string, string> };
};

export function planMirrors(service: Service | undefined, endpoints: Endpoints | undefined): Mirror[] {
  if (!service || !endpoints || service.spec?.type === 'ExternalName' || selectorOf(service)) return [];
  const { name, labels = {}, annotations = {} } = endpoints.metadata;
  if (labels[skipMirrorLabel] === 'true' || leaderAnnotation in annotations) return [];
  const mirrors = new Map<string, Mirror>();
  for (const { addresses, notReadyAddresses, ports } of endpoints.subsets ?? []) {
    const listed = [
      ...(addresses ?? []).map((address) => ({ address, ready: true })),
      ...(notReadyAddresses ?? []).map((address) => ({ address, ready: false })),
    ];
    const keys = { IPv4: canonical(['IPv4', ports ?? []]), IPv6: canonical(['IPv6', ports ?? []]) };
    for (const { address, ready } of listed) {
      const addressType = isIPv6(address.ip) ? 'IPv6' : 'IPv4';
      const key = keys[addressType];
      const mirror = mirrors.get(key) ?? {
        metadata: {
          name: `${name}-${createHash('sha256').update(key).digest('hex').slice(0, 10)}`,
          labels: { ...labels, [serviceNameLabel]: name, [managedByLabel]: manager },
        },
        addressType,
        ports: ports ?? [],
        endpoints: [],
      };
      mirrors.set(key, mirror);
      if ((mirror.endpoints?.length ?? 0) < endpointsMax) mirror.endpoints?.push(endpointOf(address, ready));
    }
  }
  return [...mirrors.values()];
}

function endpointOf({ ip, hostname, nodeName, targetRef }: Address, ready: boolean) {
  return {
    addresses: [ip],
    conditions: { ready },
    ...(hostname && { hostname }),
    ...(nodeName && { nodeName }),
    ...(targetRef && { targetRef }),
  };
}

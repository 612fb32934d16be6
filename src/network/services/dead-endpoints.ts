/**
 * Finds the pods that were removed from an unreachable node. They closed none of their connections, so a client would wait until
 * TCP gives up, which takes 15 minutes, or forever if it waits for a response. A pod that is only not ready keeps its connections:
 * its node may return. Pure.
 */

import type { EndpointSlice, Node } from '../../machinery/kinds/types.ts';
import { isInside } from '../pod/addresses/ranges.ts';

/** The IP addresses of such pods that `previous` had. `current`: all slices of its Service. */
export function deadEndpoints(
  previous: EndpointSlice,
  current: () => readonly EndpointSlice[],
  nodeNamed: (name: string) => Node | undefined,
): string[] {
  const silent = (previous.endpoints ?? []).flatMap(({ addresses: [ip], conditions, nodeName }) => {
    const { spec, status } = (conditions?.serving === false && nodeName && nodeNamed(nodeName)) || {};
    const isUnreachable = status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'Unknown');
    // Users write slices too, and a pod on the host network shares its address.
    return ip && isUnreachable && isInside(ip, spec?.podCIDRs ?? []) ? [ip] : [];
  });
  if (silent.length === 0) return [];

  const listed = new Set(current().flatMap(({ endpoints }) => (endpoints ?? []).map(({ addresses }) => addresses[0])));
  return silent.filter((ip) => !listed.has(ip));
}

/**
 * Which addresses of the load balancer pool this machine answers for. Pure. All machines come to the same answer from the same objects: the
 * machine for which a hash of its name and the address is the greatest, so that a machine that goes leaves the others' addresses in place.
 */
import { crc32 } from 'node:zlib';
import { canonical } from '../../lib/addresses.ts';
import type { AddressPool } from '../../machinery/network/address-pool.ts';
import { addressesOfNode, takesBalancedConnections } from '../../machinery/network/balanced-nodes.ts';
import type { EndpointSlice, Node, Service } from '../../machinery/types.ts';

export interface AnnouncedOptions {
  nodeName: string;
  pool: AddressPool;
  services: readonly Service[];
  slicesOf: (service: Service) => readonly EndpointSlice[];
  nodes: readonly Node[];
}

export function announcedHere({ nodeName, pool, services, slicesOf, nodes }: AnnouncedOptions): string[] {
  const able = nodes.filter(takesBalancedConnections).map(({ metadata }) => metadata.name);
  // A second machine that answered for one of these would cut the first one off.
  const ofMachines = new Set(nodes.flatMap(addressesOfNode));
  const own = services.flatMap((service) => {
    const { spec, status } = service;
    const ips = (status?.loadBalancer?.ingress ?? []).flatMap(({ ip }) => (ip && pool.has(ip) ? [canonical(ip)] : []));
    if (spec?.type !== 'LoadBalancer' || ips.length === 0) return [];
    // Pods that shall see their clients' addresses are reached only on their own machines.
    const chosen = spec.externalTrafficPolicy === 'Local' ? withPods(able, slicesOf(service)) : able;
    return ips.filter((ip) => !ofMachines.has(ip) && announcerOf(ip, chosen) === nodeName);
  });
  return [...new Set(own)].sort();
}

function withPods(able: readonly string[], slices: readonly EndpointSlice[]): readonly string[] {
  const ready = slices.flatMap(({ endpoints }) => endpoints ?? []).filter(({ conditions }) => conditions?.ready !== false);
  const names = new Set(ready.map(({ nodeName }) => nodeName));
  return able.filter((name) => names.has(name));
}

/** The machine with the greatest hash. */
export function announcerOf(ip: string, names: readonly string[]): string | undefined {
  // Checksums of texts that end alike differ in the same bits; multiplied they do not.
  const rank = (name: string) => Math.imul(crc32(`${ip} ${name}`), 0x9e3779b1) >>> 0;
  const ranked = names.map((name) => [rank(name), name] as const);
  return ranked.sort(([a, first], [b, second]) => b - a || (first < second ? -1 : 1))[0]?.[1];
}

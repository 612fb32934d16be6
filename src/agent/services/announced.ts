/**
 * Selects the load balancer addresses that this node announces, by rendezvous hashing of node name and address. All nodes reach
 * the same result, and removing a node moves no other node's addresses. Pure.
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
  // Announcing a node's own address from another node would cut the first one off.
  const ofNodes = new Set(nodes.flatMap(addressesOfNode));
  const own = services.flatMap((service) => {
    const { spec, status } = service;
    const ips = (status?.loadBalancer?.ingress ?? []).flatMap(({ ip }) => (ip && pool.has(ip) ? [canonical(ip)] : []));
    if (spec?.type !== 'LoadBalancer' || ips.length === 0) return [];
    // To preserve client addresses, only nodes with the Service's pods qualify.
    const chosen = spec.externalTrafficPolicy === 'Local' ? withPods(able, slicesOf(service)) : able;
    return ips.filter((ip) => !ofNodes.has(ip) && announcerOf(ip, chosen) === nodeName);
  });
  return [...new Set(own)].sort();
}

function withPods(able: readonly string[], slices: readonly EndpointSlice[]): readonly string[] {
  const ready = slices.flatMap(({ endpoints }) => endpoints ?? []).filter(({ conditions }) => conditions?.ready !== false);
  const names = new Set(ready.map(({ nodeName }) => nodeName));
  return able.filter((name) => names.has(name));
}

/** The node with the greatest hash. */
export function announcerOf(ip: string, names: readonly string[]): string | undefined {
  // CRCs of strings with the same suffix differ in the same bits; the multiplication mixes them.
  const rank = (name: string) => Math.imul(crc32(`${ip} ${name}`), 0x9e3779b1) >>> 0;
  const ranked = names.map((name) => [rank(name), name] as const);
  return ranked.sort(([a, first], [b, second]) => b - a || (first < second ? -1 : 1))[0]?.[1];
}

/**
 * Ranks the nodes that can announce a load balancer address: by their obstacles, then by rendezvous hashing of node name and
 * address. All nodes reach the same result, and removing a node moves no other node's addresses. Pure.
 */
import { crc32 } from 'node:zlib';
import type { EndpointSlice, Node, Service } from '../kinds/types.ts';
import { isUnusable, type Obstacles, obstaclesAt } from './address-reports.ts';
import { isAddressService } from './address-requests.ts';
import { nodesServing, servedAddressesOf } from './served-addresses.ts';

/** Those of the ready nodes that have the proxy or the pods that the Service's address needs. */
export function eligibleNodes(
  service: Service,
  ip: string,
  ready: readonly Node[],
  slices: readonly EndpointSlice[],
): readonly Node[] {
  if (isAddressService(service)) return nodesWithProxy(ip, ready);
  if (service.spec?.externalTrafficPolicy !== 'Local') return ready;

  // To preserve client addresses, only nodes with the Service's pods qualify.
  const endpoints = slices.flatMap(({ endpoints }) => endpoints ?? []).filter(({ conditions }) => conditions?.ready !== false);
  const names = new Set(endpoints.map(({ nodeName }) => nodeName));
  return ready.filter(({ metadata }) => names.has(metadata.name));
}

export const nodesWithProxy = (ip: string, nodes: readonly Node[]): Node[] =>
  nodes.filter((node) => servedAddressesOf(node).some((one) => one.ip === ip));

/** The eligible nodes that may announce the address, best first. If it works on none, one keeps it: the reports could be wrong. */
export function announcersOf(ip: string, eligible: readonly Node[], isDedicated: boolean): Node[] {
  const withMostPorts = (nodes: readonly Node[]) => (isDedicated ? nodesServing(ip, nodes) : nodes);
  const plain = byHash(ip, withMostPorts(eligible));
  const usable = eligible.filter((node) => !isUnusable(obstaclesAt(node, ip)));

  // Nothing is known about a node without a report, so it takes no address that another leaves to it.
  const willing = usable.filter((node) => node === plain[0] || obstaclesAt(node, ip));
  const costs = new Map(byHash(ip, withMostPorts(willing)).map((node) => [node, costOf(obstaclesAt(node, ip))]));
  if (costs.size === 0) return plain;

  const best = [...costs].sort(([, a], [, b]) => a - b).map(([node]) => node);
  return [...best, ...plain.filter((node) => !costs.has(node) && !obstaclesAt(node, ip))];
}

/** A node that is known to serve some ports goes before one that may serve none. */
function costOf({ isOffSubnet, closed = [], isRestricted }: Obstacles = {}): number {
  return (isOffSubnet ? 2 ** 20 : 0) + 2 * closed.length + (isRestricted ? 1 : 0);
}

function byHash(ip: string, nodes: readonly Node[]): Node[] {
  const hashed = nodes.map((node) => ({ node, name: node.metadata.name, hash: hashOf(ip, node.metadata.name) }));
  return hashed.sort((a, b) => b.hash - a.hash || (a.name < b.name ? -1 : 1)).map(({ node }) => node);
}

/** CRCs of strings with the same suffix differ in the same bits; the multiplication mixes them. */
export const hashOf = (key: string, nodeName: string): number => Math.imul(crc32(`${key} ${nodeName}`), 0x9e3779b1) >>> 0;

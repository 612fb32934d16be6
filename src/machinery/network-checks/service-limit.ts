/**
 * Bounds the Service rules of each namespace. Ports, addresses and endpoints multiply, so a few small objects could exhaust every
 * node. Nodes and the leader reach the same result from the same checked objects. Pure.
 */
import { families, familyOf } from '../../lib/net/addresses.ts';
import { splitKey } from '../client/informer.ts';
import { fixText } from '../diagnosis/hints.ts';
import type { EndpointSlice, Service } from '../kinds/types.ts';
import { addressesOf } from '../network/ip-addresses.ts';

/** Beyond this many entries in a namespace, its largest Services are left out. nft needs seconds for as many, and 2 KB for each. */
export const serviceEntriesMax = 150_000;
/** The kernel's time for a set of ranges grows with the square of its size. */
const entriesPerSourceRange = 25;
/** After each change of a Service, nodes check who holds each port of each external IP. */
const entriesPerExternalIp = 10;
/** A load balancer may list every node, and each node writes rules only for its own address. */
const balancedAddressesPerEntry = 4;

/** About the number of nftables elements. `slices` are those that the Service forwards to. */
export function entriesOfService(service: Service, slices: readonly EndpointSlice[]): number {
  const { spec: { ports = [], externalIPs = [], loadBalancerSourceRanges = [], sessionAffinity } = {}, status } = service;
  const balanced = (status?.loadBalancer?.ingress ?? []).flatMap(({ ip }) => ip || []);
  const nodePorts = Number(ports.some(({ nodePort }) => nodePort));
  const clusterIps = addressesOf(service);

  let entriesPerPort = 0;
  for (const family of families) {
    const countOf = (addresses: readonly string[]) => addresses.filter((address) => familyOf(address) === family).length;
    if (countOf(clusterIps) === 0) continue;

    const ofFamily = slices.filter(({ addressType }) => addressType === family);
    const endpoints = ofFamily.reduce((total, slice) => total + (slice.endpoints?.length || 1), 0);
    const ownBalanced = Math.min(1, countOf(balanced));
    const addresses = countOf(clusterIps) + countOf(externalIPs) + ownBalanced + nodePorts;
    entriesPerPort += addresses * (1 + endpoints * (sessionAffinity === 'ClientIP' ? 2 : 1));
    entriesPerPort += countOf(externalIPs) * entriesPerExternalIp;
    entriesPerPort += ownBalanced * countOf(loadBalancerSourceRanges) * entriesPerSourceRange;
    entriesPerPort += Math.floor(countOf(balanced) / balancedAddressesPerEntry);
  }
  return Math.max(1, ports.length) * entriesPerPort;
}

interface Usage {
  /** By the Service's key. */
  entries: Map<string, number>;
  total: number;
  leftOut: ReadonlySet<string>;
}

export class ServiceLimit {
  readonly #namespaces = new Map<string | undefined, Usage>();

  /** Takes the new sizes of changed Services, by key; 0 for a deleted one. Returns the keys for which `isLeftOut` has changed. */
  update(sizes: Iterable<readonly [key: string, entries: number]>): string[] {
    const touched = new Set<string | undefined>();
    for (const [key, entries] of sizes) {
      const { namespace } = splitKey(key);
      const usage = this.#namespaces.getOrInsertComputed(namespace, () => ({ entries: new Map(), total: 0, leftOut: new Set() }));
      usage.total += entries - (usage.entries.get(key) ?? 0);
      if (entries > 0) usage.entries.set(key, entries);
      else usage.entries.delete(key);
      touched.add(namespace);
    }

    return [...touched].flatMap((namespace) => {
      const usage = this.#namespaces.get(namespace) as Usage;
      const before = usage.leftOut;
      usage.leftOut = largestOf(usage);
      if (usage.total === 0) this.#namespaces.delete(namespace);
      return [...before, ...usage.leftOut].filter((key) => before.has(key) !== usage.leftOut.has(key));
    });
  }

  isLeftOut(key: string): boolean {
    return this.#namespaces.get(splitKey(key).namespace)?.leftOut.has(key) ?? false;
  }
}

/** The Services that must go for the others to fit. */
function largestOf({ entries, total }: Usage): Set<string> {
  const largest = new Set<string>();
  if (total <= serviceEntriesMax) return largest;

  let left = total;
  for (const [key, size] of [...entries].sort(([a, ofA], [b, ofB]) => ofB - ofA || (a < b ? 1 : -1))) {
    if (left <= serviceEntriesMax) break;
    largest.add(key);
    left -= size;
  }
  return largest;
}

export const overLimitMessage = [
  `The Services of this namespace need more than ${serviceEntriesMax} entries on a node, and this is one of the largest.`,
  'Nodes do not forward it.',
  fixText(['give it fewer ports, externalIPs, source ranges or endpoints', 'move it to another namespace']),
].join(' ');

/** Chooses the node IP when the daemon starts, unless the configuration names one. See docs/adr/0049-node-ip-and-joining.md. */
import { execFile } from 'node:child_process';
import { lookup } from 'node:dns/promises';
import { promisify } from 'node:util';
import { defaultAddress, isOnContainerBridge, ownAddresses, stableAddress } from '../host/linux/network.ts';
import { canonical } from '../lib/addresses.ts';
import { type Clock, delay, systemClock } from '../lib/clock.ts';
import { NodeError } from '../lib/node-error.ts';
import { type NodeConfig, setNodeIp } from './config.ts';
import { endpointOf } from './endpoint.ts';
import { familiesOf } from './ranges.ts';
import { isContainer, remembered } from './remembered.ts';

/** The cluster's network may come up after another one at boot. This is long enough for DHCP; then the node takes another address. */
const lateNetworkMs = 10_000;
const pollMs = 250;
/** The routes to further members are not looked up. */
const destinationsMax = 4;
const routeLookupMs = 5_000;

export interface HostNetwork {
  /** The addresses that the node may take. */
  addresses(): readonly string[];
  /** The source address of the route to an IP address. Undefined without a route. */
  sourceTowards(address: string): Promise<string | undefined>;
  defaultAddress(): Promise<string | undefined>;
}

export interface Wanted {
  /** The addresses under which the node is known. */
  kept: readonly string[];
  /** The addresses of nodes that it must reach, the most important first. */
  destinations: readonly string[];
  /** How long to wait for a kept address or, without one, for any. */
  waitMs: number;
}

/** Undefined if the host has no address. */
export async function pickAddress(wanted: Wanted, host: HostNetwork, clock: Clock): Promise<string | undefined> {
  const endMs = clock.monotonicMs() + wanted.waitMs;
  for (;;) {
    const present = host.addresses();
    const kept = wanted.kept.find((address) => present.includes(address));
    if (kept) return kept;
    if ((wanted.kept.length === 0 && present.length > 0) || clock.monotonicMs() >= endMs) break;
    await delay(clock, pollMs);
  }
  for (const destination of wanted.destinations.slice(0, destinationsMax)) {
    const source = await host.sourceTowards(destination);
    // The source is a loopback address behind an SSH tunnel, and may be on another interface than the configured one.
    if (source && host.addresses().includes(source)) return source;
  }
  return host.defaultAddress();
}

/**
 * Sets `config.nodeIp`. `join`: the address after --join. Resolves with the address that the node had before, if it had to give that up.
 * Throws NodeError 'InvalidConfig' if `nodeInterface` does not have the address.
 */
export async function chooseNodeIp(config: NodeConfig, join?: string): Promise<string | undefined> {
  const { nodeInterface, isNodeIpGiven } = config;
  if (isNodeIpGiven) {
    if (nodeInterface && !ownAddresses(nodeInterface).includes(canonical(config.nodeIp)))
      throw new NodeError(
        'InvalidConfig',
        `nodeIp ${config.nodeIp} is not an address of nodeInterface ${nodeInterface}: set only one of them`,
      );
    return undefined;
  }
  const { own = [], others = [] } = remembered(config.dataDir) ?? {};
  // An address that is up, but on another interface than the configured one, is not late. A single node takes Docker's only for lack of another.
  const isDropped = (address: string) =>
    nodeInterface
      ? ownAddresses().includes(address) && !ownAddresses(nodeInterface).includes(address)
      : others.length === 0 && isOnContainerBridge(address);
  const kept = own.some(isDropped) ? [] : own;
  // A container has its network before it starts.
  const waitMs = (kept.length > 0 || nodeInterface) && !isContainer() ? lateNetworkMs : 0;
  const isKept = kept.some((address) => ownAddresses(nodeInterface).includes(address));
  // A member does not depend on DNS at boot.
  const destinations = [...(join && !isKept ? await addressesOf(join) : []), ...others];
  const address = await pickAddress({ kept, destinations, waitMs }, hostNetwork(config), systemClock);
  if (address === undefined && nodeInterface) {
    const cure = 'bring it up, or choose another one from: ip -brief address';
    throw new NodeError('InvalidConfig', `nodeInterface ${nodeInterface} does not exist, is down or has no IP address: ${cure}`);
  }
  if (address !== undefined) setNodeIp(config, address);
  return kept.includes(config.nodeIp) ? undefined : kept[0];
}

/** The IP addresses of a peer address, IPv4 first. Empty if its name does not resolve, which the join itself reports. */
export async function addressesOf(peer: string): Promise<string[]> {
  const endpoint = endpointOf(peer);
  const found = endpoint ? await lookup(endpoint.host, { all: true, order: 'ipv4first' }).catch(() => []) : [];
  return found.map(({ address }) => canonical(address));
}

function hostNetwork({ nodeInterface, givenRanges }: NodeConfig): HostNetwork {
  return {
    addresses: () => ownAddresses(nodeInterface),
    sourceTowards: (address) => routeSource('route', 'get', address),
    async defaultAddress() {
      const address = defaultAddress(nodeInterface, givenRanges.podCidr ? familiesOf(givenRanges.podCidr) : []);
      if (address === undefined || nodeInterface) return address;
      // Only `ip` shows a route's `src`, which selects among the addresses of its interface.
      const source = await routeSource(address.includes(':') ? '-6' : '-4', 'route', 'show', 'default');
      return source && ownAddresses().includes(source) ? source : address;
    },
  };
}

async function routeSource(...words: string[]): Promise<string | undefined> {
  // It fails if there is no route.
  const answer = await promisify(execFile)('ip', ['-json', ...words], { timeout: routeLookupMs }).catch(() => undefined);
  const source = (JSON.parse(answer?.stdout || '[]') as { prefsrc?: string }[])[0]?.prefsrc;
  return source && stableAddress(source);
}

/** Applies ../node-ip.ts to this host's interfaces and routes. */

import { lookup } from 'node:dns/promises';
import { promisify } from 'node:util';
import { linuxFiles } from '../../host/linux/index.ts';
import { defaultAddress, isOnContainerBridge, ownAddresses, stableAddress } from '../../host/linux/network.ts';
import { execFile } from '../../host/linux/processes/spawn.ts';
import { canonical } from '../../lib/net/addresses.ts';
import { NodeError } from '../../lib/node-error.ts';
import { systemClock } from '../../lib/time/clock.ts';
import { type NodeConfig, setNodeIp } from '../config.ts';
import { endpointOf } from '../endpoint.ts';
import { type HostNetwork, pickAddress } from '../node-ip.ts';
import { familiesOf } from '../ranges.ts';
import { remembered } from '../remembered.ts';
import { isContainer } from './load.ts';

/** The cluster's network may come up after another one at boot. This is long enough for DHCP; then the node takes another address. */
const lateNetworkMs = 10_000;
const routeLookupMs = 5_000;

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
  const { own = [], others = [] } = remembered(linuxFiles, config.dataDir) ?? {};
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
    const fix = 'bring it up, or choose another one from: ip -brief address';
    throw new NodeError('InvalidConfig', `nodeInterface ${nodeInterface} does not exist, is down or has no IP address: ${fix}`);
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
  const response = await promisify(execFile)('ip', ['-json', ...words], { timeout: routeLookupMs }).catch(() => undefined);
  const source = (JSON.parse(response?.stdout || '[]') as { prefsrc?: string }[])[0]?.prefsrc;
  return source && stableAddress(source);
}

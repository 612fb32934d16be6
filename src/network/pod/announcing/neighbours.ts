/** Announces and probes addresses on the node's networks: ARP for IPv4, NDP for IPv6. */

import type { Executor } from '../../../host/executor.ts';
import { namedArguments, perlProgram } from '../../../host/linux/perl/programs.ts';
import { type Address, bitsOf, familyOf, firstOf, parseAddress } from '../../../lib/net/addresses.ts';
import { hasCarrier, type Link } from '../kernel/ip-tool.ts';
import { bridgeName } from '../links/bridge.ts';

const program = perlProgram('neighbours.pl');

const run = (executor: Executor, link: Link, command: string, args: readonly string[]) =>
  executor.check('perl', [program, ...namedArguments({ command, index: link.ifindex, mac: link.address ?? '' }, args)]);

/** Updates the neighbors' caches at once. */
export async function announceAddresses(executor: Executor, link: Link, ips: readonly string[]): Promise<void> {
  await run(executor, link, 'announce', ips);
}

/** The MAC addresses of other hosts that answer for `ips`, by IP address. Takes 250 ms for each family with an unanswered one. */
export function resolveMacs(executor: Executor, link: Link, ips: readonly string[]): Promise<Map<string, string>> {
  return request(executor, link, ips, (own, ofFamily) => ['resolve', own, ...ofFamily]);
}

/** Like `resolveMacs`, but leaves out proxies, such as other nodes. Takes 600 ms for each family. */
export async function probeOwners(executor: Executor, link: Link, ips: readonly string[]): Promise<Map<string, string>> {
  const macs = await request(executor, link, ips, (own, ofFamily) => ['probe', ...ofFamily, ...(own ? [own] : [])]);

  // A device that claims this node's own address answers for others too.
  const proxies = [...macs].flatMap(([ip, mac]) => (ips.includes(ip) ? [] : mac));
  return new Map([...macs].filter(([, mac]) => !proxies.includes(mac)));
}

/** `commandFor` gets the link's own address and the addresses of one family. */
async function request(
  executor: Executor,
  link: Link,
  ips: readonly string[],
  commandFor: (own: string, ofFamily: readonly string[]) => [string, ...string[]],
): Promise<Map<string, string>> {
  const macs = new Map<string, string>();
  for (const [family, ofFamily] of Map.groupBy(ips, (ip) => familyOf(ip))) {
    const own = link.addr_info?.find(({ local }) => familyOf(local) === family)?.local ?? '';
    const [command, ...args] = commandFor(own, ofFamily);
    const output = await run(executor, link, command, args);
    for (const [, ip, mac] of output.matchAll(/^(\S+) (\S+)$/gm)) macs.set(ip!, mac!);
  }
  return macs;
}

/** The device in whose subnet the address is. Of several, the first that has a carrier. */
export function linkTo(links: readonly Link[], ip: string): Link | undefined {
  const address = parseAddress(ip) as Address;
  const inSubnet = links.filter(({ ifname, addr_info = [] }) =>
    addr_info.some(({ local, prefixlen }) => {
      const own = parseAddress(local);
      if (own === undefined || bitsOf(own) !== bitsOf(address) || ifname === bridgeName || ifname === 'lo') return false;
      return firstOf(own, prefixlen) === firstOf(address, prefixlen);
    }),
  );
  return inSubnet.find(hasCarrier) ?? inSubnet[0];
}

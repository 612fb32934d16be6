/**
 * The addresses of local clusters answer only in their namespaces. What a program of the machine sends there would leave for whoever has
 * these addresses in the machine's network. Two rules of the kernel's routing policy refuse it at once: the first follows any route that the
 * machine has to such an address, now or later (a VPN's, for example); the second refuses what only the default route would take.
 * All local clusters share the rules, and the last one removes them.
 */

import { BlockList, isIPv4 } from 'node:net';
import { readIfExists } from '../../host/linux/durable-file.ts';
import { errorMessage } from '../../lib/errors.ts';
import { run } from './commands.ts';

const base = '10.77.0.0';
const bits = 16;
/** Machines, pods and services of every local cluster. */
export const clusterRange = `${base}/${bits}`;

const range = new BlockList();
range.addSubnet(base, bits);
export const isOfCluster = (address: string) => isIPv4(address) && range.check(address);

/** The rules stand before the main table (32766), and behind those that VPNs such as Tailscale put first. */
const [ownRoutes, refusal] = [30_000, 30_001];
/** Two commands at the same time must not add a rule twice, nor remove what the other has just found. */
const lock = '/run/kontiki-dev.lock';

const add = `
has() { ip rule show pref "$1" | grep -q 'to ${clusterRange} '; }
has ${ownRoutes} || ip rule add pref ${ownRoutes} to ${clusterRange} lookup main suppress_prefixlength 1
has ${refusal} || ip rule add pref ${refusal} to ${clusterRange} unreachable`;
const remove = `
for one in /run/netns/ktk-*-br; do [ ! -e "$one" ] || exit 0; done
for pref in ${refusal} ${ownRoutes}; do
  while ip rule show pref $pref | grep -q 'to ${clusterRange} '; do ip rule delete pref $pref to ${clusterRange}; done
done`;

/** Must be called when the cluster's namespaces are there. Can be repeated. Returns why not all is refused, for a person. */
export async function refuseStrays(): Promise<string | undefined> {
  const outside = 'packets to cluster IP addresses are routed out of this host; to reach the cluster: kontiki dev shell 1';
  try {
    const known = await neighbours();
    if (known.length > 0) return `this host's network overlaps ${clusterRange} (${known[0]}), so ${outside}`;
    await locked(add);
  } catch (error) {
    return `${outside} (${errorMessage(error)})`;
  }
  return undefined;
}

/** Must be called when the cluster's namespaces are gone. Can be repeated. */
export async function allowStrays(): Promise<void> {
  await locked(remove);
}

const locked = (script: string) => run('flock', [lock, 'sh', '-ec', script]);

/** Addresses of the range that this machine works with: DNS servers, and who is connected, perhaps the person that calls this. */
async function neighbours(): Promise<string[]> {
  const servers = [...(readIfExists('/etc/resolv.conf') ?? '').matchAll(/^\s*nameserver\s+(\S+)/gm)].map(
    ([, address = '']) => address,
  );
  const connected = await run('ss', ['-Htn', 'state', 'established', 'dst', clusterRange]);
  return [...servers.filter(isOfCluster), ...(connected.match(/\S+(?=:\d+\s*$)/m) ?? [])];
}

/**
 * A local cluster's addresses exist only in its namespaces, so host traffic to them would leak into the host's network. Two
 * policy routing rules reject it at once: the first honors any specific route to such an address, now or later (a VPN's, for
 * example); the second rejects what only the default route would match. All local clusters share the rules, and the last one
 * removes them.
 */

import { BlockList, isIPv4 } from 'node:net';
import { readIfExists } from '../../host/linux/durable-file.ts';
import { errorMessage } from '../../lib/errors.ts';
import { run } from './commands.ts';

const base = '10.77.0.0';
const bits = 16;
/** Covers the nodes, pods and Services of every local cluster. */
export const clusterRange = `${base}/${bits}`;

const range = new BlockList();
range.addSubnet(base, bits);
export const isOfCluster = (address: string) => isIPv4(address) && range.check(address);

/** Rule priorities: before the main table (32766), after those of VPNs such as Tailscale. */
const [ownRoutes, refusal] = [30_000, 30_001];
/** Keeps concurrent commands from adding a rule twice, or removing one that the other has just found. */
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

/** Call after the cluster's namespaces are created. Idempotent. Returns a warning if not all traffic is blocked. */
export async function blockLeakedTraffic(): Promise<string | undefined> {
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

/** Call after the cluster's namespaces are removed. Idempotent. */
export async function unblockLeakedTraffic(): Promise<void> {
  await locked(remove);
}

const locked = (script: string) => run('flock', [lock, 'sh', '-ec', script]);

/** Addresses in the range that this host uses: DNS servers and connected peers, possibly the user's own session. */
async function neighbours(): Promise<string[]> {
  const resolvConf = readIfExists('/etc/resolv.conf') ?? '';
  const servers = [...resolvConf.matchAll(/^\s*nameserver\s+(\S+)/gm)].map(([, address = '']) => address);
  const connected = await run('ss', ['-Htn', 'state', 'established', 'dst', clusterRange]);
  return [...servers.filter(isOfCluster), ...(connected.match(/\S+(?=:\d+\s*$)/m) ?? [])];
}

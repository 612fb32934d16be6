/**
 * Routes for a pod with several networks. Replies to traffic from the pod network leave through it, even if another network
 * contains the client's address; Services need that. A pod whose default route uses another network still reaches the cluster.
 */

import type { Executor } from '../../host/executor.ts';
import { inNetwork } from '../../host/linux/executor/system-calls.ts';
import { type Family, families, familyOf } from '../../lib/net/addresses.ts';
import { NetworkError } from '../errors.ts';

/** A secondary network that carries a pod's default routes. */
export interface DefaultRoute {
  interface: string;
  gateways: readonly string[];
}

/** The interface in the pod network. */
const own = 'eth0';
/** The routing table and rule priority for replies through the pod network. */
const table = 100;

/** Called when the pod has all its interfaces. Plugins may have changed the default route. NetworkError 'Network'. */
export async function setUpRoutes(executor: Executor, netnsFile: string, elsewhere: DefaultRoute | undefined): Promise<void> {
  await arrange(executor, netnsFile, (family, ips, gateway) => routeLines(family, ips, gateway, elsewhere));
}

/** Prepares a pod that gets another interface later: its default route stays. NetworkError 'Network'. */
export async function setUpReplyRoutes(executor: Executor, netnsFile: string): Promise<void> {
  await arrange(executor, netnsFile, (_, ips, gateway) => responseLines(ips, gateway));
}

interface Lines {
  /** Possible leftovers of an earlier attempt, removed first. */
  leftover: string[];
  changes: string[];
}

async function arrange(
  executor: Executor,
  netnsFile: string,
  linesFor: (family: Family, ips: readonly string[], gateway: string) => Lines,
): Promise<void> {
  const addresses = await addressesOf(executor, netnsFile);
  await forEachFamily(executor, netnsFile, async (family, gateway, change) => {
    const ips = addresses.filter((ip) => familyOf(ip) === family);
    const { leftover, changes } = linesFor(family, ips, gateway);
    await ip(executor, netnsFile, [flagOf(family), '-force', '-batch', '-'], leftover);
    await change(changes);
  });
}

/** Routes these CIDRs through the pod network, regardless of the default route. Idempotent. NetworkError 'Network'. */
export async function routeToCluster(executor: Executor, netnsFile: string, ranges: readonly string[]): Promise<void> {
  await forEachFamily(executor, netnsFile, async (family, gateway, change) => {
    const its = ranges.filter((range) => familyOf(range) === family);
    await change(its.map((range) => `route replace ${range} via ${gateway} dev ${own} onlink`));
  });
}

const nextHopOf = (gateway: string, device = own) => `via ${gateway} dev ${device} onlink`;

function routeLines(family: Family, ips: readonly string[], gateway: string, elsewhere: DefaultRoute | undefined): Lines {
  const { leftover, changes } = responseLines(ips, gateway);
  const other = elsewhere?.gateways.find((one) => familyOf(one) === family);
  return {
    leftover: [...leftover, 'route flush default'],
    changes: [...changes, `route replace default ${other ? nextHopOf(other, elsewhere?.interface) : nextHopOf(gateway)}`],
  };
}

function responseLines(ips: readonly string[], gateway: string): Lines {
  const rules = ips.map((one) => `from ${one} lookup ${table} priority ${table}`);
  return {
    leftover: rules.map((rule) => `rule delete ${rule}`),
    changes: [`route replace default ${nextHopOf(gateway)} table ${table}`, ...rules.map((rule) => `rule add ${rule}`)],
  };
}

async function forEachFamily(
  executor: Executor,
  netnsFile: string,
  use: (family: Family, gateway: string, change: (lines: readonly string[]) => Promise<void>) => Promise<void>,
): Promise<void> {
  for (const family of families) {
    const gateway = await gatewayOf(executor, netnsFile, family);
    if (gateway === undefined) continue;
    await use(family, gateway, async (lines) => {
      const { exitCode, stderr } = await ip(executor, netnsFile, [flagOf(family), '-batch', '-'], lines);
      if (exitCode !== 0) throw new NetworkError('Network', `failed to set the pod's routes: ${stderr.trim()}`, { lines });
    });
  }
}

const flagOf = (family: Family) => (family === 'IPv4' ? '-4' : '-6');

/** The pod's addresses in the pod network. */
async function addressesOf(executor: Executor, netnsFile: string): Promise<string[]> {
  const { exitCode, stdout, stderr } = await ip(executor, netnsFile, ['-j', 'address', 'show', 'dev', own, 'scope', 'global']);
  if (exitCode !== 0) throw new NetworkError('Network', `the pod has no interface ${own}: ${stderr.trim()}`);
  const links = JSON.parse(stdout) as { addr_info?: { local?: string }[] }[];
  return links.flatMap(({ addr_info = [] }) => addr_info.flatMap(({ local }) => (local ? [local] : [])));
}

/** The node's address in the pod network. If the default route has already moved, it is still in the reply table. */
async function gatewayOf(executor: Executor, netnsFile: string, family: Family): Promise<string | undefined> {
  for (const name of ['main', String(table)]) {
    const args = ['-j', flagOf(family), 'route', 'show', 'default', 'dev', own, 'table', name];
    const { exitCode, stdout } = await ip(executor, netnsFile, args);
    // The table does not exist before the first route in it.
    const routes = exitCode === 0 && stdout.trim() ? (JSON.parse(stdout) as { gateway?: string }[]) : [];
    const found = routes.find(({ gateway }) => gateway)?.gateway;
    if (found) return found;
  }
  return undefined;
}

function ip(executor: Executor, netnsFile: string, args: readonly string[], lines: readonly string[] = []) {
  return executor.run(...inNetwork(netnsFile, 'ip', args), { stdin: lines.map((line) => `${line}\n`).join('') });
}

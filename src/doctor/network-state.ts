/** Reads the host's interfaces, firewalls and sockets, and Kontiki's own nftables tables. */

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { type Family, families } from '../lib/net/addresses.ts';
import {
  type Content,
  contains,
  type HostChain,
  type Link,
  type Listener,
  listenersIn,
  type Run,
  readContent,
  readHostChains,
  type Target,
} from '../network/index.ts';

export interface NetworkState {
  chains: readonly HostChain[];
  links: readonly Link[];
  listeners: readonly Listener[];
  /** Those of haproxy. */
  proxyListeners: readonly Listener[];
  tables: readonly OwnTable[];
}

export interface OwnTable {
  family: Family;
  content: Content;
  /** Not so until an agent has applied the client filter. */
  isFiltered: boolean;
}

export const runHere: Run = async (program, args) =>
  (await promisify(execFile)(program, args, { timeout: 20_000, maxBuffer: 2 ** 28 })).stdout;

export async function readNetworkState(run = runHere): Promise<NetworkState> {
  const chains = await readHostChains(run);
  if (!chains) throw new Error('firewalld is reloading');

  const links = JSON.parse(await run('ip', ['-json', '-details', 'address'])) as Link[];
  const sockets = await run('ss', ['-Hltunp']);
  const listeners = listenersIn(sockets).sort((a, b) => a.port - b.port);
  const proxyListeners = listenersIn(sockets.replaceAll(/^(?!.*"haproxy").*$/gm, ''));

  const overview = await run('nft', ['list', 'chains']);
  const tables: OwnTable[] = [];
  for (const family of families) {
    const table = [family === 'IPv4' ? 'ip' : 'ip6', 'kontiki'];
    const exists = overview.includes(`table ${table.join(' ')} {`);
    const listing = exists ? await run('nft', ['--json', 'list', 'table', ...table]) : '{"nftables": []}';
    tables.push({ family, content: readContent(listing), isFiltered: /"chain": "(internal_)?clients"/.test(listing) });
  }
  return { chains, links, listeners, proxyListeners, tables };
}

/** The elements of one of our sets or maps, of both families. */
export const keysIn = (tables: readonly OwnTable[], name: string): string[] =>
  tables.flatMap(({ content }) => [...(content.get(name)?.keys() ?? [])]);

/** The addresses and ports in `service_ports` or `host_ports_of`. */
export function targetsIn({ content }: OwnTable, map: string): Target[] {
  const serviceCidrs = [...(content.get('service_ranges')?.keys() ?? [])];
  return [...(content.get(map)?.keys() ?? [])].map((key) => {
    const [ip = '', protocol = '', port] = key.split(' . ');
    const [backend = ''] = content.get('service_slots_outside')?.get(`${key} . 0`)?.split(' . ') ?? [];
    // haproxy is the only backend at a ClusterIP.
    return {
      ip,
      protocol,
      port: Number(port),
      listenIp: serviceCidrs.some((cidr) => contains(cidr, backend)) ? backend : undefined,
    };
  });
}

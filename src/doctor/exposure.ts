/** Lists what other hosts can reach on each interface. It is computed from the rules and sockets in the kernel; no packet is sent. */

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { errorMessage } from '../lib/errors.ts';
import { type Family, families, hostPort } from '../lib/net/addresses.ts';
import type { PendingDefaults } from '../machinery/defaults/table.ts';
import { vxlanPort } from '../machinery/network/tunnel-ports.ts';
import type { HostChain, Link } from '../network/index.ts';
import {
  addressesOn,
  type ClientFilter,
  type Content,
  clientFilterOf,
  contains,
  type FilterRule,
  isPublicIp,
  type Listener,
  listenersIn,
  type Match,
  noFilter,
  outerLinks,
  type Run,
  readContent,
  readHostChains,
  restrictsClients,
} from '../network/index.ts';
import { type Finding, good, hint, warning } from './finding.ts';

export interface ExposedNode {
  pendingDefaults?: PendingDefaults;
  nodeIp: string;
  externalIp?: string | undefined;
}

export interface Exposure {
  interface: string;
  /** The interface has a public address. */
  isPublic: boolean;
  kind: 'host processes' | 'NodePorts' | 'hostPorts' | 'Service addresses' | 'cluster CIDRs';
  /** Such as `22/tcp`, `10.0.0.1:5432/tcp` or a CIDR. */
  target: string;
  isForAll: boolean;
}

type Packet = Partial<Record<Match['field'], string>>;
type RuleLists = readonly (readonly FilterRule[])[];

/** The kernel's state for one IP family. */
interface FamilyState {
  chains: readonly HostChain[];
  filter: ClientFilter;
  content: Content;
  listeners: readonly Listener[];
}

const runHere: Run = async (program, args) =>
  (await promisify(execFile)(program, args, { timeout: 20_000, maxBuffer: 2 ** 28 })).stdout;

export async function examineExposure(node: ExposedNode, run = runHere): Promise<Finding[]> {
  try {
    const byInterface = Map.groupBy(await readExposure(node, run), (exposure) => exposure.interface);
    return [...byInterface].map(([name, exposures]) => findingFor(name, exposures));
  } catch (error) {
    return [warning('open ports', `not listed: ${errorMessage(error)}`, 'try again; then see kontiki logs')];
  }
}

/** Whether the host's firewall restricts the clients of Services. One that cannot be read may do so. */
export async function filtersServices({ nodeIp }: Pick<ExposedNode, 'nodeIp'>, run = runHere): Promise<boolean> {
  const chains = await readHostChains(run).catch(() => undefined);
  if (!chains) return true;

  const filters = families.map((family) => clientFilterOf({ chains, links: [], nodeIp }, family));
  return filters.some(restrictsClients);
}

function findingFor(name: string, exposures: readonly Exposure[]): Finding {
  const about = `open on ${name}`;
  const groups = Map.groupBy(exposures, ({ kind, isForAll }) => (isForAll ? kind : `${kind} (some sources only)`));
  const message = [...groups]
    .map(([title, all]) => `${title}: ${[...new Set(all.map(({ target }) => target))].join(', ')}`)
    .join('; ');

  const isUnprotected = exposures.some(({ kind, isPublic, isForAll }) => kind === 'cluster CIDRs' && isPublic && isForAll);
  const fix = 'neighbours on this public network can reach every Service: enable a firewall that denies by default, such as ufw';
  return isUnprotected ? hint(about, message, fix) : good(about, message);
}

export async function readExposure(node: ExposedNode, run: Run): Promise<Exposure[]> {
  const all = await readHostChains(run);
  if (!all) throw new Error('firewalld is reloading');

  const links = JSON.parse(await run('ip', ['-json', '-details', 'address'])) as Link[];
  const listeners = listenersIn(await run('ss', ['-Hltun'])).sort((a, b) => a.port - b.port);
  const tables = await run('nft', ['list', 'chains']);

  const exposures: Exposure[] = [];
  for (const family of families) {
    const table = [family === 'IPv4' ? 'ip' : 'ip6', 'kontiki'];
    const exists = tables.includes(`table ${table.join(' ')} {`);
    const listing = exists ? await run('nft', ['--json', 'list', 'table', ...table]) : '{"nftables": []}';
    // Not so with an agent of an earlier release, or one that is stopped or has failed to apply the filter.
    const isFiltered = /"chain": "(internal_)?clients"/.test(listing);
    const filter = isFiltered ? clientFilterOf({ ...node, chains: all, links }, family) : noFilter;
    const state = { chains: all.filter((chain) => chain.family === family), filter, content: readContent(listing), listeners };
    exposures.push(...outerLinks(links).flatMap((link) => exposuresOn(link, family, state)));
  }
  return exposures;
}

function exposuresOn(link: Link, family: Family, { chains, filter, content, listeners }: FamilyState): Exposure[] {
  const addresses = addressesOn(link, family).map(({ local }) => local);
  if (addresses.length === 0) return [];

  const keys = (name: string) => [...(content.get(name)?.keys() ?? [])];
  const podCidrs = new Set(keys('pod_ranges'));
  const arePodCidrs = (cidrs: readonly string[]) => cidrs.length > 0 && cidrs.every((cidr) => podCidrs.has(cidr));
  const isForHosts = ({ matches }: FilterRule) =>
    !matches.some(({ field, values, isNegated }) => field === 'source' && !isNegated && arePodCidrs(values));

  const found: Exposure[] = [];
  const check = (kind: Exposure['kind'], target: string, packet: Packet, lists: RuleLists) => {
    const results = lists.map((rules) => allowedSources(rules.filter(isForHosts), { ...packet, interface: link.ifname }));
    if (results.includes('none')) return;
    found.push({
      interface: link.ifname,
      isPublic: addresses.some(isPublicIp),
      kind,
      target,
      isForAll: !results.includes('some'),
    });
  };
  const fields = (name: string) => keys(name).map((key) => key.split(' . '));
  const input = chains.filter(({ hook }) => hook === 'input').map(({ rules }) => rules);

  for (const destination of addresses) {
    for (const listener of listeners.filter(({ ip }) => ip === '0.0.0.0' || ip === destination)) {
      const packet = { destination, protocol: listener.protocol.toLowerCase(), port: String(listener.port) };
      const target = `${packet.port}/${packet.protocol}`;
      check('host processes', target, packet, target === `${vxlanPort}/udp` ? [...input, someSources] : input);
    }
    for (const [kind, map] of [
      ['NodePorts', 'node_ports'],
      ['hostPorts', 'host_ports'],
    ] as const) {
      for (const [protocol, port] of fields(map))
        check(kind, `${port}/${protocol}`, { destination, protocol, port }, [...filter.published, filter.anyAddress]);
    }
  }

  for (const [kind, map] of [
    ['Service addresses', 'service_ports'],
    ['hostPorts', 'host_ports_of'],
  ] as const) {
    for (const [destination = '', protocol, port = ''] of fields(map)) {
      if ([...keys('service_ranges'), ...podCidrs, '127.0.0.0/8'].some((cidr) => contains(cidr, destination))) continue;

      const hasSourceRanges = content.get('guarded')?.has(`${destination} . ${protocol} . ${port}`);
      const lists = hasSourceRanges ? [...filter.published, someSources] : filter.published;
      check(kind, `${hostPort(destination, port)}/${protocol}`, { destination, protocol, port }, lists);
    }
  }

  for (const cidr of [...keys('service_ranges'), ...keys('own_pods')])
    check('cluster CIDRs', cidr, { destination: cidr.split('/')[0] }, [filter.internal]);
  return found;
}

const someSources: FilterRule[] = [
  { matches: [{ field: 'source', values: [] }], allows: true },
  { matches: [], allows: false },
];

/** `all`: any source that the rules do not name. */
function allowedSources(rules: readonly FilterRule[], packet: Packet): 'all' | 'some' | 'none' {
  let hasExceptions = false;
  for (const { matches, allows } of rules) {
    const { known = [], open = [] } = Object.groupBy(matches, ({ field }) => (packet[field] === undefined ? 'open' : 'known'));
    if (!known.every((match) => holds(match, packet[match.field] ?? ''))) continue;

    if (open.some(({ isNegated }) => !isNegated)) hasExceptions ||= allows;
    else if (allows) return 'all';
    else return hasExceptions ? 'some' : 'none';
  }
  return 'all';
}

function holds({ field, values, isNegated = false }: Match, actual: string): boolean {
  const fits = (value: string) => {
    if (field === 'destination') return contains(value, actual);
    if (field !== 'port') return value.endsWith('*') ? actual.startsWith(value.slice(0, -1)) : value === actual;

    const [first = 0, last = first] = value.split('-').map(Number);
    return first <= Number(actual) && Number(actual) <= last;
  };
  return values.some(fits) !== isNegated;
}

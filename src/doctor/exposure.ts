/** Lists what other hosts can reach on each interface. It is computed from the rules and sockets in the kernel; no packet is sent. */

import type { NodeConfig } from '../config/config.ts';
import { errorMessage } from '../lib/errors.ts';
import { hostPort } from '../lib/net/addresses.ts';
import { vxlanPort } from '../machinery/network/tunnel-ports.ts';
import {
  type Access,
  accessAfterDnat,
  accessBy,
  accessThrough,
  addressesOn,
  type ClientFilter,
  clientFilterOf,
  contains,
  isPublicIp,
  type Link,
  leastOf,
  noFilter,
  outerLinks,
  type Run,
  type Target,
} from '../network/index.ts';
import { type Finding, good, hint, warning } from './finding.ts';
import { keysIn, type NetworkState, type OwnTable, readNetworkState, targetsIn } from './network-state.ts';
import { examinePorts } from './ports.ts';

export interface ExposedNode {
  nodeIp: string;
  externalIp?: string | undefined;
  /** The cluster's. A rule for pods opens nothing to other hosts. */
  podCidrs?: readonly string[];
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

/** The closed ports that the node needs, then the open ones. */
export async function examineExposure(config: NodeConfig): Promise<Finding[]> {
  const { nodeIp, nodeExternalIp: externalIp, cluster } = config;
  const node = { nodeIp, externalIp, podCidrs: cluster.podCidr.split(',') };
  try {
    const state = await readNetworkState();
    const byInterface = Map.groupBy(exposuresOf(node, state), (exposure) => exposure.interface);
    return [...examinePorts(config, nodeIp, state), ...[...byInterface].map(([name, all]) => findingFor(name, all))];
  } catch (error) {
    return [warning('open ports', `not listed: ${errorMessage(error)}`, 'try again; then see kontiki logs')];
  }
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

export const readExposure = async (node: ExposedNode, run: Run): Promise<Exposure[]> =>
  exposuresOf(node, await readNetworkState(run));

function exposuresOf(node: ExposedNode, state: NetworkState): Exposure[] {
  return state.tables.flatMap((table) => {
    const filter = table.isFiltered ? clientFilterOf({ ...node, ...state }, table.family) : noFilter;
    return outerLinks(state.links).flatMap((link) => exposuresOn(link, table, filter, state, node));
  });
}

function exposuresOn(
  link: Link,
  table: OwnTable,
  filter: ClientFilter,
  state: NetworkState,
  { podCidrs = [] }: ExposedNode,
): Exposure[] {
  const addresses = addressesOn(link, table.family).map(({ local }) => local);
  if (addresses.length === 0) return [];

  const keys = (name: string) => keysIn([table], name);
  const client = { interface: link.ifname, notFrom: [...podCidrs, ...keys('pod_ranges')] };
  const connectionTo = ({ ip, protocol, port }: Target) => ({ ...client, destination: ip, protocol, port: String(port) });
  const throughDnat = (target: Target, lists: ClientFilter['published']) => [
    accessBy(lists, connectionTo(target)),
    ...accessAfterDnat(state.chains, target, client).map(({ access }) => access),
  ];

  const found: Exposure[] = [];
  const add = (kind: Exposure['kind'], target: string, results: readonly Access[]) => {
    const access = leastOf(results);
    if (access !== 'none')
      found.push({ interface: link.ifname, isPublic: addresses.some(isPublicIp), kind, target, isForAll: access === 'all' });
  };
  const input = state.chains.filter(({ hook, family }) => hook === 'input' && family === table.family);

  for (const ip of addresses) {
    for (const listener of state.listeners.filter((one) => one.ip === '0.0.0.0' || one.ip === ip)) {
      const target = { ip, protocol: listener.protocol.toLowerCase(), port: listener.port };
      const text = `${target.port}/${target.protocol}`;
      const results = input.map((chain) => accessThrough(chain, connectionTo(target)));
      add('host processes', text, text === `${vxlanPort}/udp` ? [...results, 'some'] : results);
    }
    for (const [kind, map] of [
      ['NodePorts', 'node_ports'],
      ['hostPorts', 'host_ports'],
    ] as const) {
      for (const [protocol = '', port] of keys(map).map((key) => key.split(' . ')))
        add(
          kind,
          `${port}/${protocol}`,
          throughDnat({ ip, protocol, port: Number(port) }, [...filter.published, filter.anyAddress]),
        );
    }
  }

  const internal = [...keys('service_ranges'), ...client.notFrom, '127.0.0.0/8'];
  for (const [kind, map] of [
    ['Service addresses', 'service_ports'],
    ['hostPorts', 'host_ports_of'],
  ] as const) {
    for (const target of targetsIn(table, map)) {
      const { ip, protocol, port } = target;
      if (internal.some((cidr) => contains(cidr, ip))) continue;

      const hasSourceRanges = table.content.get('guarded')?.has(`${ip} . ${protocol} . ${port}`);
      add(kind, `${hostPort(ip, port)}/${protocol}`, [
        ...throughDnat(target, filter.published),
        hasSourceRanges ? 'some' : 'all',
      ]);
    }
  }

  for (const cidr of [...keys('service_ranges'), ...keys('own_pods')])
    add('cluster CIDRs', cidr, [accessBy([filter.internal], { ...client, destination: cidr.split('/')[0] })]);
  return found;
}

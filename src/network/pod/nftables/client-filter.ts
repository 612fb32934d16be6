/**
 * The nftables rules that apply the host's firewall to clients of Services and host ports. The firewall itself sees their packets only
 * after DNAT, with a pod's address and port. So a connection that it would refuse is not translated, and meets the firewall as it was
 * sent. src/network/firewall derives the filter. Pure.
 */
import type { ClientFilter, FilterRule, Match } from '../types.ts';
import { table } from './elements.ts';

export const noFilter: ClientFilter = { published: [], anyAddress: [], internal: [], nodeInterfaces: [] };

/** The chains that the NAT chains jump to. They allow everything while empty, and keep an earlier agent's rules until these are set. */
export const clientChains = ['clients', 'node_port_clients', 'host_port_clients'].map((name) => `add chain ${table} ${name}`);

const selectors = { interface: 'iifname', source: 'ip saddr', destination: 'ip daddr', port: 'th dport' };
const ownInterfaces = 'iifname "kontiki*" return';
const fromCluster = [ownInterfaces, 'ip saddr @pod_ranges return', 'ip saddr @other_machines return'];
/** Ends a NAT chain, and leaves the packet to the other chains. */
const untranslated = 'accept';

/** `usesCni`: plugins route the pod IPs, through interfaces with unknown names. */
export function clientFilterRules({ published, anyAddress, internal, nodeInterfaces }: ClientFilter, usesCni: boolean): string[] {
  const forClients = (rules: string[]) => (rules.length > 0 ? [...fromCluster, ...rules] : []);
  const elsewhere = matchText({ field: 'interface', values: nodeInterfaces, isNegated: true });
  const guard = [
    ownInterfaces,
    'iifname lo return',
    ...(nodeInterfaces.length > 0 && !usesCni ? ['pod_ranges', 'other_machines'] : []).map(
      (set) => `${elsewhere} ip saddr @${set} fib saddr . iif oif missing drop`,
    ),
    'ip saddr @own_pods drop',
    'ct state established,related return',
    'ip daddr @service_ranges goto internal_clients',
    ...(usesCni ? [] : ['ip daddr @pod_ranges goto internal_clients']),
  ];

  const chains: Record<string, string[]> = {
    ...Object.fromEntries(published.map((rules, index) => [`clients_${index}`, rulesText(rules, untranslated)])),
    clients: forClients(published.map((_, index) => `jump clients_${index}`)),
    without_node_ports: ['jump service_ports_of', untranslated],
    node_port_clients: forClients(rulesText(anyAddress, 'goto without_node_ports')),
    host_port_clients: forClients(rulesText(anyAddress, untranslated)),
    internal_clients: forClients(rulesText(internal, 'drop')),
    client_guard: internal.length > 0 ? guard : [],
  };
  return [
    `add set ${table} service_ranges { type ipv4_addr; flags interval; }`,
    `add chain ${table} service_ports_of`,
    // After connection tracking and before NAT. A NAT chain would miss the cluster DNS, which is not tracked.
    `add chain ${table} client_guard { type filter hook prerouting priority -140; }`,
    ...Object.entries(chains).flatMap(([name, rules]) => [
      ...(name === 'client_guard' ? [] : [`add chain ${table} ${name}`]),
      `flush chain ${table} ${name}`,
      ...rules.map((rule) => `add rule ${table} ${name} ${rule}`),
    ]),
  ];
}

function rulesText(rules: readonly FilterRule[], refusal: string): string[] {
  return rules.flatMap(({ matches, allows }) => {
    // nft refuses a rule that names two different protocols, so they are intersected here.
    const named = matches.filter(({ field }) => field === 'protocol');
    const protocols = ['tcp', 'udp', 'sctp'].filter((name) =>
      named.every(({ values, isNegated = false }) => values.includes(name) !== isNegated),
    );
    if (protocols.length === 0) return [];

    const protocol = named.length > 0 ? `meta l4proto { ${protocols.join(', ')} }` : '';
    return [protocol, ...matches.map(matchText), allows ? 'return' : refusal].filter(Boolean).join(' ');
  });
}

function matchText({ field, values, isNegated }: Match): string {
  if (field === 'protocol') return '';

  const list = values.map((value) => (field === 'interface' ? `"${value}"` : value)).join(', ');
  return `${selectors[field]} ${isNegated ? '!= ' : ''}${values.length > 1 ? `{ ${list} }` : list}`;
}

/**
 * The nftables rules for cluster DNS. Every node has the DNS address, but host processes often listen on ports 53 and 9153 of all
 * addresses. So the DNS process listens on free ports, and these rules rewrite the port. Packets are untracked, so no flow can go
 * stale, and a client's two parallel queries cannot race. Pure.
 */

import type { DnsListener } from '../types.ts';
import { table } from './elements.ts';

const port = 53;
/** CoreDNS's metrics port. */
export const metricsPort = 9_153;
const ports = `{ ${port}, ${metricsPort} }`;

export function dnsRules(listener: DnsListener | undefined): string[] {
  const chains = {
    dns_in: 'prerouting priority raw',
    dns_out: 'output priority raw',
    // Runs after the host firewall and NetworkPolicies, which expect the standard ports.
    dns_asked: 'input priority 10',
  };
  return [
    ...Object.entries(chains).flatMap(([name, hook]) => [
      `add chain ${table} ${name} { type filter hook ${hook}; }`,
      `flush chain ${table} ${name}`,
    ]),
    ...(listener ? rulesFor(listener) : []),
  ];
}

function rulesFor({ address, udp, tcp, metrics }: DnsListener): string[] {
  const requested = `ip daddr ${address} meta l4proto { tcp, udp } th dport ${ports}`;
  const responded = `ip saddr ${address} meta l4proto { tcp, udp } th sport ${ports}`;
  const listening = [
    { protocol: 'udp', requested: port, own: udp },
    { protocol: 'tcp', requested: port, own: tcp },
    { protocol: 'tcp', requested: metricsPort, own: metrics },
  ];
  return [
    `add rule ${table} dns_in ${requested} notrack`,
    // For queries from the node itself, both directions pass all hooks.
    `add rule ${table} dns_in ${responded} notrack`,
    ...listening.map(
      (each) =>
        `add rule ${table} dns_out ip saddr ${address} ${each.protocol} sport ${each.own} ${each.protocol} sport set ${each.requested}`,
    ),
    `add rule ${table} dns_out ${requested} notrack`,
    `add rule ${table} dns_out ${responded} notrack`,
    ...listening.map(
      (each) =>
        `add rule ${table} dns_asked ip daddr ${address} ${each.protocol} dport ${each.requested} ${each.protocol} dport set ${each.own}`,
    ),
  ];
}

/**
 * The nftables part for the cluster's DNS. Every machine has its address, but the ports 53 and 9153 there belong to programs of the machine,
 * which often listen on all addresses. So the DNS process listens on ports that were free, and these rules change the numbers in passing.
 * Packets are not tracked, so no flow can become stale, and the two simultaneous queries of many clients cannot disturb each other. Pure.
 */
import { table } from './elements.ts';
import type { DnsPlace } from './types.ts';

const port = 53;
/** The port of the metrics, as at CoreDNS. */
export const metricsPort = 9_153;
const ports = `{ ${port}, ${metricsPort} }`;
/**
 * Tells that these rules led the packet here. An earlier release knows only the first two chains, and its process listens on port 53: when
 * it returns, the third chain must do nothing.
 */
const mark = 53;

export function dnsRules(place: DnsPlace | undefined): string[] {
  const chains = {
    dns_in: 'prerouting priority raw',
    dns_out: 'output priority raw',
    // This comes after the machine's own firewall, which knows the usual ports.
    dns_asked: 'input priority 10',
  };
  return [
    ...Object.entries(chains).flatMap(([name, hook]) => [
      `add chain ${table} ${name} { type filter hook ${hook}; }`,
      `flush chain ${table} ${name}`,
    ]),
    ...(place ? rulesFor(place) : []),
  ];
}

function rulesFor({ address, udp, tcp, metrics }: DnsPlace): string[] {
  const asked = `ip daddr ${address} meta l4proto { tcp, udp } th dport ${ports}`;
  const answered = `ip saddr ${address} meta l4proto { tcp, udp } th sport ${ports}`;
  const listening = [
    { protocol: 'udp', asked: port, own: udp },
    { protocol: 'tcp', asked: port, own: tcp },
    { protocol: 'tcp', asked: metricsPort, own: metrics },
  ];
  return [
    `add map ${table} policies_out { type ipv4_addr : verdict; }`,
    `add rule ${table} dns_in ${asked} notrack meta mark set ${mark}`,
    // For queries from the machine itself, both directions pass all hooks.
    `add rule ${table} dns_in ${answered} notrack`,
    ...listening.map(
      (each) =>
        `add rule ${table} dns_out ip saddr ${address} ${each.protocol} sport ${each.own} ${each.protocol} sport set ${each.asked}`,
    ),
    `add rule ${table} dns_out ${asked} notrack`,
    `add rule ${table} dns_out ${answered} notrack`,
    `add rule ${table} dns_asked meta mark != ${mark} return`,
    // Elsewhere DNS runs in pods, so network policies count.
    `add rule ${table} dns_asked ${asked} ip saddr vmap @policies_out`,
    ...listening.map(
      (each) =>
        `add rule ${table} dns_asked ip daddr ${address} ${each.protocol} dport ${each.asked} ${each.protocol} dport set ${each.own}`,
    ),
  ];
}

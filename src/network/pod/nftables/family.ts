/**
 * The two IP families. Each has its own nftables table, routes and IP allocator, so a dual-stack node has two complete networks.
 * Rules are written for IPv4 and translated for the IPv6 table. Pure.
 */
import type { Family } from '../../../lib/net/addresses.ts';

/**
 * The session affinity key, since nft 1.0.6 fails with keys over 16 bytes: the last 32 bits of the client's /64 prefix, of its
 * interface id, and of the Service address.
 */
const client = '@nh,96,32 . @nh,160,32';
const requested = '@nh,288,32';
const port = 'meta l4proto . th dport';

const words: readonly (readonly [pattern: RegExp, replacement: string])[] = [
  [/^(add|delete|flush) (\w+) ip kontiki\b/, '$1 $2 ip6 kontiki'],
  [/ sticky \{ type ipv4_addr \. ipv4_addr : mark/, ` sticky { typeof ${client} . ${requested} : meta mark`],
  [
    / sticky_nodes \{ type ipv4_addr \. inet_proto \. inet_service : mark/,
    ` sticky_nodes { typeof ${client} . ${port} : meta mark`,
  ],
  [/\bip saddr \. ip daddr (?=map @sticky\b|timeout|: meta mark)/g, `${client} . ${requested} `],
  [/\bip saddr \. meta l4proto \. th dport (?=map @sticky_nodes|timeout|: meta mark)/g, `${client} . ${port} `],
  [/\bipv4_addr\b/g, 'ipv6_addr'],
  [/\bip (saddr|daddr|nexthop)\b/g, 'ip6 $1'],
  [/\bip protocol\b/g, 'ip6 nexthdr'],
  [/\bdnat ip to\b/g, 'dnat ip6 to'],
  [/\bicmp type\b/g, 'icmpv6 type'],
  [/\b127\.0\.0\.0\/8|\b127\.0\.0\.2-127\.255\.255\.255/g, '::1'],
  [/\b224\.0\.0\.0\/4/g, 'ff00::/8'],
];

/** Translates an IPv4 nftables line for `family`. */
export function lineFor(family: Family, line: string): string {
  return family === 'IPv4' ? line : words.reduce((text, [pattern, replacement]) => text.replace(pattern, replacement), line);
}

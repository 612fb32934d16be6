/**
 * The nftables rules for NetworkPolicies. Each forwarded packet is checked against the sending pod's rules, then the receiving
 * pod's. A packet for the node itself, also for its DNS, is checked against the sender's. Traffic from nodes is not checked, so
 * probes and Ingress requests always pass, and so do their replies. Pods with equal rules share a chain, and
 * rules that select the same pods share a set, so a new pod is a new element in a few sets. Chains and sets are numbered and
 * reused, because kernels before 6.2 cannot delete one together with its last reference. Pure, except that it remembers the
 * applied rules.
 *
 * Denied connections to Services get an ICMP error, which the kernel rate-limits to a burst of six, then one per second; other
 * clients time out. Denied TCP connections to a pod IP are reset at once. An isolation with `drops` sends neither,
 * except for its own connections to addresses outside the pod network.
 *
 * A new pod of another node can connect before this node knows its address. So where a policy selects peer pods, the first denied
 * packets of such an address are dropped, and TCP repeats them. Knowing every pod instead would take a watch of all namespaces.
 */

import type { Family } from '../../../lib/net/addresses.ts';
import { addressText, mergeRanges, numberText } from '../addresses/ranges.ts';
import { bridgeName } from '../links/bridge.ts';
import type { Allowance, AllowedPort, PodIsolation } from '../types.ts';
import { type Content, type Part, setOf, table } from './elements.ts';

const fixed = [
  `add set ${table} pod_ranges { type ipv4_addr; flags interval; }`,
  `add set ${table} policy_self { type ipv4_addr . ipv4_addr; }`,
  `add set ${table} other_gateways { type ipv4_addr; }`,
  `add map ${table} policies_in { type ipv4_addr : verdict; }`,
  `add map ${table} policies_out { type ipv4_addr : verdict; }`,
  // The kernel fills these two. If they are full, further addresses are refused at once. TCP repeats a SYN after 1 s and 3 s.
  `add set ${table} policy_delayed { type ipv4_addr; flags dynamic,timeout; size 65536; timeout 2500ms; }`,
  `add set ${table} policy_denied { type ipv4_addr; flags dynamic,timeout; size 65536; timeout 1m; }`,
  `add chain ${table} policy_refuse`,
  `add chain ${table} policy_delay`,
  `add chain ${table} policies { type filter hook forward priority filter; }`,
  `flush chain ${table} policy_refuse`,
  `flush chain ${table} policy_delay`,
  `flush chain ${table} policies`,
  // A late or repeated packet of an allowed connection can be invalid. A reset would end that connection.
  `add rule ${table} policy_refuse ct state invalid drop`,
  // If the kernel filters bridged frames, a reset bypasses address translation, and a service's client would not recognize it.
  `add rule ${table} policy_refuse ct status dnat reject with icmp type port-unreachable`,
  `add rule ${table} policy_refuse meta l4proto tcp reject with tcp reset`,
  `add rule ${table} policy_refuse reject with icmp type admin-prohibited`,
  `add rule ${table} policy_delay ip saddr != @policy_denied add @policy_denied { ip saddr } add @policy_delayed { ip saddr }`,
  `add rule ${table} policy_delay ip saddr @policy_delayed drop`,
  `add rule ${table} policies ct state established,related accept`,
  // A pod may reach itself through a service.
  `add rule ${table} policies ip saddr . ip daddr @policy_self accept`,
  // External clients that another node forwards here appear with another of that node's addresses.
  `add rule ${table} policies iifname != ${bridgeName} ip saddr @other_gateways accept`,
  `add rule ${table} policies ip saddr vmap @policies_out`,
  `add rule ${table} policies ip daddr vmap @policies_in`,
];

/** Policies do not know a pod's link-local address, from which it could reach the node and its neighbors. */
const linkLocalRule = `iifname ${bridgeName} ip saddr fe80::/10 meta l4proto != ipv6-icmp goto policy_refuse`;
const neighbourRules = ['icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept', linkLocalRule];
const linkLocalForwardRules = [linkLocalRule, linkLocalRule.replace('saddr', 'daddr')].map(
  (rule) => `add rule ${table} policies ${rule}`,
);

/** The chain for packets to the node. It runs before the one that rewrites the ports of the DNS. */
const nodeChain = (family: Family) => [
  `add chain ${table} policies_node { type filter hook input priority filter; }`,
  `flush chain ${table} policies_node`,
  ...['ct state established,related accept', ...(family === 'IPv6' ? neighbourRules : []), 'ip saddr vmap @policies_out'].map(
    (rule) => `add rule ${table} policies_node ${rule}`,
  ),
];

const delayRule = `iifname != ${bridgeName} ip saddr @pod_ranges jump policy_delay\n`;

const setPrefix = 'policy_pods';

type Elements = Map<string, Map<string, string>>;

interface Arranged {
  sets: Map<string, ReadonlyMap<string, string>>;
  maps: Elements;
  /** Rules by chain, one per line. */
  chains: Map<string, string>;
}

export class PolicyRules {
  /** The rules that the kernel has, by chain; undefined if unknown, so that all are written again. */
  #applied: Map<string, string> | undefined;
  readonly #sets = new Names(setPrefix);
  readonly #chains = new Names('policy');
  readonly #family: Family;

  constructor(family: Family = 'IPv4') {
    this.#family = family;
  }

  /**
   * Returns the part for the kernel, and the function to call after it was applied. `present` is what the table has: sets and chains of an
   * earlier agent keep their names.
   */
  change(isolations: readonly PodIsolation[], present: Content): { part: Part; done: () => void } {
    const { sets, maps, chains } = this.#arrange(isolations, present);
    const before = this.#applied;
    const changed = [...chains].filter(([name, rules]) => before?.get(name) !== rules);
    const lines = [
      ...(before ? [] : [...fixed, ...(this.#family === 'IPv6' ? linkLocalForwardRules : []), ...nodeChain(this.#family)]),
      ...[...sets.keys()].flatMap((name) => (present.has(name) ? [] : [`add set ${table} ${name} { type ipv4_addr; }`])),
      ...changed.flatMap(([name, rules]) => [
        `add chain ${table} ${name}`,
        `flush chain ${table} ${name}`,
        ...rules.split('\n').map((rule) => `add rule ${table} ${name} ${rule}`),
      ]),
    ];
    // Unused sets stay in the kernel, empty.
    for (const name of present.keys()) if (name.startsWith(setPrefix) && !sets.has(name)) sets.set(name, new Map());
    const self = setOf(isolations.map(({ ip }) => `${ip} . ${ip}`));
    return {
      part: { lines, sets: sets.set('policy_self', self), maps },
      done: () => {
        this.#applied = new Map([...(before ?? []), ...chains]);
      },
    };
  }

  /** The chains may be gone, or be those of another release. */
  forget(): void {
    this.#applied = undefined;
  }

  #arrange(isolations: readonly PodIsolation[], present: Content): Arranged {
    const directions = isolations.flatMap(({ ip, ingress, egress, drops }) => [
      ...(ingress ? [{ ip, drops, map: 'policies_in', side: 'saddr' as const, allowances: ingress }] : []),
      ...(egress ? [{ ip, drops, map: 'policies_out', side: 'daddr' as const, allowances: egress }] : []),
    ]);
    // Pods with the same policies have the same list.
    const lists = new Set(directions.map(({ allowances }) => allowances));
    const groups = new Map([...lists].flat().flatMap(({ pods }) => (pods ? [[pods.name, pods.ips]] : [])));
    const isFirst = this.#applied === undefined;
    const found = new Map(isFirst ? [...present].map(([name, ips]) => [textOf(ips.keys()), name]) : []);
    const namesOfSets = this.#sets.give(groups.keys(), (group) => found.get(textOf(groups.get(group) ?? [])));
    const sets = new Map([...groups].map(([name, ips]) => [namesOfSets.get(name) as string, setOf(ips)]));
    const written = { saddr: new Map<unknown, string>(), daddr: new Map<unknown, string>() };
    const judged = directions.map(({ allowances, side, drops, ...rest }) => {
      const allowed = written[side].getOrInsertComputed(allowances, () => allowingText(allowances, side, namesOfSets));
      // Only a pod's address can be too new for this node. A program that connects to the internet must not hang.
      const dropped = side === 'saddr' ? 'drop' : 'ip daddr @pod_ranges drop\ngoto policy_refuse';
      const delayed = side === 'saddr' && allowances.some(({ pods }) => pods) ? delayRule : '';
      return { ...rest, rules: allowed + (drops ? dropped : `${delayed}goto policy_refuse`) };
    });
    const existing = new Map(
      isFirst ? judged.map(({ ip, map, rules }) => [rules, present.get(map)?.get(ip)?.replace('jump ', '')]) : [],
    );
    const chainOf = this.#chains.give(new Set(judged.map(({ rules }) => rules)), (rules) => existing.get(rules));
    const maps: Elements = new Map(['policies_in', 'policies_out'].map((name) => [name, new Map()]));
    const chains = new Map<string, string>();
    for (const { ip, map, rules } of judged) {
      const chain = chainOf.get(rules) as string;
      chains.set(chain, rules);
      maps.get(map)?.set(ip, `jump ${chain}`);
    }
    return { sets, maps, chains };
  }
}

const textOf = (ips: Iterable<string>) => [...ips].sort().join();

function allowingText(allowances: readonly Allowance[], side: string, sets: ReadonlyMap<string, string>): string {
  const rules = new Set(allowances.flatMap((allowance) => rulesOf(allowance, side, sets)));
  return [...rules]
    .sort()
    .map((rule) => `${rule}\n`)
    .join('');
}

function rulesOf({ pods, blocks, ports }: Allowance, side: string, sets: ReadonlyMap<string, string>): string[] {
  const peer = pods
    ? `ip ${side} @${sets.get(pods.name)} `
    : blocks
      ? `ip ${side} { ${blocks.map(addressText).join(', ')} } `
      : '';
  return ports ? portTexts(ports).map((text) => `${peer}${text} return`) : [`${peer}return`];
}

function portTexts(ports: readonly AllowedPort[]): string[] {
  return [...Map.groupBy(ports, ({ protocol }) => protocol)].map(([protocol, list]) => {
    const ranges = list.flatMap(({ range }) => (range ? [range] : []));
    if (ranges.length < list.length) return `meta l4proto ${protocol}`;
    return `meta l4proto ${protocol} th dport { ${mergeRanges(ranges).map(numberText).join(', ')} }`;
  });
}

/** Assigns numbered names to keys. A name is reused when its key is no longer needed. `prefer` knows names from before. */
class Names {
  readonly #prefix: string;
  #given = new Map<string, string>();

  constructor(prefix: string) {
    this.#prefix = prefix;
  }

  give(keys: Iterable<string>, prefer: (key: string) => string | undefined): ReadonlyMap<string, string> {
    const wanted = new Set(keys);
    const next = new Map([...this.#given].filter(([key]) => wanted.has(key)));
    const taken = new Set(next.values());
    for (const key of wanted) {
      const name = next.has(key) ? undefined : prefer(key);
      if (!name?.startsWith(`${this.#prefix}_`) || taken.has(name)) continue;
      taken.add(name);
      next.set(key, name);
    }
    let number = 0;
    for (const key of wanted) {
      if (next.has(key)) continue;
      while (taken.has(`${this.#prefix}_${number}`)) number++;
      const name = `${this.#prefix}_${number}`;
      taken.add(name);
      next.set(key, name);
    }
    this.#given = next;
    return next;
  }
}

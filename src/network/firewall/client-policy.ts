/** Decides which clients outside the cluster reach Services and pods, from the host's firewall and interfaces (docs/adr/0050). Pure. */

import { type Family, familyOf, firstOf, formatAddress, parseAddress } from '../../lib/net/addresses.ts';
import { privateCidrs } from '../pod/addresses/ranges.ts';
import type { Link } from '../pod/kernel/ip-tool.ts';
import { noFilter } from '../pod/nftables/client-filter.ts';
import type { ClientFilter, FilterRule, Match } from '../pod/types.ts';
import { type HostChain, names } from './host-rules.ts';

export interface HostFacts {
  chains: readonly HostChain[];
  links: readonly Link[];
  nodeIp: string;
  externalIp?: string | undefined;
}

const allow = (...matches: Match[]): FilterRule => ({ matches, allows: true });
const deny = (...matches: Match[]): FilterRule => ({ matches, allows: false });
const on = (...values: string[]): Match => ({ field: 'interface', values });
const to = (...values: string[]): Match => ({ field: 'destination', values });

/** The interfaces through which other hosts connect. */
export const outerLinks = (links: readonly Link[]) =>
  links.filter(({ ifname, linkinfo }) => !/^(lo$|kontiki|ktk)|["\\]/.test(ifname) && linkinfo?.info_kind !== 'dummy');

export const addressesOn = ({ addr_info = [] }: Link, family: Family) =>
  addr_info.filter(({ local, scope }) => familyOf(local) === family && scope !== 'link');

export function clientFilterOf(facts: HostFacts, family: Family): ClientFilter {
  const chains = facts.chains.filter((chain) => chain.family === family);
  const rulesAt = (hook: HostChain['hook']) => chains.flatMap((chain) => (chain.hook === hook ? chain.rules : []));
  const input = rulesAt('input');
  const forward = rulesAt('forward');
  const denials = chains.map(denialsOf).filter((rules) => rules.length > 0);
  // A forward rule for one interface, such as libvirt's, isolates that interface only.
  const closesForwarding = forward.some((rule) => closesHost(rule) && !names(rule, 'interface'));
  if (!closesForwarding && !input.some(closesHost)) return { ...noFilter, published: denials };

  // A rule that allows a port to everyone is not meant for the addresses of other networks.
  const isTargeted = (rule: FilterRule) => rule.allows && names(rule, 'interface', 'source', 'destination');
  const routed = forward.filter(isTargeted);
  const nodeInterfaces = nodeInterfacesOf(facts);
  const filter = { published: denials, anyAddress: [], internal: [...routed, deny()], nodeInterfaces };
  // Docker's FORWARD DROP alone closes no port of the host.
  if (!input.some(closesHost)) return filter;

  const onNodeInterface = nodeInterfaces.length > 0 ? allow(on(...nodeInterfaces)) : allow();
  const subnets = outerLinks(facts.links).flatMap((link) => subnetsOf(link, family).map((cidr) => ({ name: link.ifname, cidr })));
  const byAddress = [
    ...routed,
    // In a firewalld zone, every rule has the zone's interface.
    ...input.filter((rule) => isTargeted(rule) && (names(rule, 'source', 'destination') || !names(rule, 'port'))),
    ...subnets.map(({ name, cidr }) => allow(on(name), to(cidr))),
    ...subnets.map(({ cidr }) => deny(to(cidr))),
    // The remaining addresses are routed to this host.
    onNodeInterface,
    deny(to(...privateCidrs[family])),
  ];

  const closing = chains.filter(({ hook, rules }) => hook === 'input' && rules.some(closesHost));
  const allowed = closing.flatMap(({ rules }) => rules.filter(({ allows }) => allows));
  return { ...filter, published: [...denials, byAddress], anyAddress: [onNodeInterface, ...routed, ...allowed, deny()] };
}

/** A default deny, for the whole host or for an interface. */
const closesHost = ({ allows, matches }: FilterRule) =>
  !allows &&
  matches.every(({ field, values, isNegated }) => {
    if (field === 'interface') return !values.some((name) => name.startsWith('kontiki'));
    return field === 'protocol' ? values.includes('tcp') : field === 'source' && isNegated;
  });

/** The administrator's explicit denials, with the exceptions before them. Forward rules without a port already work after DNAT. */
function denialsOf({ hook, rules }: HostChain): FilterRule[] {
  const explicit = rules.filter((rule) => rule.allows || (!rule.isDefault && (hook === 'input' || names(rule, 'port'))));
  return explicit.slice(0, explicit.findLastIndex(({ allows }) => !allows) + 1);
}

/** Empty if the node IP is on loopback or a dummy device, and so is reached through any interface. */
function nodeInterfacesOf({ links, nodeIp, externalIp }: HostFacts): string[] {
  const having = (among: readonly Link[], ip: string | undefined) =>
    among.filter(({ addr_info }) => addr_info?.some(({ local }) => local === ip)).map(({ ifname }) => ifname);
  const outer = outerLinks(links);
  const own = having(outer, nodeIp);
  if (own.length === 0 && having(links, nodeIp).length > 0) return [];

  // With `lo`, the other interfaces stay closed while the node IP is missing.
  return [...new Set(['lo', ...own, ...having(outer, externalIp)])];
}

export const subnetsOf = (link: Link, family: Family) =>
  addressesOn(link, family).map(
    ({ local, prefixlen }) => `${formatAddress(firstOf(parseAddress(local) ?? 0, prefixlen))}/${prefixlen}`,
  );

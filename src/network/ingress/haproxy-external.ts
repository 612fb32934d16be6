/** Generates the rules that reach a host outside the cluster, whose name a user has written. Pure. */
import { isIP, isIPv4 } from 'node:net';
import { canonicalCidr } from '../../lib/net/addresses.ts';
import { unreachableRanges } from '../../lib/net/unreachable-addresses.ts';
import type { Node, Service } from '../../machinery/kinds/types.ts';
import { backendName } from '../../routing/backend-name.ts';
import type { ExternalHost, RoutedBackend } from '../../routing/model.ts';

export const resolvers = 'machine';

export interface Destination extends ExternalHost {
  /** The namespace whose NetworkPolicies apply. */
  caller: string;
  /** Other rules refuse the cluster's addresses. */
  leavesCluster?: true;
}

/** What the policies allow, by CIDR. The longest one holds. `forwarded`, at `thisNode`, closes all addresses of this node. */
export type DestinationMap = Map<string, 'open' | 'closed' | 'forwarded'>;

export const thisNode = '127.0.0.1';

export const everywhere = (verdict: 'open' | 'closed'): DestinationMap =>
  new Map(['0.0.0.0/0', '::/0'].map((all) => [all, verdict]));

const mapFileOf = ({ caller, name, port, leavesCluster }: Destination) =>
  `${backendName(['reach'], { caller, name, port, leavesCluster })}.map`;

/** The maps of `destinationLines`, by file name. They change without a reload. */
export function destinationMaps(
  backends: readonly RoutedBackend[],
  mapOf: (destination: Destination) => DestinationMap = () => everywhere('open'),
): [string, DestinationMap][] {
  const all = backends.flatMap(({ namespace, external, backendOptions: { signIn } }) => {
    const { at, caller = '' } = signIn?.server ?? {};
    return [...(external ? [outside(external, namespace)] : []), ...(at && 'name' in at ? [{ ...at, caller }] : [])];
  });
  return [...new Map(all.map((one) => [mapFileOf(one), one]))].map(([file, one]) => [file, mapOf(one)]);
}

const outside = (host: ExternalHost, caller: string): Destination => ({ ...host, caller, leavesCluster: true });

/** Sets the destination. Names are resolved per request, and must not resolve to addresses that only this node can reach. */
export function destinationLines(destination: Destination, dir: string): string[] {
  const { name } = destination;
  const verdict = `map_ip(${dir}/${mapFileOf(destination)}) -m str`;
  return [
    isIP(name) > 0
      ? `http-request set-var(txn.at) str(${name}),ipmask(32,128)`
      : `http-request do-resolve(txn.at,${resolvers},ipv4) str(${name})`,
    `http-request deny deny_status 502 if !{ var(txn.at) -m found } || { var(txn.at) -m ip ${unreachableRanges.join(' ')} }`,
    'http-request set-dst var(txn.at)',
    `http-request deny deny_status 502 if !{ var(txn.at),${verdict} open } || { ipv4(${thisNode}),${verdict} forwarded } { dst_is_local }`,
  ];
}

/** Has `clusterRanges`. A map changes without a reload. */
export const clusterMap = 'cluster.map';

export const ipsOf = ({ spec, status }: Service): string[] => [
  ...(spec?.clusterIPs ?? []),
  ...(spec?.externalIPs ?? []),
  ...(status?.loadBalancer?.ingress ?? []).flatMap(({ ip }) => ip ?? []),
];

/** The IPv4 addresses and CIDRs of nodes, pods and Services. An ExternalName backend is resolved to IPv4 only. */
export function clusterRanges(nodes: readonly Node[], services: readonly Service[], podCidrs: readonly string[]): string[] {
  const ofNodes = nodes.flatMap(({ spec, status }) => [
    ...(spec?.podCIDRs ?? []),
    ...(status?.addresses ?? []).map(({ address }) => address),
  ]);
  const all = [...podCidrs, ...ofNodes, ...services.flatMap(ipsOf)].filter((one) => isIPv4(one.split('/')[0] ?? ''));
  return [...new Set(all.flatMap((one) => canonicalCidr(one) ?? []))].sort();
}

/** For an ExternalName backend. `first` must come before the rules that change the request, and `last` after them. */
export function externalLines(
  { namespace, external }: RoutedBackend,
  dir: string,
  options: string,
): { first: string[]; last: string[] } {
  if (!external) return { first: [], last: [] };

  const { name, port } = external;
  const sni = options.startsWith('ssl') && isIP(name) === 0 ? ` sni str(${name})` : '';
  return {
    // A host that leads back here, as by a router's port forwarding, would take all connections (RFC 8586).
    first: ['http-request deny deny_status 502 if { req.hdr(cdn-loop) -m str kontiki }'],
    last: [
      'http-request add-header CDN-Loop kontiki',
      ...destinationLines(outside(external, namespace), dir),
      `http-request deny deny_status 502 if { dst_is_local } || { var(txn.at),map_ip(${dir}/${clusterMap}) -m found }`,
      `server external 0.0.0.0:${port} ${options}${sni}`.trimEnd(),
    ],
  };
}

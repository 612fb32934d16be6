/**
 * Which external addresses and ports a Service requests, and who requested them first (ADR 103). Age alone does not tell: an old Service
 * can be edited. So the API server ranks a claim behind those of the Services that it may collide with. Pure.
 */
import { canonical } from '../../lib/net/addresses.ts';
import type { Service } from '../kinds/types.ts';
import { addressesOf } from './address-requests.ts';

/** `CLAIM=RANK,…`, set only by the API server. A claim that is not listed met no rival, and has rank 0. */
export const claimRanksAnnotation = 'kontiki.io/claim-ranks';

/** The claim to the addresses in the status. The other claims are an external IP, or a port such as `80/TCP`. */
export const balancerClaim = 'LoadBalancer';

export const portClaim = ({ port, protocol = 'TCP' }: { port: number; protocol?: string }): string => `${port}/${protocol}`;

export interface Claims {
  externalIps: ReadonlySet<string>;
  /** The addresses that a load balancer has assigned. */
  assigned: ReadonlySet<string>;
  ports: ReadonlySet<string>;
  ranks: ReadonlyMap<string, number>;
}

export function claimsOf(service: Service): Claims {
  const { metadata, spec = {} } = service;
  const isProxied = spec.type !== 'ExternalName' && (spec.clusterIP || spec.clusterIPs?.[0]) !== 'None';
  const ranks = metadata.annotations?.[claimRanksAnnotation]?.matchAll(/(?:^|,)([^,=]+)=(\d{1,15})/g) ?? [];
  return {
    externalIps: new Set(isProxied ? spec.externalIPs?.map(canonical) : []),
    assigned: new Set(addressesOf(service)),
    ports: new Set(spec.ports?.map(portClaim)),
    ranks: new Map([...ranks].map(([, claim = '', rank]) => [claim, Number(rank)])),
  };
}

const cache = new WeakMap<Service, Claims>();

/** For Services that are no longer changed, such as those of an informer. */
export const cachedClaimsOf = (service: Service): Claims => cache.getOrInsertComputed(service, claimsOf);

/** Whether it requests, or has, more than a cluster IP and node ports. */
export const hasClaims = ({ spec, status }: Service): boolean =>
  spec?.type === 'LoadBalancer' || Boolean(spec?.externalIPs?.length || status?.loadBalancer?.ingress?.length);

/** Sorts the Service that first had all these claims before the others. */
export function seniorityOf(service: Service, claims: readonly string[]): string {
  const { ranks } = cachedClaimsOf(service);
  const rank = claims.reduce((last, claim) => Math.max(last, ranks.get(claim) ?? 0), 0);
  const { creationTimestamp, uid, namespace, name } = service.metadata;
  return [String(rank).padStart(16, '0'), creationTimestamp, uid, namespace, name].join(' ');
}

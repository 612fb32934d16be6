/**
 * Admission for the external addresses of Services (ADR 103). A claim is an external IP, a port, or the addresses that a load
 * balancer assigns. When two Services collide, the lower rank wins, then the older Service. So a new claim is ranked behind those
 * of its rivals: the Services that it may collide with.
 */
import type { Node, Service } from '../../../machinery/kinds/types.ts';
import {
  balancerClaim,
  type Claims,
  cachedClaimsOf,
  claimRanksAnnotation,
  claimsOf,
  hasClaims,
} from '../../../machinery/network/address-claims.ts';
import { mayShare } from '../../../machinery/network/address-requests.ts';
import { isOpen } from '../../../machinery/network/host-ports.ts';
import type { StoreReader } from '../../../store/types.ts';
import { storedList } from '../../objects/lookups.ts';
import { admissionSettings } from '../admission-settings.ts';
import { isAbout, refusal } from '../lookups.ts';
import type { AdmissionPlugin, AdmissionRequest } from '../types.ts';

const isServiceWrite = (request: AdmissionRequest) => isAbout(request, '', 'services', ['CREATE', 'UPDATE']);

/** StatusError 403 if `admission.denyServiceExternalIPs` is set, and the write adds an external IP. */
export const denyServiceExternalIps: AdmissionPlugin = {
  name: 'DenyServiceExternalIPs',
  handles: isServiceWrite,
  validate(request, { store }) {
    const ipsOf = (object: unknown) => new Set((object as Service | undefined)?.spec?.externalIPs);
    if (ipsOf(request.object).isSubsetOf(ipsOf(request.oldObject))) return;
    if (!admissionSettings(request, store).denyServiceExternalIPs) return;

    const fix = 'use a Service of type LoadBalancer or NodePort, or an Ingress';
    throw refusal(request, `Use of external IPs is denied by admission control (admission.denyServiceExternalIPs): ${fix}`);
  },
};

/** Ranks a Service's new claims behind those of its rivals. Clients cannot change the ranks. */
export const serviceClaimRanks: AdmissionPlugin = {
  name: 'ServiceClaimRanks',
  handles: (request) => isServiceWrite(request) || isAbout(request, '', 'services', ['UPDATE'], 'status'),
  mutate({ object, oldObject }, { store }) {
    const service = object as Service;
    setRanks(service, ranksOf(service, oldObject as Service | undefined, store));
  },
};

function setRanks({ metadata }: Service, ranks: ReadonlyMap<string, number>): void {
  const text = [...ranks].map((entry) => entry.join('=')).join();
  if (text === (metadata.annotations?.[claimRanksAnnotation] ?? '')) return;

  const { [claimRanksAnnotation]: _, ...others } = metadata.annotations ?? {};
  if (text) metadata.annotations = { ...others, [claimRanksAnnotation]: text };
  else if (Object.keys(others).length > 0) metadata.annotations = others;
  else delete metadata.annotations;
}

/** The claims that a write adds. */
interface NewClaims {
  names: ReadonlySet<string>;
  isRival(other: Service): boolean;
}

/** The claims that remain keep their ranks. New ones get a rank only if they have rivals. */
function ranksOf(service: Service, previous: Service | undefined, store: StoreReader): Map<string, number> {
  if (!hasClaims(service)) return new Map();

  const names = claimNames(service, claimsOf(service));
  const previousRanks = previous ? [...cachedClaimsOf(previous).ranks] : [];
  const ranks = new Map(previousRanks.filter(([name]) => names.has(name)));

  const added = newlyAssigned(service, previous, store) ?? newlyRequested(service, previous);
  if (!added) return ranks;

  const others = storedList<Service>(store, 'core/services').filter((other) => other.metadata.uid !== previous?.metadata.uid);
  const rivals = others.filter(hasClaims).filter(added.isRival);
  if (rivals.length === 0) return ranks;

  const highest = rivals.flatMap((rival) => [...cachedClaimsOf(rival).ranks.values()]).reduce((a, b) => Math.max(a, b), 0);
  for (const name of added.names) ranks.set(name, highest + 1);
  return ranks;
}

const isBalancer = ({ spec }: Service) => spec?.type === 'LoadBalancer';

/** A port is a claim only together with an external address. */
function claimNames(service: Service, { externalIps, ports }: Claims): Set<string> {
  const addresses = [...(isBalancer(service) ? [balancerClaim] : []), ...externalIps];
  return new Set(addresses.length > 0 ? [...addresses, ...ports] : []);
}

/** A write of the status: a Service that may share addresses gets one. Its rivals are those that already have it. */
function newlyAssigned(service: Service, previous: Service | undefined, store: StoreReader): NewClaims | undefined {
  if (!previous || !mayShare(service)) return undefined;

  const ips = withoutNodeIps(claimsOf(service).assigned.difference(cachedClaimsOf(previous).assigned), store);
  if (ips.size === 0) return undefined;
  return { names: new Set([balancerClaim]), isRival: (other) => !ips.isDisjointFrom(cachedClaimsOf(other).assigned) };
}

/** A write of the spec: the Service requests more. Its rivals have one of its ports, and may have one of its addresses. */
function newlyRequested(service: Service, previous: Service | undefined): NewClaims | undefined {
  const own = claimsOf(service);
  const names = claimNames(service, own).difference(previous ? claimNames(previous, cachedClaimsOf(previous)) : new Set());
  if (names.size === 0) return undefined;

  function isRival(other: Service): boolean {
    const theirs = cachedClaimsOf(other);
    if (own.ports.isDisjointFrom(theirs.ports)) return false;
    if (!own.externalIps.isDisjointFrom(theirs.externalIps)) return true;

    // A load balancer may be assigned any address later, also the other's external IP.
    if (isBalancer(service) && theirs.externalIps.size > 0) return true;
    if (isBalancer(other) && own.externalIps.size > 0) return true;
    if (!isBalancer(service) || !isBalancer(other)) return false;

    // A Service that is just being created is the youngest, so it already loses to a load balancer without ranks.
    const losesByAge = previous === undefined && theirs.ranks.size === 0;
    return !losesByAge;
  }
  return { names, isRival };
}

/** Node IPs are assigned and withdrawn as nodes join and leave. That must not change the order of the Services that share them. */
function withoutNodeIps(ips: Set<string>, store: StoreReader): Set<string> {
  const nodes = ips.size > 0 ? storedList<Node>(store, 'core/nodes') : [];
  return new Set(ips.values().filter((ip) => !nodes.some((node) => isOpen(node, ip))));
}

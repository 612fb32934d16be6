/** Admission: the external addresses that Services ask for (ADR 103). */
import type { Node, Service } from '../../machinery/kinds/types.ts';
import {
  balancerClaim,
  type Claims,
  cachedClaimsOf,
  claimRanksAnnotation,
  claimsOf,
  hasClaims,
} from '../../machinery/network/address-claims.ts';
import { mayShare } from '../../machinery/network/address-requests.ts';
import { isOpen } from '../../machinery/network/host-ports.ts';
import type { StoreReader } from '../../store/types.ts';
import { storedList } from '../objects/lookups.ts';
import { admissionSettings } from './admission-settings.ts';
import { isAbout, refusal } from './lookups.ts';
import type { AdmissionPlugin, AdmissionRequest } from './types.ts';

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
    const text = [...ranksOf(service, oldObject as Service | undefined, store)].map((entry) => entry.join('=')).join();

    const { metadata } = service;
    if (text === (metadata.annotations?.[claimRanksAnnotation] ?? '')) return;
    const { [claimRanksAnnotation]: _, ...others } = metadata.annotations ?? {};
    if (text) metadata.annotations = { ...others, [claimRanksAnnotation]: text };
    else if (Object.keys(others).length > 0) metadata.annotations = others;
    else delete metadata.annotations;
  },
};

const isBalancer = ({ spec }: Service) => spec?.type === 'LoadBalancer';

function namesOf(service: Service, { externalIps, ports }: Claims): Set<string> {
  const addresses = [...(isBalancer(service) ? [balancerClaim] : []), ...externalIps];
  return new Set(addresses.length > 0 ? [...addresses, ...ports] : []);
}

function ranksOf(service: Service, previous: Service | undefined, store: StoreReader): Map<string, number> {
  if (!hasClaims(service)) return new Map();

  const own = claimsOf(service);
  const names = namesOf(service, own);
  const before = previous && cachedClaimsOf(previous);
  const ranks = new Map(before?.ranks.entries().filter(([name]) => names.has(name)));

  const added = previous && before ? names.difference(namesOf(previous, before)) : names;
  const gained = before && mayShare(service) ? withoutNodeIps(own.assigned.difference(before.assigned), store) : new Set();
  if (added.size === 0 && gained.size === 0) return ranks;

  function isRival(other: Service): boolean {
    const theirs = cachedClaimsOf(other);
    if (gained.size > 0) return !gained.isDisjointFrom(theirs.assigned);
    if (own.ports.isDisjointFrom(theirs.ports)) return false;
    if (!own.externalIps.isDisjointFrom(theirs.externalIps)) return true;

    // A load balancer may get any address later. Between two of them, age says enough until one is edited.
    const meets = (balancer: Service, { externalIps }: Claims) => isBalancer(balancer) && externalIps.size > 0;
    const isEdited = previous !== undefined || theirs.ranks.size > 0;
    return meets(service, theirs) || meets(other, own) || (isBalancer(service) && isBalancer(other) && isEdited);
  }

  const others = storedList<Service>(store, 'core/services').filter((other) => other.metadata.uid !== previous?.metadata.uid);
  const rivals = others.filter(hasClaims).filter(isRival);
  if (rivals.length === 0) return ranks;

  const last = rivals.flatMap((rival) => [...cachedClaimsOf(rival).ranks.values()]).reduce((a, b) => Math.max(a, b), 0);
  for (const name of gained.size > 0 ? [balancerClaim] : added) ranks.set(name, last + 1);
  return ranks;
}

/** Nodes come and go. Gaining one's address does not make a Service the guest of the others that have it. */
function withoutNodeIps(ips: Set<string>, store: StoreReader): Set<string> {
  const nodes = ips.size > 0 ? storedList<Node>(store, 'core/nodes') : [];
  return new Set(ips.values().filter((ip) => !nodes.some((node) => isOpen(node, ip))));
}

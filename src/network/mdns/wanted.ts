/** Decides which mDNS names this node announces. Pure: all nodes reach the same result from the same objects. */

import { canonical, canonicalIp } from '../../lib/net/addresses.ts';
import type { Ingress } from '../../machinery/kinds/kind-types.ts';
import type { KubeObject, Node, Service } from '../../machinery/kinds/types.ts';
import { isLocalName, localHostsOf, localNamesMax, textsIn } from '../../machinery/network-checks/local-names.ts';
import { isReady } from '../../machinery/objects/conditions.ts';
import type { AttachedRoute } from '../../routing/gateway/attachment.ts';
import { localNameOf } from '../../routing/local-name.ts';
import { rankOf } from '../services/announced.ts';
import type { NameWithAddresses } from './types.ts';

export interface LocalName extends NameWithAddresses {
  /** The object that requests the name. */
  about: KubeObject;
}

function named(hosts: readonly string[], about: KubeObject, given: readonly string[]): LocalName[] {
  const names = hosts.map((host) => host.toLowerCase()).filter(isLocalName);
  const addresses = names.length > 0 ? given.flatMap((ip) => canonicalIp(ip) ?? []) : [];
  return addresses.length > 0 ? names.slice(0, localNamesMax).map((name) => ({ name, addresses, about })) : [];
}

/** The hosts of Ingresses and routes that are served here. */
export function routedNames(ingresses: readonly Ingress[], routes: readonly AttachedRoute[]): LocalName[] {
  const ofIngresses = ingresses.flatMap((ingress) =>
    named(localHostsOf(ingress), ingress, textsIn(ingress.status?.loadBalancer?.ingress, 'ip')),
  );
  const ofRoutes = routes.flatMap(({ route, attachments }) =>
    attachments.flatMap(({ listeners }) =>
      listeners.flatMap(({ held, hostnames }) => named(hostnames, route, textsIn(held.gateway.status?.addresses, 'value'))),
    ),
  );
  return [...ofIngresses, ...ofRoutes];
}

export function serviceNames(services: readonly Service[]): LocalName[] {
  return services.flatMap((service) =>
    named([localNameOf(service) ?? ''], service, textsIn(service.status?.loadBalancer?.ingress, 'ip')),
  );
}

/**
 * One node announces each name: with its own address if the name points to nodes, otherwise with all the name's addresses.
 * Objects with the same name share it. `standbys`: how many further nodes try to announce it.
 */
export function namesOf(nodeName: string, names: readonly LocalName[], nodes: readonly Node[], standbys = 0): LocalName[] {
  const ready = nodes.filter(isReady);
  const ownerOf = new Map(
    ready.flatMap(({ metadata, status }) =>
      (status?.addresses ?? []).map(({ address }) => [canonical(address), metadata.name] as const),
    ),
  );
  const all = ready.map(({ metadata }) => metadata.name);
  return [...Map.groupBy(names, ({ name }) => name)].flatMap(([name, requests]) => {
    const addresses = [...new Set(requests.flatMap((request) => request.addresses))].sort();
    const owners = [...new Set(addresses.flatMap((ip) => ownerOf.get(ip) ?? []))];
    const rank = rankOf(nodeName, name, owners.length > 0 ? owners : all);
    if (rank === undefined || rank > standbys) return [];
    const own = owners.length > 0 ? addresses.filter((ip) => ownerOf.get(ip) === nodeName) : addresses;
    return [{ name, addresses: own, about: requests[0]!.about }];
  });
}

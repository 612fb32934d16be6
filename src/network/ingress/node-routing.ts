/** Combines the routes of all kinds that a node serves. Each dedicated address has only those of its class or Gateway. Pure. */
import { canonical, familyOf } from '../../lib/net/addresses.ts';
import type { Ingress, IngressClass } from '../../machinery/kinds/kind-types.ts';
import { addressesOf } from '../../machinery/network/address-requests.ts';
import type { ServedAddress } from '../../machinery/network/served-addresses.ts';
import { withAccessEnforced } from '../../routing/access.ts';
import { withDistinctCookies } from '../../routing/affinity.ts';
import { asId } from '../../routing/checked.ts';
import { type AddressOwner, addressServiceOf, annotatedRequest, scopeOf } from '../../routing/dedicated-addresses.ts';
import type { AttachedRoute } from '../../routing/gateway/attachment.ts';
import { gatewayRouting } from '../../routing/gateway/routing.ts';
import { type GatewayView, oldestFirst, ownGateways } from '../../routing/gateway/view.ts';
import { challengeRouting, wantedCertificates } from '../../routing/ingress/acme.ts';
import type { Referred } from '../../routing/ingress/annotations.ts';
import { ownClassOf } from '../../routing/ingress/classes.ts';
import { routingOf } from '../../routing/ingress/routing.ts';
import { ownClassOfRoute } from '../../routing/ingress/traefik-classes.ts';
import { merged } from '../../routing/merged.ts';
import type { ListeningPort, Routing } from '../../routing/model.ts';
import { withScope } from '../../routing/scopes.ts';
import { traefikRouting } from '../../routing/traefik/routing.ts';
import { withCallers } from './calls.ts';

/** Only what this node serves, except for `classes`. */
export interface ServedObjects {
  classes: readonly IngressClass[];
  servedClasses: readonly IngressClass[];
  ingresses: readonly Ingress[];
  referred: Required<Referred>;
  view: GatewayView;
  solvesChallenges: boolean;
}

export interface ScopeAddress extends Pick<ServedAddress, 'ip' | 'listenIp'> {
  scope: string;
}

export function nodeRouting(objects: ServedObjects): { routing: Routing; routes: AttachedRoute[]; addresses: ScopeAddress[] } {
  const { servedClasses, view } = objects;
  const owners = new Set<AddressOwner>([
    ...servedClasses.filter(annotatedRequest),
    ...ownGateways(view).filter((gateway) => view.isDedicated?.(gateway)),
  ]);

  const parts = [routingFor(objects, (owner) => !owners.has(owner))];
  const addresses: ScopeAddress[] = [];
  for (const owner of owners) {
    const own = scopeAddresses(owner, view);
    if (own.length === 0) continue;
    const { routing, routes } = routingFor(objects, (one) => one === owner);
    parts.push({ routing: withScope(routing, scopeOf(owner)), routes });
    addresses.push(...own);
  }

  const routing = withCallers(withDistinctCookies(merged(...parts.map((part) => part.routing))));
  return { routing, routes: parts.flatMap(({ routes }) => routes), addresses };
}

function routingFor(objects: ServedObjects, includes: (owner: AddressOwner) => boolean) {
  const { classes, referred, view, solvesChallenges } = objects;
  const ingresses = objects.ingresses.filter((one) => includes(ownClassOf(one, classes)!));
  // The order decides ties and cookie names, so all nodes need the same.
  const ingressRoutes = [...Map.groupBy(referred.traefik.routes, ({ apiVersion }) => apiVersion).values()]
    .flatMap((ofGroup) => ofGroup.sort(oldestFirst))
    .filter((one) => includes(ownClassOfRoute(one, classes)!));
  const gateways = view.gateways.filter(includes);

  const wanted = solvesChallenges ? wantedCertificates(ingresses, classes, gateways, view.classes) : [];
  const ofIngresses = ingresses.length > 0 ? [routingOf(ingresses, view.secret, view.service, referred)] : [];
  const unreadableRoutes = (referred.traefik.unreadableRoutes ?? []).filter((one) => includes(ownClassOfRoute(one, classes)!));
  const ofTraefik = traefikRouting({ ...referred.traefik, routes: ingressRoutes, unreadableRoutes }, view.secret, view.service);
  const { routing, routes } = gatewayRouting({ ...view, gateways });
  const quiet = withQuietStreams(ofTraefik, [...ofIngresses, routing]);
  return { routing: withAccessEnforced(merged(challengeRouting(wanted), ...ofIngresses, quiet, routing)), routes };
}

/** Traefik has no timeout for responses. Metrics show the names of backends, so only one that `others` also have is renamed. */
function withQuietStreams(routing: Routing, others: readonly Routing[]): Routing {
  const taken = new Set<string>(others.flatMap(({ backends }) => backends.map(({ name }) => name)));
  const renamed = <T extends string>(name: T) => (taken.has(name) ? asId(`${name}_quiet`) : name);
  return {
    ...routing,
    routes: routing.routes.map((one) => ({ ...one, backend: renamed(one.backend) })),
    backends: routing.backends.map((one) => ({
      ...one,
      name: renamed(one.name),
      backendOptions: { ...one.backendOptions, mayBeQuiet: true },
    })),
  };
}

function scopeAddresses(owner: AddressOwner, view: GatewayView): ScopeAddress[] {
  const service = addressServiceOf(owner, view.service);
  if (service?.spec?.type !== 'LoadBalancer') return [];

  return addressesOf(service).flatMap((ip) => {
    const clusterIp = service.spec?.clusterIPs?.find((one) => familyOf(one) === familyOf(ip));
    return clusterIp ? { scope: scopeOf(owner), ip, listenIp: canonical(clusterIp) } : [];
  });
}

/** Leaves out an address whose ports are all held by others. */
export function servedAddresses(
  addresses: readonly ScopeAddress[],
  wanted: readonly ListeningPort[],
  usable: readonly ListeningPort[],
): ServedAddress[] {
  return addresses.flatMap(({ scope, ip, listenIp }) => {
    const ports = usable.flatMap((one) => (one.scope === scope ? one.port : []));
    const blocked = wanted.filter((one) => one.scope === scope).length - ports.length;
    return blocked > 0 && ports.length === 0 ? [] : { ip, listenIp, ports, blocked };
  });
}

/** Lists the hosts that objects use. All kinds share ports 80 and 443, so any of them can take another's requests. Pure. */
import type { Ingress, IngressClass } from '../../machinery/kinds/kind-types.ts';
import type { KubeObject, Service } from '../../machinery/kinds/types.ts';
import { attachmentsOf } from '../gateway/attachment.ts';
import { modelHost } from '../gateway/hostnames.ts';
import { listenersOf } from '../gateway/listeners.ts';
import type { GatewayView } from '../gateway/view.ts';
import { isServed } from '../ingress/classes.ts';
import { ownClassOfRoute } from '../ingress/traefik-classes.ts';
import { localNameOf } from '../local-name.ts';
import { servedAlternativesOf } from '../traefik/rules.ts';
import type { IngressRoute } from '../traefik/types.ts';

export interface HostUse {
  /** A name, `*.NAME` for one more label, `**.NAME` for any number, or `*`. */
  host: string;
  kind: string;
  object: KubeObject;
  /** For `*`: the priority with which a Traefik rule competes with the rules of every host. */
  priority?: number;
  /** The Gateway that admits the object, as `NAMESPACE/NAME`. */
  gateway?: string;
  /** The object only answers an ACME challenge. */
  isSolver?: boolean;
}

export interface HostObjects {
  classes: readonly IngressClass[];
  ingresses: readonly Ingress[];
  ingressRoutes: readonly IngressRoute[];
  services: readonly Service[];
  gateways: Omit<GatewayView, 'service' | 'secret' | 'configMap'>;
}

/** Skips what other controllers serve, and rules without a host that get only requests which no other rule matches. */
export function hostUses({ classes, ingresses, ingressRoutes, services, gateways }: HostObjects): HostUse[] {
  return [
    ...ingresses.filter((ingress) => isServed(ingress, classes)).flatMap(usesOfIngress),
    ...ingressRoutes.filter((route) => ownClassOfRoute(route, classes)).flatMap(ofIngressRoute),
    ...services.flatMap(ofService),
    ...ofGateways(gateways),
  ];
}

/** A wildcard certificate is no use of a host: namespaces commonly have copies of one, each for its own hosts. */
const isName = (host: string | undefined): host is string => Boolean(host && !host.startsWith('*'));

export function usesOfIngress(ingress: Ingress): HostUse[] {
  const routed = (ingress.spec?.rules ?? []).flatMap(({ host }) => host || []);
  const certified = (ingress.spec?.tls ?? []).flatMap(({ hosts = [] }) => hosts.filter(isName));
  const isSolver = isAcmeSolver(ingress);

  return [...new Set([...routed, ...certified])].map((host) => ({ host, kind: 'Ingress', object: ingress, isSolver }));
}

/** RFC 8555, section 8.3. */
const challengePath = /^\/\.well-known\/acme-challenge\/[\w-]+$/;

function isAcmeSolver({ spec }: Ingress): boolean {
  if (spec?.defaultBackend || spec?.tls?.length) return false;
  const paths = (spec?.rules ?? []).flatMap(({ http }) => http?.paths ?? []);
  return paths.length > 0 && paths.every(({ path = '' }) => challengePath.test(path));
}

/** One use for each host, with its highest priority. */
function ofIngressRoute(route: IngressRoute): HostUse[] {
  const rules = route.spec?.routes ?? [];
  const alternatives = servedAlternativesOf(rules);

  const priorities = new Map<string, number>();
  for (const [index, { match = '', priority: given }] of rules.entries()) {
    const priority = given || match.length;
    const served = alternatives[index]!.filter(({ host, unknown }) => host || unknown.length === 0);
    for (const { host = '*' } of served) priorities.set(host, Math.max(priority, priorities.get(host) ?? priority));
  }
  return [...priorities].map(([host, priority]) => ({ host, kind: 'IngressRoute', object: route, priority }));
}

function ofService(service: Service): HostUse[] {
  const host = localNameOf(service);
  return isName(host) ? [{ host, kind: 'Service', object: service }] : [];
}

function ofGateways(objects: HostObjects['gateways']): HostUse[] {
  // A listener keeps its hosts while its certificate or its backends are missing.
  const none = () => undefined;
  const view = { ...objects, service: none, secret: none, configMap: none };
  const listeners = listenersOf(view).filter(({ spec }) => spec.port === 80 || spec.port === 443);
  const keyOf = ({ metadata }: KubeObject) => `${metadata.namespace}/${metadata.name}`;

  const uses: HostUse[] = [];
  for (const { spec, owner, ownerKind, gateway } of listeners) {
    if (isName(spec.hostname)) uses.push({ host: spec.hostname, kind: ownerKind, object: owner, gateway: keyOf(gateway) });
  }

  for (const [kind, routes] of view.routes) {
    for (const route of routes) {
      const attached = attachmentsOf(view, kind, route, listeners).flatMap((attachment) => attachment.listeners);
      for (const { held, hostnames } of attached) {
        const hosts = hostnames.filter(Boolean).map(modelHost);
        uses.push(...hosts.map((host) => ({ host, kind, object: route, gateway: keyOf(held.gateway) })));
      }
    }
  }
  return uses;
}

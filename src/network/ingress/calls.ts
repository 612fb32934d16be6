/** The connections that the proxy opens for a namespace's routes, and that this namespace's NetworkPolicies govern. Pure. */
import type { Ingress, NetworkPolicy } from '../../machinery/kinds/kind-types.ts';
import { labelSelectorMatches } from '../../machinery/objects/selectors.ts';
import { composeProjectLabel } from '../../machinery/pods/anonymous-volumes.ts';
import { addressIn } from '../../routing/external-auth.ts';
import type { FindService } from '../../routing/finders.ts';
import { signInBy } from '../../routing/gateway/external-auth.ts';
import type { GatewayRoute } from '../../routing/gateway/types.ts';
import type { Referred } from '../../routing/ingress/annotations.ts';
import { routingOf } from '../../routing/ingress/routing.ts';
import type { AuthServer, ExternalHost, RoutedBackend, Routing } from '../../routing/model.ts';
import { traefikRouting } from '../../routing/traefik/routing.ts';
import type { IngressRoute, Middleware } from '../../routing/traefik/types.ts';
import type { TraefikView } from '../../routing/traefik/view.ts';
import { fieldsIn, textIn } from '../../routing/values.ts';

export interface ServiceTarget {
  namespace: string;
  service: string;
  /** The port's name or number. */
  port: string | number;
}

export interface Call {
  purpose: 'auth server' | 'error pages' | 'backend';
  /** The namespace that causes it. */
  caller: string;
  to: ServiceTarget | ExternalHost;
}

/** Gives each subrequest its caller. Callers then share no connections, so that each can have its own servers. */
export const withCallers = (routing: Routing): Routing => ({ ...routing, backends: routing.backends.map(withCaller) });

function withCaller(backend: RoutedBackend): RoutedBackend {
  const { namespace, backendOptions } = backend;
  const { signIn, errorPages } = backendOptions;
  if (!signIn && !errorPages) return backend;

  const called = <T extends { server: AuthServer }>(one: T): T => ({ ...one, server: { caller: namespace, ...one.server } });
  const changed = { ...(signIn && { signIn: called(signIn) }), ...(errorPages && { errorPages: errorPages.map(called) }) };
  return { ...backend, backendOptions: { ...backendOptions, ...changed } };
}

/** A request to the route's own host is one of its client's. */
const subrequestCalls = (purpose: Call['purpose'], { at, caller = '' }: AuthServer): Call[] =>
  'here' in at ? [] : [{ purpose, caller, to: at }];

/** A backend's Service is the caller's own, or its namespace has granted the reference. That namespace writes its endpoints. */
const backendCall = (to: ServiceTarget): Call => ({ purpose: 'backend', caller: to.namespace, to });

export function callsOf(backends: readonly RoutedBackend[]): Call[] {
  return backends
    .map(withCaller)
    .flatMap(({ namespace, service, port, external, backendOptions: { signIn, errorPages = [] } }) => {
      const own = backendCall({ namespace, service, port });
      return [
        ...(signIn ? subrequestCalls('auth server', signIn.server) : []),
        ...errorPages.flatMap(({ server }) => subrequestCalls('error pages', server)),
        ...(service ? [{ ...own, to: external ?? own.to }] : []),
      ];
    });
}

const noSecret = () => undefined;

export const callsOfIngress = (ingress: Ingress, findService: FindService, referred: Referred): Call[] =>
  callsOf(routingOf([ingress], noSecret, findService, referred).backends);

export const callsOfIngressRoute = (route: IngressRoute, findService: FindService, traefik: TraefikView): Call[] =>
  callsOf(traefikRouting({ ...traefik, routes: [route] }, noSecret, findService).backends);

export function callsOfGatewayRoute(
  { metadata: { namespace: own = '' }, spec }: GatewayRoute,
  service: FindService,
  { middlewares }: TraefikView,
): Call[] {
  return (spec?.rules ?? []).flatMap(({ filters = [], backendRefs = [] }) => {
    const lists = [filters, ...backendRefs.map((one) => one.filters ?? [])];
    const signIns = lists.map((list) => signInBy({ service, middlewares }, own, list));
    const references = [...backendRefs, ...lists.flat().flatMap(({ requestMirror }) => requestMirror?.backendRef ?? [])];
    return [
      ...signIns.flatMap((one) => (one && 'server' in one ? subrequestCalls('auth server', one.server) : [])),
      ...references.map(({ namespace = own, name, port = 0 }) => backendCall({ namespace, service: name, port })),
    ];
  });
}

/**
 * Compose writes a policy for each service, and in Docker the proxy shares a network with the auth server. So where a project's labels
 * make one of its services an auth server, its policy admits all callers to that port.
 */
export function withSharedAuthServers(
  policies: readonly NetworkPolicy[],
  middlewares: readonly Middleware[],
  findService: FindService,
): NetworkPolicy[] {
  const projectOf = ({ metadata: { namespace, labels } }: Middleware | NetworkPolicy) =>
    labels?.[composeProjectLabel] && `${namespace}/${labels[composeProjectLabel]}`;
  const byProject = Map.groupBy(middlewares.filter(projectOf), projectOf);

  return policies.map((policy) => {
    const { metadata, spec } = policy;
    const ports = (byProject.get(projectOf(policy)) ?? []).flatMap((middleware) => {
      const { name = '', port = 0 } = addressIn(textIn(fieldsIn(middleware.spec?.forwardAuth).address) ?? '') ?? {};
      const selector = findService(metadata.namespace ?? '', name)?.spec?.selector;
      return selector && labelSelectorMatches(spec?.podSelector ?? {}, selector) ? { port } : [];
    });
    if (ports.length === 0) return policy;
    const ingress = [...(spec?.ingress ?? []), { from: [{ namespaceSelector: {} }], ports }];
    return { ...policy, spec: { ...spec, ingress } } as NetworkPolicy;
  });
}

/**
 * Computes the routing and the reported problems of all Gateways. Pure. Source: Gateway API specification 1.6. Proxies use
 * `routing`, the controller the rest.
 */
import { asHost, asPath } from '../checked.ts';
import { nowhere, type Route, type Routing } from '../model.ts';
import { isRefused, type Outcome, servedIn } from '../outcomes.ts';
import { refusedWhole } from '../unreadable.ts';
import { type AttachedRoute, attachmentsOf } from './attachment.ts';
import { guardProblem } from './external-auth.ts';
import { modelHost, nearestHostname } from './hostnames.ts';
import { besideOf, type HeldListener, listenersOf, works } from './listeners.ts';
import { bySpecificity } from './matches.ts';
import { type PolicyUse, policiesOf } from './policies.ts';
import { type Candidate, listenerOutcomes, ruleOutcomes } from './requests.ts';
import { Backends, mirrorsIn } from './rules.ts';
import { streamsOf } from './streams.ts';
import type { GatewayRoute } from './types.ts';
import type { Verdict } from './view.ts';
import { type GatewayView, oldestFirst, type RouteKindName } from './view.ts';

export interface GatewayRouting {
  routing: Routing;
  listeners: HeldListener[];
  routes: AttachedRoute[];
  policies: PolicyUse[];
}

export function gatewayRouting(view: GatewayView): GatewayRouting {
  const listeners = listenersOf(view);
  const policies = policiesOf(view);
  const backends = new Backends(view, policies);
  const routes = [...view.routes].flatMap(([kind, all]) =>
    [...all].sort(oldestFirst).flatMap((route): AttachedRoute[] => {
      const attachments = attachmentsOf(view, kind, route, listeners);
      if (attachments.length === 0) return [];
      const unresolved = unresolvedIn(backends, kind, route) ?? guardProblemIn(view, route);
      return [{ kind, route, attachments, dropped: new Map(), refused: [], served: [], ...(unresolved ? { unresolved } : {}) }];
    }),
  );
  const { streams, datagrams } = streamsOf(routes, backends);
  const working = listeners.filter(works);
  const outcomes = routes.flatMap((one) => requestOutcomes(one, working, backends));
  const candidates = servedIn(outcomes).sort((a, b) => bySpecificity(a.match, b.match));
  const unreadable = view.gateways.length > 0 ? (view.unreadable ?? []) : [];
  const routing: Routing = {
    ports: portsOf(working),
    routes: [...candidates.map(({ route }) => route), ...ends(working)],
    backends: [...backends.all.values()],
    certificates: certificatesOf(working),
    userLists: [],
    streams,
    datagrams,
    refused: [...outcomes.filter(isRefused), ...unreadable.map(({ kind, object }) => refusedWhole(kind, object))],
  };
  return { routing, listeners, routes, policies };
}

/** Also notes what the route's status reports. */
function requestOutcomes(attached: AttachedRoute, working: readonly HeldListener[], backends: Backends): Outcome<Candidate>[] {
  if (attached.kind !== 'HTTPRoute' && attached.kind !== 'GRPCRoute') return [];

  const ofRules = ruleOutcomes(attached, working, backends);
  for (const [index, one] of ofRules.entries()) if (isRefused(one)) attached.dropped.set(index, one.refused.why);
  const outcomes = [...ofRules, ...listenerOutcomes(attached)];
  attached.refused = outcomes.filter(isRefused);
  attached.served = servedIn(outcomes).map(({ route }) => route);
  return outcomes;
}

function unresolvedIn(backends: Backends, kind: RouteKindName, { metadata, spec }: GatewayRoute): Verdict | undefined {
  const from = { kind, namespace: metadata.namespace ?? '' };
  const references = (spec.rules ?? []).flatMap((rule) => [...(rule.backendRefs ?? []), ...mirrorsIn(rule)]);
  return references.map((one) => backends.find(from, one)).find((found) => 'reason' in found) as Verdict | undefined;
}

const guardProblemIn = (view: GatewayView, { metadata, spec }: GatewayRoute) =>
  (spec.rules ?? []).map((rule) => guardProblem(view, metadata.namespace ?? '', rule)).find(Boolean);

/** Listener isolation: unmatched requests must not fall through to a less specific listener of the Gateway. */
function ends(working: readonly HeldListener[]): Route[] {
  const inner = working.filter((held) => {
    const { hostname, protocol } = held.spec;
    const others = besideOf(held, working).flatMap(({ spec }) => (spec.hostname === hostname ? [] : (spec.hostname ?? '')));
    return ['HTTP', 'HTTPS'].includes(protocol) && hostname && nearestHostname(hostname, others) !== undefined;
  });
  return inner.map(({ spec: { port, hostname = '' } }) => {
    return { port, host: asHost(modelHost(hostname)), exact: false, path: asPath(''), toTls: false, backend: nowhere };
  });
}

function portsOf(working: readonly HeldListener[]): Routing['ports'] {
  const byPort = Map.groupBy(working, ({ spec }) => spec.port);
  return [...byPort].flatMap(([port, listeners]) => {
    const protocols = new Set(listeners.map(({ spec }) => spec.protocol));
    protocols.delete('UDP');
    const web = protocols.has('HTTP') || protocols.has('HTTPS');
    const [clients, ...others] = new Set(listeners.map((one) => one.clients));
    const checked = clients && others.length === 0 ? { clients } : {};
    return protocols.size > 0 ? [{ port, web, tls: protocols.has('HTTPS') || protocols.has('TLS'), ...checked }] : [];
  });
}

function certificatesOf(working: readonly HeldListener[]): Routing['certificates'] {
  const all = new Map<string, Routing['certificates'][number]>();
  for (const one of working.flatMap(({ certificates }) => certificates)) {
    const key = [one.port, one.name, one.clients].join(' ');
    const known = all.get(key);
    all.set(key, known ? { ...known, hosts: [...new Set([...known.hosts, ...one.hosts])] } : one);
  }
  return [...all.values()];
}

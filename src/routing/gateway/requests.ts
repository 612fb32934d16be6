/** Reads the rules of an HTTPRoute or a GRPCRoute. Pure. */
import { Budget } from '../budget.ts';
import { anyHost, asHost, type Host, type Id } from '../checked.ts';
import { attempt, RoutingError } from '../errors.ts';
import type { Route } from '../model.ts';
import { claimedHosts, type Outcome, outcomeOf, type Refusal, type Refused } from '../outcomes.ts';
import type { Share } from '../shares.ts';
import type { AttachedRoute, Attachment } from './attachment.ts';
import { requiresClients } from './clients.ts';
import { guardsOf } from './external-auth.ts';
import { modelHost, nearestHostname, sharedHostnames } from './hostnames.ts';
import { besideOf, type HeldListener, works } from './listeners.ts';
import { type Match, matchOf } from './matches.ts';
import { Backends } from './rules.ts';
import type { GatewayRoute, RouteRule } from './types.ts';
import { emptyView } from './view.ts';

interface VirtualHost {
  port: number;
  host: Host;
  /** Requires a client certificate. */
  isChecked: boolean;
  /** The client certificate presented to backends. */
  identity?: Id;
}

export interface Candidate {
  match: Match;
  route: Route;
}

/** One outcome for each rule, in their order. */
export function ruleOutcomes(
  { kind, route, attachments }: AttachedRoute,
  working: readonly HeldListener[],
  backends: Backends,
): Outcome<Candidate>[] {
  const names = attachments.flatMap(({ listeners }) => listeners.flatMap(({ hostnames }) => hostnames));
  return readRules(kind, route, names, () => virtualHostsOf(attachments, working), backends);
}

/** For a route whose Gateway and Services are not known. */
export function outcomesOnAnyGateway(kind: string, route: GatewayRoute): Outcome<Candidate>[] {
  const virtualHosts = () => [{ port: 80, host: anyHost, isChecked: false }];
  return readRules(kind, route, sharedHostnames('', route.spec.hostnames), virtualHosts, new Backends(emptyView, []));
}

/** Returns no outcomes if there is no virtual host: `listenerOutcomes` has the route then. */
function readRules(
  kind: string,
  { metadata: { namespace = '' }, spec }: GatewayRoute,
  hostnames: readonly string[],
  findVirtualHosts: () => VirtualHost[],
  backends: Backends,
): Outcome<Candidate>[] {
  const virtualHosts = attempt(() => {
    // No listener may match an invalid hostname, which would then be skipped.
    for (const hostname of spec.hostnames ?? []) asHost(modelHost(hostname));
    return findVirtualHosts();
  });
  const isInvalid = virtualHosts instanceof RoutingError;
  if (!isInvalid && virtualHosts.length === 0) return [];

  const hosts = claimedHosts(namespace, isInvalid ? [] : hostnames.map(modelHost));
  const budget = new Budget();
  return (spec.rules ?? []).map((rule) => {
    const found = isInvalid
      ? virtualHosts
      : attempt(() => candidatesOf({ kind, namespace }, rule, virtualHosts, backends, budget));
    return outcomeOf({ hosts, accessRules: guardsOf(rule) }, found instanceof RoutingError ? { why: found.message } : found);
  });
}

/** The route is refused on each port and host that it requests from a parent, and that none serves. */
export function listenerOutcomes({ route, attachments }: AttachedRoute): Refused[] {
  const { metadata, spec } = route;
  const guards = (spec.rules ?? []).map(guardsOf).find(Boolean);
  const attached = attachments.flatMap(({ listeners }) => listeners);
  const serving = Map.groupBy(
    attached.filter(({ held }) => works(held)),
    ({ held }) => held.spec.port,
  );
  const missed = new Set([
    ...attached.map(({ held }) => held).filter((one) => !works(one)),
    ...attachments.flatMap(({ missed = [] }) => missed),
  ]);

  return [...missed].flatMap((held) => {
    const { name, hostname, port, protocol } = held.spec;
    if (['TLS', 'TCP', 'UDP'].includes(protocol)) return [];

    const served = new Set(serving.get(port)?.flatMap(({ hostnames }) => hostnames));
    const wildcards = [...served].filter((one) => one === '' || one.startsWith('*'));
    const isServed = (one: string) => served.has(one) || nearestHostname(one, wildcards) !== undefined;
    const names = sharedHostnames(hostname, spec.hostnames).filter((one) => !isServed(one));
    if (names.length === 0) return [];

    return {
      hosts: claimedHosts(metadata.namespace ?? '', names.map(modelHost), port),
      accessRules: guards ?? (requiresClients(held.gateway, held.spec) ? 'client certificates' : ''),
      refused: { why: `listener ${name} of ${held.ownerKind} ${held.owner.metadata.name} does not serve it` },
    };
  });
}

/** The routes of a rule, or what of it is not supported. Throws RoutingError. */
function candidatesOf(
  from: { kind: string; namespace: string },
  rule: RouteRule,
  virtualHosts: readonly VirtualHost[],
  backends: Backends,
  budget: Budget,
): Candidate[] | Refusal {
  const { matches, ...settings } = rule;
  /** Hosts that are alike have the same backends. */
  const known = new Map<string, Share[]>();
  const found: Candidate[] = [];
  for (const written of matches?.length ? matches : [{}]) {
    const match = matchOf(written);
    if ('problem' in match) return { why: match.problem };
    if (match.when.some(({ what }) => what === 'path') && replacesPrefix(rule)) {
      return { why: 'replacePrefixMatch requires matches of type PathPrefix' };
    }
    const { exact, path } = match;
    for (const { host, ...virtualHost } of virtualHosts) {
      const { port } = virtualHost;
      const key = JSON.stringify([path, virtualHost]);
      const shares = known.get(key) ?? backends.sharesOf(from, budget.spend(settings), { prefix: path, ...virtualHost });
      if ('problem' in shares) return { why: shares.problem };
      known.set(key, shares);
      for (const { when, backend } of shares) {
        const all = [...match.when, ...(when ? [when] : [])];
        const route = { port, host, exact, path, toTls: false, backend };
        found.push({ match, route: budget.spend(all.length > 0 ? { ...route, when: all } : route) });
      }
    }
  }
  return found;
}

const replacesPrefix = ({ filters = [], backendRefs = [] }: RouteRule) =>
  [...filters, ...backendRefs.flatMap((one) => one.filters ?? [])].some(
    ({ requestRedirect, urlRewrite }) => (requestRedirect ?? urlRewrite)?.path?.type === 'ReplacePrefixMatch',
  );

/** Among a Gateway's listeners on one port, only the most specific gets a host's requests. */
function virtualHostsOf(attachments: readonly Attachment[], working: readonly HeldListener[]): VirtualHost[] {
  const virtualHosts = attachments.flatMap(({ listeners }) =>
    listeners
      .filter(({ held }) => working.includes(held))
      .flatMap(({ held, hostnames }) => {
        const beside = besideOf(held, working).map(({ spec }) => spec.hostname ?? '');
        const own = hostnames.filter((hostname) => nearestHostname(hostname, beside) === (held.spec.hostname ?? ''));
        const { identity } = held;
        const common = { port: held.spec.port, isChecked: held.clients !== undefined, ...(identity ? { identity } : {}) };
        return own.map((hostname) => ({ ...common, host: asHost(modelHost(hostname)) }));
      }),
  );
  return [...new Map(virtualHosts.map((virtualHost) => [`${virtualHost.port} ${virtualHost.host}`, virtualHost])).values()];
}

/** Keeps access rules in force where their own routes cannot be served (docs/adr/0121-ingress-nginx.md). Pure. */
import { asExpression, asId, asText, type Host } from './checked.ts';
import { suffixesOf } from './host-suffixes.ts';
import type { BackendOptions, Condition, Route, RoutedBackend, Routing } from './model.ts';
import { closedBy } from './outcomes.ts';
import type { ClaimedHost } from './problems.ts';
import { literal } from './replacements.ts';
import type { RouteOptions } from './route-options.ts';

/** Denies all requests. It belongs to no namespace. */
export const closedBackend: RoutedBackend = {
  name: asId('access_closed'),
  namespace: '',
  service: '',
  port: 0,
  backendOptions: { sources: [] },
};

const rulesIn = ({ sources, denied, login, key, signIn, isChecked, hosts, methods }: BackendOptions) =>
  [sources, denied, login, key, signIn, isChecked, hosts, methods] as unknown[];

export const denies = (backendOptions: BackendOptions): boolean =>
  rulesIn(backendOptions).some(Boolean) || (backendOptions.answer?.status ?? 0) >= 400;

/** A text that is equal for equal access rules, and empty without any. */
export function accessRulesOf({ backendOptions, login, signIn, pathRules, hostRules }: RouteOptions): string {
  const ofSnippets = [...pathRules, ...hostRules].filter((rule) => denies(rule.backendOptions));
  const rules = [...rulesIn(backendOptions), login?.secret, signIn, ...ofSnippets];
  return rules.some((rule) => rule !== undefined) ? JSON.stringify(rules) : '';
}

/** For the merged routes of all kinds. Closes what refused rules leave unguarded, and lets nothing bypass a route that denies requests. */
export function withAccessEnforced({ refused = [], ...routing }: Routing): Routing {
  const backends = new Map<string, RoutedBackend>(routing.backends.map((one) => [one.name, one]));
  const closed = byNamespace(closedBy(refused));
  const isDenying = ({ backend }: Route) => backend === closedBackend.name || denies(backends.get(backend)?.backendOptions ?? {});

  const namespaceOf = ({ backend }: Route) => backends.get(backend)?.namespace ?? '';

  const routes = withGuardedAliases(withoutTakenAliases(routing.routes, namespaceOf), namespaceOf, isDenying)
    .flatMap((route) => closingOnPorts(route, closed.get(namespaceOf(route))))
    .map((route) => (route.when && isDenying(route) ? { ...route, when: route.when.map(failingClosed) } : route));

  const guardedHosts = new Set(routes.filter(isDenying).map(({ host }) => host));
  const isUsed = routes.some(({ backend }) => backend === closedBackend.name);
  return {
    ...routing,
    routes,
    backends: isUsed ? [...routing.backends, closedBackend] : routing.backends,
    streams: routing.streams.filter(({ host, replacesRoutes }) => !replacesRoutes || !guardedHosts.has(host)),
  };
}

/** Tells whether closing these hosts closes a route, or some of its hosts. `namespace`: that of its backend. */
export function closesRoute(hosts: readonly ClaimedHost[]): (route: Route, namespace: string) => boolean {
  const closed = byNamespace(hosts);
  return (route, namespace) => closingOnPorts(route, closed.get(namespace)).some(({ backend }) => backend !== route.backend);
}

/** An alias takes no request from a rule for that host, nor from another namespace's wildcard. */
function withoutTakenAliases(routes: readonly Route[], namespaceOf: (route: Route) => string): Route[] {
  const named = Map.groupBy(
    routes.filter(({ isAlias }) => !isAlias),
    ({ host }) => host as string,
  );
  const wildcardsFor = (host: string) => suffixesOf(host).flatMap((suffix) => [`*${suffix}`, `**${suffix}`]);
  const isTaken = (alias: Route) =>
    named.has(alias.host) ||
    wildcardsFor(alias.host).some((host) => named.get(host)?.some((one) => namespaceOf(one) !== namespaceOf(alias)));

  // All routes of an alias go together: some may guard the others.
  const aliases = routes.filter((one) => one.isAlias && namespaceOf(one));
  const distinct = new Map(aliases.map((one) => [`${namespaceOf(one)} ${one.host}`, one]));
  const taken = new Set([...distinct.values()].filter(isTaken).map(({ host }) => host));
  return routes.filter(({ isAlias, host }) => !isAlias || !taken.has(host));
}

/** Each is repeated for each alias. With more, the namespace's paths on the alias are closed. */
const aliasGuardsMax = 50;

/** An alias repeats only the routes of Ingresses. This adds the guards that IngressRoutes and Gateway routes have on its host. */
function withGuardedAliases(
  routes: Route[],
  namespaceOf: (route: Route) => string,
  isDenying: (route: Route) => boolean,
): Route[] {
  const groupOf = (route: Route) => `${namespaceOf(route)} ${route.host}`;
  const keyOf = ({ port, exact, path, when, backend }: Route) => JSON.stringify([port, exact, path, when, backend]);
  // A rule without a host needs a priority to take requests from a named one.
  const isGuard = (route: Route) => !route.isAlias && isDenying(route) && (route.host !== '*' || route.priority !== undefined);
  const guards = Map.groupBy(routes.filter(isGuard), groupOf);
  const aliased = routes.filter(({ aliasOf }) => aliasOf);

  const added: Route[] = [];
  const closed = new Set<string>();
  for (const [group, own] of Map.groupBy(aliased, groupOf)) {
    const { host: alias, aliasOf: main = alias } = own[0]!;
    const candidates = [main, '*'].flatMap((host) => guards.get(`${namespaceOf(own[0]!)} ${host}`) ?? []);
    // The proxy compares no priorities on a wildcard host.
    const missingMax = alias.startsWith('*') ? 0 : aliasGuardsMax;
    const repeated = new Set(own.map(keyOf));
    const missing = candidates.filter((one) => one.priority !== undefined || !repeated.has(keyOf(one)));

    if (missing.length > missingMax) closed.add(group);
    else added.push(...missing.map((one) => guardFor(one, alias, main)));
  }

  const isClosed = (route: Route) => route.aliasOf && closed.has(groupOf(route));
  return [...routes.map((one) => (isClosed(one) ? { ...one, backend: closedBackend.name } : one)), ...added];
}

/** The priority of an Ingress's path grows with the length of its host, so the guard's must too. */
const guardFor = (guard: Route, alias: Host, main: Host): Route => ({
  ...guard,
  host: alias,
  isAlias: true,
  aliasOf: main,
  ...(guard.when && { when: guard.when.filter(({ what }) => what !== 'host') }),
  ...(guard.priority !== undefined && { priority: guard.priority + alias.length - main.length }),
});

const failingClosed = (condition: Condition): Condition =>
  (condition.what === 'path' || condition.what === 'location') && !condition.not
    ? { ...condition, orUndecided: true }
    : condition;

/** Certificates must still be renewed, and cert-manager's solver shows nothing else. */
const challenge = /^\/\.well-known\/acme-challenge\/[\w-]+$/;

/** Each needs a rule for each wildcard route. With more, such a route is closed for all its hosts. */
const closedHostsMax = 20;

interface ClosedHosts {
  /** Undefined stands for all hosts. */
  hosts: ReadonlySet<Host | undefined>;
  /** By each of their suffixes, and by the empty one. Of more than `closedHostsMax`, only one more is listed. */
  bySuffix: ReadonlyMap<string, readonly Host[]>;
}

/** Undefined stands for all ports. */
type ClosedPorts = ReadonlyMap<number | undefined, ClosedHosts>;

const byNamespace = (closed: readonly ClaimedHost[]): ReadonlyMap<string, ClosedPorts> =>
  new Map([...Map.groupBy(closed, ({ namespace }) => namespace)].map(([namespace, hosts]) => [namespace, byPort(hosts)]));

const byPort = (closed: readonly ClaimedHost[]): ClosedPorts =>
  new Map([...Map.groupBy(closed, ({ port }) => port)].map(([port, hosts]) => [port, indexed(hosts)]));

function indexed(closed: readonly ClaimedHost[]): ClosedHosts {
  const hosts = new Set(closed.map(({ host }) => host));
  const bySuffix = new Map<string, Host[]>();
  for (const host of hosts) {
    if (host === undefined || host === '*') continue;
    for (const suffix of ['', ...suffixesOf(host)]) {
      const within = bySuffix.get(suffix) ?? [];
      if (within.length <= closedHostsMax) bySuffix.set(suffix, [...within, host]);
    }
  }
  return { hosts, bySuffix };
}

const webPorts = [80, 443];

function closingOnPorts(route: Route, closed: ClosedPorts | undefined): Route[] {
  if (!closed) return [route];

  const isSplit = route.port === undefined && webPorts.some((port) => closed.has(port));
  return (isSplit ? webPorts.map((port) => ({ ...route, port })) : [route])
    .flatMap((one) => (one.port === undefined ? one : closing(one, closed.get(one.port))))
    .flatMap((one) => closing(one, closed.get(undefined)));
}

function closing(route: Route, closed: ClosedHosts | undefined): Route[] {
  if (!closed || route.backend === closedBackend.name || challenge.test(route.path)) return [route];

  const denying = { ...route, backend: closedBackend.name };
  if ([undefined, route.host, route.aliasOf].some((host) => closed.hosts.has(host))) return [denying];
  if (!route.host.startsWith('*')) return [route];

  // A wildcard route would get the requests of the rule that is left out.
  const within = closed.bySuffix.get(route.host.replace(/^\*+/, '')) ?? [];
  if (within.length > closedHostsMax) return [denying];
  return [...within.map((host) => ({ ...denying, when: [...(route.when ?? []), isHost(host)] })), route];
}

const isHost = (host: Host): Condition =>
  host.startsWith('*')
    ? { what: 'host', value: asExpression(`.+${literal(host.replace(/^\*+/, ''))}`), regular: true }
    : { what: 'host', value: asText(host) };

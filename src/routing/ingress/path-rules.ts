/** Adds the paths of an Ingress to the table. Pure. */
import type { Ingress } from '../../machinery/kinds/kind-types.ts';
import { closedBackend } from '../access.ts';
import { asHost, asPath } from '../checked.ts';
import type { Route } from '../model.ts';
import { type Claim, claimedHosts, type Outcome, outcomeOf, type Refusal } from '../outcomes.ts';
import type { RoutingProblem } from '../problems.ts';
import { type CanarySpec, type RouteOptions, ranks } from '../route-options.ts';
import { beyondPaths } from './annotations.ts';
import { canaryRoutes } from './canary.ts';
import { isAmong } from './clients.ts';
import { hostsOf } from './host-names.ts';
import type { Location } from './locations.ts';
import { coversSegments, matchOf, needsExpressions, type PathMatch } from './path-matching.ts';

import { everyHost, namespaceOf, pathsOf, type RulePath, type Table } from './table.ts';

const textOf = ({ host, written }: RulePath) => `${written} of ${host === '*' ? 'all hosts' : host}`;

/** Paths with the same key compete for the same requests. */
const keyOf = ({ host, written }: RulePath, { exact, segments, expression }: PathMatch) =>
  segments && expression?.role !== 'whole' ? `${host} ${exact} ${segments.path}` : `${host} ~ ${written}`;

export function noteExpressionHosts(table: Table, ingress: Ingress): void {
  const options = table.routeOptionsOf(ingress);
  for (const { host, written } of pathsOf(ingress))
    if (needsExpressions(options, written)) table.expressionHosts.add(`${namespaceOf(ingress)} ${host}`);
}

const claimOf = (table: Table, ingress: Ingress, { host, backend }: RulePath): Claim => ({
  hosts: claimedHosts(namespaceOf(ingress), [host]),
  accessRules: table.optionsFor(ingress, backend).accessRules,
});

const routesOf = ({ byPath, byExpression }: Location) => [...byPath, ...byExpression];

export function* addRules(table: Table, ingress: Ingress): Iterable<Outcome<Route>> {
  const options = table.routeOptionsOf(ingress);
  table.reportAnnotations(ingress);
  if (options.login?.secret) table.addUsers(ingress, options.login);
  table.clients.noteHosts(ingress);
  const refusal = options.clients && requireClients(table, ingress, options.clients);
  if (refusal) {
    table.shut.add(ingress);
    table.report({ ingress, ...refusal });
    const { cause } = refusal;
    yield table.refusedWhole(ingress, { why: 'client certificates cannot be required', ...(cause && { cause }) });
  }

  const unread = beyondPaths(options);
  if (unread.length > 0)
    yield table.refusedWhole(ingress, { why: `Kontiki cannot tell which requests it guards with ${unread.join(', ')}` });

  for (const path of pathsOf(ingress)) yield outcomeOf(claimOf(table, ingress, path), addPath(table, ingress, path));
}

function requireClients({ clients, findSecret }: Table, ingress: Ingress, secret: string): RoutingProblem | undefined {
  const host = clients.foreignHostOf(ingress);
  if (!host) return clients.add(ingress, secret, findSecret);

  const message = `All requests are refused: an older Ingress of another namespace serves ${host} without client certificates`;
  return { reason: 'AccessClosed', message };
}

/** Adds the default backend: for other paths of the Ingress's hosts, or for all hosts if it has no rules. */
export function addDefault(table: Table, ingress: Ingress): void {
  const backend = ingress.spec?.defaultBackend;
  if (!backend) return;

  const match = { exact: false, segments: { path: asPath('') } };
  for (const host of hostsOf(ingress)) claimPath(table, ingress, { host, written: '/', pathType: 'Prefix', backend }, match);
}

/** Returns the routes that get the path's requests, possibly an older Ingress's. */
function addPath(table: Table, ingress: Ingress, path: RulePath): Route[] | Refusal {
  const { options, accessRules } = table.optionsFor(ingress, path.backend);
  // The backend or the problem of each path repeats it.
  table.stateOf(ingress).budget.spendBytes(options.rewrite?.length ?? 0);
  const match = matchOf(path.written, path.pathType, {
    options,
    isGuarded: accessRules !== '',
    isOnExpressionHost: table.expressionHosts.has(`${namespaceOf(ingress)} ${path.host}`),
  });
  if ('reason' in match) {
    table.report({ ingress, ...match });
    return { why: 'one of its paths is not supported' };
  }

  const owner = claimPath(table, ingress, path, match);
  if (owner && owner.ingress !== ingress) {
    const ingressNamespace = namespaceOf(owner.ingress);
    const older =
      ingressNamespace === namespaceOf(ingress)
        ? `the older Ingress ${ingressNamespace}/${owner.ingress.metadata.name}`
        : `namespace ${ingressNamespace}`;
    const message = `Path ${textOf(path)} is served by ${older}`;
    table.report({ ingress, reason: 'PathTaken', message });
  }
  return owner ? routesOf(owner) : { why: 'one of its backends is not supported' };
}

/** Returns the location that owns the path; undefined if the path is not served. */
function claimPath(table: Table, ingress: Ingress, path: RulePath, match: PathMatch): Location | undefined {
  const { options, accessRules } = table.optionsFor(ingress, path.backend);
  if (!path.backend.service) {
    const message = 'Only Service backends are supported, not resource backends';
    table.report({ ingress, reason: 'BackendNotSupported', message });
    if (!accessRules) return undefined;
  }

  const key = keyOf(path, match);
  const owners = portsOf(options).map((port) => table.owners.get(`${port} ${key}`));
  const rivals = owners.filter((one) => one !== undefined);
  const free = portsOf(options).filter((_, index) => !owners[index]);
  for (const rival of new Set(rivals)) denyIfDifferent(table, ingress, path, rival);
  if (free.length === 0) return rivals[0];

  const location = locationOf(table, ingress, path, match, free);
  for (const port of free) table.owners.set(`${port} ${key}`, location);
  table.addLocation(path.host, location);
  return location;
}

/** The older Ingress keeps the path. That of another namespace is never closed: it serves none of this one's pods. */
function denyIfDifferent(table: Table, ingress: Ingress, path: RulePath, rival: Location): void {
  const { accessRules } = table.optionsFor(ingress, path.backend);
  const isRival = rival.ingress !== ingress && namespaceOf(rival.ingress) === namespaceOf(ingress);
  const isDefault = path.backend === ingress.spec?.defaultBackend;
  if (!isRival || isDefault || !accessRules || accessRules === rival.accessRules) return;

  for (const route of routesOf(rival)) route.backend = closedBackend.name;
  const message = `Path ${textOf(path)} is closed: the older Ingress ${rival.ingress.metadata.name} has it without this one's access rules`;
  table.report({ ingress, reason: 'AccessClosed', message, closesOthers: true });
}

function locationOf(
  table: Table,
  ingress: Ingress,
  path: RulePath,
  { exact, segments, expression }: PathMatch,
  ports: readonly number[],
): Location {
  const { budget, tlsHosts } = table.stateOf(ingress);
  const { options, accessRules } = table.optionsFor(ingress, path.backend);
  const { written } = path;
  const host = asHost(path.host);
  const common = { ...(ports.length === 1 && { port: ports[0]! }), host };
  const tls = { toTls: sendsToTls(tlsHosts, options, host), ...statusOf(options) };
  const withRules = (route: Route) => budget.spend([...snippetRoutes(table, ingress, route), route]);

  const rank = exact && !expression ? ranks.exact : written.length;
  const location: Location = { ingress, written, rank, byPath: [], byExpression: [], accessRules };
  if (segments && expression?.role !== 'whole') {
    const backend = table.pathBackend(ingress, path.backend, segments.rewrite);
    location.byPath = withRules({ ...common, exact, path: segments.path, ...tls, backend });
  }
  if (!expression) return location;

  table.countExpression(ingress, host, expression.isCostly ? 'costly' : 'prefix');
  const { condition, change, role } = expression;
  const backend = table.pathBackend(ingress, path.backend, change ? undefined : segments?.rewrite, change);
  location.isPrefix = !expression.isCostly;
  location.byExpression = withRules({ ...common, exact: false, path: asPath(''), ...tls, when: [condition], backend });

  // At its prefix too, where most requests need no expression, and where it ranks against IngressRoutes and HTTPRoutes.
  if (role === 'whole' && segments?.path) {
    const when = coversSegments(written, segments) ? {} : { when: [condition] };
    location.byPath = withRules({ ...common, exact, path: segments.path, ...tls, ...when, backend });
  }
  return location;
}

/** The rules of the configuration snippet, which precede the route. */
function snippetRoutes(table: Table, ingress: Ingress, route: Route): Route[] {
  return table.routeOptionsOf(ingress).pathRules.map(({ when, backendOptions }) => {
    if (backendOptions.answer && when.length > 0) table.countExpression(ingress, route.host, 'costly');
    return { ...route, when: [...(route.when ?? []), ...when], backend: table.backend(ingress, undefined, backendOptions) };
  });
}

/** Sends some of the requests for paths of other Ingresses to the services of this one. */
export function* addCanary(table: Table, ingress: Ingress): Iterable<Outcome<Route>> {
  const { canary } = table.routeOptionsOf(ingress);
  if (!canary) return;

  table.reportAnnotations(ingress);
  for (const path of pathsOf(ingress))
    yield outcomeOf(claimOf(table, ingress, path), addCanaryPath(table, ingress, path, canary));
}

/** Returns the primary's routes. */
function addCanaryPath(table: Table, ingress: Ingress, path: RulePath, canary: CanarySpec): Route[] | Refusal {
  const { service } = path.backend;
  const main = primaryOf(table, ingress, path);
  if (!main || !service || table.withCanary.has(main)) {
    const why = main ? 'it already has another canary' : 'no primary Ingress serves it';
    const message = `This canary Ingress gets no requests for path ${textOf(path)}: ${why}`;
    table.report({ ingress, reason: 'CanaryWithoutRequests', message });
    return main ? routesOf(main) : { why: `no primary Ingress serves ${path.written}` };
  }

  // Canary requests use the main Ingress's settings.
  const { accessRules } = table.optionsFor(ingress, path.backend);
  const isDropped = accessRules !== '' && accessRules !== main.accessRules;
  const message = `The canary's requests for path ${textOf(path)} are refused: its access rules differ from the primary Ingress's`;
  if (isDropped) table.report({ ingress, reason: 'AccessClosed', message, closesOthers: true });

  table.withCanary.add(main);
  for (const routes of [main.byPath, main.byExpression].filter(({ length }) => length > 0)) {
    const { backendOptions, rewrite } = table.backendsByName.get(routes.at(-1)!.backend) ?? closedBackend;
    const own = isDropped ? closedBackend.name : table.backend(ingress, service, backendOptions, rewrite);
    routes.splice(-1, 0, ...table.stateOf(ingress).budget.spend(canaryRoutes(routes.at(-1)!, own, canary)));
  }
  return routesOf(main);
}

function primaryOf(table: Table, canary: Ingress, path: RulePath): Location | undefined {
  const options = { ...table.routeOptionsOf(canary) };
  delete options.rewrite;
  const match = matchOf(path.written, path.pathType, { options, isGuarded: false, isOnExpressionHost: false });
  const keys = [`${path.host} ~ ${path.written}`, ...('reason' in match ? [] : [keyOf(path, match)])];
  return keys.flatMap((key) => table.owners.get(`443 ${key}`) ?? table.owners.get(`80 ${key}`) ?? [])[0];
}

const statusOf = ({ toTlsStatus }: RouteOptions) => (toTlsStatus ? { toTlsStatus } : {});

const portsOf = ({ only }: RouteOptions) => (only === undefined ? [80, 443] : [only === 'http' ? 80 : 443]);

/** True if the host has a certificate, unless the Ingress overrides it. */
function sendsToTls(tlsHosts: ReadonlySet<string>, { toTls, only }: RouteOptions, host: string): boolean {
  if (only) return toTls ?? only === 'https';
  return toTls ?? (tlsHosts.has(everyHost) || isAmong(host, tlsHosts));
}

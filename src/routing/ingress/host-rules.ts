/** Adds what ingress-nginx's annotations require of a whole host, once the table has all its paths. Pure. */
import type { Ingress } from '../../machinery/kinds/kind-types.ts';
import { closedBackend } from '../access.ts';
import { asHost, asPath, asText, type Host } from '../checked.ts';
import type { Route } from '../model.ts';
import { claimedHosts, type Refused } from '../outcomes.ts';
import { type HostRule, ranks } from '../route-options.ts';
import { aliasesIn } from './dialects.ts';
import { hostsOf, wwwTwinOf } from './host-names.ts';
import { byRank, type Location } from './locations.ts';

import { namespaceOf, type Table } from './table.ts';

/** Adds the rules of its server snippet to each of its hosts. */
export function addHostRules(table: Table, ingress: Ingress): void {
  const { options, budget } = table.stateOf(ingress);
  if (options.hostRules.length === 0) return;

  for (const host of hostsOf(ingress).map(asHost)) {
    for (const rule of options.hostRules) {
      table.countExpression(ingress, host, rule.rank >= ranks.expression ? 'costly' : 'prefix');
      const byExpression = budget.spend(routesOfHostRule(table, ingress, host, rule));
      table.addLocation(host, { ingress, written: '', rank: rule.rank, byPath: [], byExpression, accessRules: '' });
    }
  }
}

function routesOfHostRule(table: Table, ingress: Ingress, host: Host, { when, backendOptions }: HostRule): Route[] {
  const at = { host, exact: false, path: asPath(''), when };
  const [change] = backendOptions.paths ?? [];
  if (!change || backendOptions.answer)
    return [{ ...at, toTls: false, backend: table.backend(ingress, undefined, backendOptions) }];

  // A rewrite: the target's own path serves it. An expression that may guard the target is taken to match it.
  const serves = ({ byPath, byExpression, accessRules }: Location) => {
    const { exact, path, when = [] } = byPath.at(-1) ?? {};
    if (path === undefined || when.length > 0) return accessRules !== '' && byExpression.length > 0;
    return exact ? change.to === asText(path) : `${change.to}/`.startsWith(`${path}/`);
  };
  const target = table.locations.get(host)?.filter(serves).sort(byRank)[0];
  const routes = target?.byPath.length ? target.byPath : (target?.byExpression ?? []);
  const { port, toTls = false, backend = '' } = routes.at(-1) ?? {};
  const main = table.backendsByName.get(backend);
  if (!target || !main) return [];

  // The rules of its configuration snippet would be bypassed.
  if (table.routeOptionsOf(target.ingress).pathRules.length > 0 && target.accessRules)
    return [{ ...at, toTls, backend: closedBackend.name }];
  const rewriting = { ...main.backendOptions, paths: [change, ...(main.backendOptions.paths ?? [])] };
  const name = table.register(ingress, { ...main, backendOptions: rewriting });
  return [{ ...at, ...(port && { port }), toTls, backend: name }];
}

export function addPrecedence(table: Table, ingress: Ingress): void {
  const { locations, budget } = table.stateOf(ingress);
  for (const location of locations) {
    const own = location.byExpression;
    const places = own[0] ? table.pathIndexOf(own[0].host).outrankedBy(location) : [];
    location.byExpression = [...own, ...places.flatMap((at) => budget.spend(own.map((route) => ({ ...route, ...at }))))];
  }
}

/** A host that has rules of its own is no alias. An alias has all paths of its host, and so all their access rules. */
export function addHostNames(table: Table, ingress: Ingress): void {
  const { options, budget } = table.stateOf(ingress);
  const { aliases = [], redirectsWww } = options;
  const isFree = (host: string) => !table.locations.has(host) && !table.aliases.has(host);
  const hosts = hostsOf(ingress).filter((host) => !host.startsWith('*'));

  const [main] = hosts;
  for (const host of main ? aliases.filter(isFree) : []) {
    const routes = table.routesOf(main!).map((route): Route => ({ ...route, host, isAlias: true, aliasOf: route.host }));
    table.aliases.set(host, budget.spend(routes));
  }

  for (const host of redirectsWww ? hosts.filter((one) => isFree(wwwTwinOf(one))) : []) {
    const answer = { status: 308, url: [{ part: 'scheme' as const }, asText(`://${host}`), { part: 'uri' as const }] };
    const route = { host: asHost(wwwTwinOf(host)), exact: false, path: asPath(''), toTls: false, isAlias: true as const };
    table.aliases.set(route.host, [{ ...route, backend: table.backend(ingress, undefined, { answer }) }]);
  }
}

/** The requests for an alias that has no effect would reach a wildcard of the namespace, without the access rules of its host. */
export function unservedAliases(table: Table, ingress: Ingress): Refused[] {
  const { ignored } = table.routeOptionsOf(ingress);
  const annotation = ignored.find((name) => name.endsWith('/server-alias'));
  if (!annotation) return [];

  const ownAt = (host: string) =>
    (table.locations.get(host) ?? []).filter((one) => namespaceOf(one.ingress) === namespaceOf(ingress));
  const owners = new Set(hostsOf(ingress).flatMap((host) => ownAt(host).map((one) => one.ingress)));
  const accessRules = [...owners].map((one) => table.accessRulesOf(one)).find(Boolean) ?? '';

  const wildcards = [...table.locations.keys()].filter((host) => host.startsWith('*') && ownAt(host).length > 0);
  const aliases = aliasesIn(ingress.metadata.annotations?.[annotation]?.trim() ?? '');
  const isCovered = (alias: string) => !table.locations.has(alias) && wildcards.some((one) => alias.endsWith(one.slice(1)));
  const hosts = aliases?.filter(isCovered) ?? wildcards;
  if (hosts.length === 0) return [];
  return [{ hosts: claimedHosts(namespaceOf(ingress), hosts), accessRules, refused: { why: `${annotation} has no effect` } }];
}

/** The proxy sees no request on such a connection, so it could apply neither access rules nor other namespaces' paths. */
export function addPassthrough(table: Table, ingress: Ingress): void {
  if (!table.routeOptionsOf(ingress).passesTls) return;

  for (const host of hostsOf(ingress)) {
    const locations = table.locations.get(host) ?? [];
    const root = locations.find((one) => one.ingress === ingress && one.byPath.at(-1)?.path === '');
    const main = table.backendsByName.get(root?.byPath.at(-1)?.backend ?? '');
    const isBypassed = (one: Location) =>
      table.accessRulesOf(one.ingress) !== '' || namespaceOf(one.ingress) !== namespaceOf(ingress);
    if (
      !main ||
      main.external ||
      host.startsWith('*') ||
      [...new Map(locations.map((one) => [one.ingress, one])).values()].some(isBypassed)
    ) {
      const message = `ssl-passthrough has no effect for ${host}: it needs pods at the path / of a named host that has no access rules and no paths of other namespaces`;
      table.report({ ingress, reason: 'AnnotationIgnored', message });
      continue;
    }

    const { namespace, service, port } = main;
    const name = table.register(ingress, { namespace, service, port, backendOptions: { protocol: 'tcp' } });
    table.streams.push({
      port: 443,
      host: asHost(host),
      terminates: false,
      replacesRoutes: true,
      backends: [{ name, weight: 1 }],
    });
  }
}

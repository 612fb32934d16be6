/** Keeps the affinity cookies of different Services apart. Pure. */
import { backendName } from './backend-name.ts';
import { asName } from './checked.ts';
import { suffixesOf } from './host-suffixes.ts';
import type { RoutedBackend, Routing } from './model.ts';

/** Backends with the same key give a pod the same cookie value, whatever their other settings. */
export const affinityKeyOf = ({ namespace, service, port }: RoutedBackend): string => `${namespace}_${service}_${port}`;

/** The wildcards whose routes can get requests for this host. */
const wildcardsFor = (host: string) => ['*', ...suffixesOf(host).flatMap((suffix) => [`*${suffix}`, `**${suffix}`])];

/**
 * A browser keeps one value for a host and name. So of the Services that share both, the first keeps the name, and the others get a
 * suffix. A cookie for each path would not separate regular expressions, canaries or weighted Services.
 */
export function withDistinctCookies(routing: Routing): Routing {
  const sticky = new Set<string>(routing.backends.flatMap(({ name, backendOptions }) => (backendOptions.cookie ? name : [])));
  const routes = Map.groupBy(
    routing.routes.filter(({ backend }) => sticky.has(backend)),
    ({ backend }) => backend as string,
  );
  /** Affinity keys by `COOKIE HOST`. `below` has those of the hosts that a wildcard matches. */
  const [owners, below] = [new Map<string, string>(), new Map<string, Set<string>>()];

  const backends = routing.backends.map((backend) => {
    const { cookie } = backend.backendOptions;
    if (!cookie) return backend;

    const key = affinityKeyOf(backend);
    const hosts = [...new Set(routes.get(backend.name)?.map(({ host }) => host))];
    const placesOf = (all: readonly string[]) => all.map((host) => `${cookie.name} ${host}`);
    const [own, above] = [placesOf(hosts), placesOf(hosts.flatMap(wildcardsFor))];
    const isTaken =
      [...own, ...above].some((place) => (owners.get(place) ?? key) !== key) ||
      own.some((place) =>
        below
          .get(place)
          ?.values()
          .some((other) => other !== key),
      );
    if (isTaken) {
      const name = asName(backendName([cookie.name.slice(0, 200)], [key]));
      return { ...backend, backendOptions: { ...backend.backendOptions, cookie: { ...cookie, name } } };
    }

    for (const place of own) owners.set(place, key);
    for (const place of above) below.set(place, (below.get(place) ?? new Set<string>()).add(key));
    return backend;
  });
  return { ...routing, backends };
}

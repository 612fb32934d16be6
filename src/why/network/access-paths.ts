/** Access paths from outside the cluster to pods: the address, Ingress or route, and Service of each, and what is broken on it. */

import { adviceText } from '../../machinery/diagnosis/advice.ts';
import { fixText } from '../../machinery/diagnosis/hints.ts';
import type { Ingress } from '../../machinery/kinds/kind-types.ts';
import type { EndpointSlice, KubeObject, Service } from '../../machinery/kinds/types.ts';
import { isAddressService } from '../../machinery/network/address-requests.ts';
import { hasServicePort, type ServicePort } from '../../machinery/network/endpoint-ports.ts';
import { serviceKeyOf } from '../../machinery/network/slice-labels.ts';
import * as r from '../../machinery/resources/resources.ts';
import { withoutPeriod } from '../../machinery/values/words.ts';
import { callsOfGatewayRoute } from '../../network/index.ts';
import { RoutingError } from '../../routing/errors.ts';
import { gateways as gatewayResource, routeResources } from '../../routing/gateway/resources.ts';
import type { Gateway, GatewayCondition, GatewayRoute, Listener } from '../../routing/gateway/types.ts';
import { readable, readObject } from '../../routing/readable.ts';
import { addressesOf } from '../../routing/traefik/addresses.ts';
import { type IngressRoute, ingressRoutes } from '../../routing/traefik/types.ts';
import { noTraefik } from '../../routing/traefik/view.ts';
import { SearchScope } from '../search-scope.ts';
import type { Sources } from '../sources.ts';
import { addressFindings } from './addresses.ts';
import { missingBackends } from './backends.ts';
import { checkCalls } from './called-services.ts';
import { explainIngress } from './ingress.ts';
import { ingressRouteMistakes } from './ingress-route.ts';
import { traefikOf } from './referred-objects.ts';
import { groupedByService, type OfServices } from './routing-problems.ts';

export interface AccessPath {
  /** A URL such as `https://shop.example.com/cart`. The host `*` is any name that resolves to the nodes. */
  address: string;
  /** May differ from the entry point's namespace. */
  namespace: string;
  service: string;
  port: string;
  /** The number of ready pods or other endpoints. */
  ready: number;
}

/** An object that admits external clients. */
export interface EntryPoint {
  /** The resource, as in `kubectl get RESOURCE`. */
  resource: string;
  kind: string;
  namespace: string;
  name: string;
  ways: AccessPath[];
  /** The number of paths that are left out. */
  moreWays?: number;
  problems: string[];
  /** Problems that affect only the paths to one Service, by Service. */
  problemsOf?: OfServices;
}

const entryPointsMax = 200;
/** For an entry point whose paths are a product, such as addresses times Services. */
const waysMax = 1_000;
const usualPorts: Record<string, number> = { http: 80, https: 443 };

/** `namespace` restricts the result. */
export async function entryPoints(
  namespace: string | undefined,
  sources: Sources,
): Promise<{ entrances: EntryPoint[]; more: number; unread: string[] }> {
  const scope = new SearchScope(sources, namespace);
  const list = <T extends KubeObject>(resource: r.Resource<T>) => scope.list(resource);
  const [services, slices, ingresses, gateways] = await Promise.all([
    list(r.services),
    list(r.endpointSlices),
    list(r.ingresses),
    sources.list(gatewayResource),
  ]);
  if (await sources.isForbidden(gatewayResource)) scope.unread.add(gatewayResource.resource);

  const inspectionsOf = async <T extends KubeObject>(
    resources: readonly r.Resource<T>[],
    inspect: (one: { resource: r.Resource<T>; route: T }) => Promise<EntryPoint>,
  ) => {
    const inspection = (resource: r.Resource<T>, stored: T) => async () => {
      const route = readObject(resource, stored);
      if (route instanceof RoutingError) return { ...named(stored, resource), ways: [], problems: [route.message] };
      return inspect({ resource, route });
    };
    const lists = resources.map(async (resource) => (await list(resource)).map((stored) => inspection(resource, stored)));
    return (await Promise.all(lists)).flat();
  };

  const behind = new ServiceBackends(services, slices);
  const parents = readable(gatewayResource, gateways ?? []);
  // The routes behind an address Service are the entry points.
  const open = services.filter((one) => ['LoadBalancer', 'NodePort'].includes(one.spec?.type ?? '') && !isAddressService(one));
  const all = [
    ...ingresses.map((ingress) => () => ofIngress(ingress, behind, sources)),
    ...(await inspectionsOf(ingressRoutes, (one) => ofIngressRoute(one, behind, sources))),
    ...(await inspectionsOf(gateways ? routeResources : [], (one) => ofRoute(one, parents, behind, sources))),
    ...open.map((service) => async () => withAddressFaults(await ofService(service, behind, sources), service, sources)),
  ];
  const found: EntryPoint[] = [];
  for (const inspect of all.slice(0, entryPointsMax)) found.push(await inspect());
  return { entrances: found, more: Math.max(0, all.length - entryPointsMax), unread: [...scope.unread].sort() };
}

/** Services and their endpoints. */
class ServiceBackends {
  readonly #services: ReadonlyMap<string, Service>;
  readonly #slices: ReadonlyMap<string, readonly EndpointSlice[]>;
  readonly #ready = new Map<ServicePort, number>();

  constructor(services: readonly Service[], slices: readonly EndpointSlice[]) {
    this.#services = new Map(services.map((service) => [`${service.metadata.namespace}/${service.metadata.name}`, service]));
    this.#slices = Map.groupBy(slices, serviceKeyOf);
  }

  port(
    namespace: string,
    name: string,
    wanted: string | number | undefined,
  ): { service: Service; port: ServicePort } | undefined {
    const service = this.#services.get(`${namespace}/${name}`);
    const ports = service?.spec?.ports ?? [];
    // An IngressRoute need not name the only port.
    const port =
      wanted === undefined && ports.length === 1
        ? ports[0]
        : ports.find((one) => one.name === wanted || one.port === Number(wanted));
    return service && port ? { service, port } : undefined;
  }

  /** Why an existing port has no backend. */
  async failure(
    namespace: string,
    name: string,
    wanted: string | number | undefined,
    sources: Sources,
  ): Promise<string | undefined> {
    const found = this.port(namespace, name, wanted);
    const missing = found && (await missingBackends(found.service, sources, found.port));
    if (!missing || missing.isIdle) return undefined;
    return `Service ${name} ${missing.isPortDead ? '' : 'has '}${missing.state}: ${missing.why[0]}`;
  }

  way(address: string, namespace: string, service: string, wanted: string | number | undefined): AccessPath {
    const found = this.port(namespace, service, wanted);
    const ready = found ? this.#readyOn(`${namespace}/${service}`, found.port) : 0;
    return { address, namespace, service, port: String(wanted ?? ''), ready };
  }

  #readyOn(serviceKey: string, port: ServicePort): number {
    const known = this.#ready.get(port);
    if (known !== undefined) return known;

    const slices = (this.#slices.get(serviceKey) ?? []).filter((slice) => hasServicePort(slice, port));
    const ready = new Set(
      slices.flatMap(({ endpoints }) =>
        (endpoints ?? []).flatMap(({ addresses, conditions }) => (conditions?.ready === false ? [] : (addresses[0] ?? []))),
      ),
    );
    this.#ready.set(port, ready.size);
    return ready.size;
  }
}

type Paths = Pick<EntryPoint, 'ways' | 'moreWays'>;

/** Adds `count` paths. Those beyond the limit are only counted. */
function addPaths(paths: Paths, count: number, pathAt: (index: number) => AccessPath): void {
  const listed = Math.min(count, waysMax - paths.ways.length);
  for (let index = 0; index < listed; index++) paths.ways.push(pathAt(index));
  if (listed < count) paths.moreWays = (paths.moreWays ?? 0) + count - listed;
}

const named = ({ metadata }: KubeObject, { group, resource, kind }: r.Resource) => ({
  resource: group ? `${resource}.${group}` : resource,
  kind,
  namespace: metadata.namespace ?? '',
  name: metadata.name,
});

async function ofIngress(ingress: Ingress, behind: ServiceBackends, sources: Sources): Promise<EntryPoint> {
  const { spec, metadata } = ingress;
  const secure = new Set((spec?.tls ?? []).flatMap(({ hosts = [] }) => hosts));
  const urlOf = (host = '*', path = '/') => `${secure.has(host) ? 'https' : 'http'}://${host}${path}`;
  const paths = (spec?.rules ?? []).flatMap(({ host, http }) =>
    (http?.paths ?? []).map(({ path, backend }) => ({ address: urlOf(host, path), backend })),
  );
  if (spec?.defaultBackend) paths.push({ address: urlOf(), backend: spec.defaultBackend });
  const accessPaths = paths.flatMap(({ address, backend: { service } }) =>
    service ? [behind.way(address, metadata.namespace ?? '', service.name, service.port?.name ?? service.port?.number)] : [],
  );
  const { isServed, why, ofServices } = await explainIngress(ingress, sources);
  return {
    ...named(ingress, r.ingresses),
    ways: accessPaths,
    problems: isServed ? [] : why,
    ...(ofServices && { problemsOf: ofServices }),
  };
}

async function ofIngressRoute(
  { resource, route }: { resource: r.Resource; route: IngressRoute },
  behind: ServiceBackends,
  sources: Sources,
): Promise<EntryPoint> {
  const { namespace = '' } = route.metadata;

  const paths: Paths = { ways: [] };
  const dead = new Map<string, string>();
  const addresses = addressesOf(route);
  for (const [index, rule] of (route.spec?.routes ?? []).entries()) {
    for (const { name, port } of rule.services ?? []) {
      const own = addresses[index]!;
      addPaths(paths, own.length, (at) => behind.way(own[at]!, namespace, name, port));
      const why = await behind.failure(namespace, name, port, sources);
      if (why) dead.set(name, why);
    }
  }

  const problems = [...(await ingressRouteMistakes(route, sources)), ...dead.values()];
  const problemsOf = groupedByService([...dead].map(([service, why]) => ({ service, why })));
  return { ...named(route, resource), ...paths, problems, problemsOf };
}

async function ofRoute(
  { resource, route }: { resource: r.Resource<GatewayRoute>; route: GatewayRoute },
  gateways: readonly Gateway[],
  behind: ServiceBackends,
  sources: Sources,
): Promise<EntryPoint> {
  const { namespace = '' } = route.metadata;
  const { parentRefs = [], hostnames, rules = [] } = route.spec;
  const parents = parentRefs.flatMap((parent) => {
    const gateway = gateways.find(
      ({ metadata }) => metadata.name === parent.name && metadata.namespace === (parent.namespace ?? namespace),
    );
    const listeners = (gateway?.spec.listeners ?? []).filter(
      ({ name, port }) => (parent.sectionName ?? name) === name && (parent.port ?? port) === port,
    );
    return gateway ? [{ gateway, listeners }] : [];
  });
  const origins = [
    ...new Set(parents.flatMap(({ listeners }) => listeners.flatMap((listener) => originsOf(listener, hostnames)))),
  ];
  const accessPaths: Paths = { ways: [] };
  const dead = new Map<string, string>();
  const problems = new Set([
    ...(await gatewayRouteMistakes(route, sources)),
    ...parents.flatMap(listenerProblems),
    ...parents.flatMap(addressRefusals),
  ]);
  if (parents.length === 0) problems.add('none of its parentRefs is an existing Gateway that you have permission to read');
  for (const { matches = [], backendRefs = [] } of rules) {
    const paths = [...new Set(matches.length > 0 ? matches.map(({ path }) => path?.value ?? '') : [''])];
    for (const { name, port, kind = 'Service', namespace: home = namespace } of backendRefs) {
      if (kind !== 'Service') continue;
      const addressAt = (at: number) => `${origins[Math.floor(at / paths.length)]}${paths[at % paths.length]}`;
      addPaths(accessPaths, origins.length * paths.length, (at) => behind.way(addressAt(at), home, name, port));
      const why = await behind.failure(home, name, port, sources);
      if (why) dead.set(name, why);
    }
  }
  const problemsOf = groupedByService([...dead].map(([service, why]) => ({ service, why })));
  return { ...named(route, resource), ...accessPaths, problems: [...problems, ...dead.values()], problemsOf };
}

function originsOf({ protocol, hostname, port }: Listener, hostnames: readonly string[] | undefined): string[] {
  const scheme = protocol.toLowerCase();
  const suffix = usualPorts[scheme] === port ? '' : `:${port}`;
  return (hostnames?.length ? hostnames : [hostname || '*']).map((host) => `${scheme}://${host}${suffix}`);
}

/** The conditions that must hold. */
const needed = ['Accepted', 'ResolvedRefs', 'Programmed'];

const refusals = (conditions: readonly GatewayCondition[] = []) =>
  conditions.flatMap(({ type, status, message }) =>
    needed.includes(type) && status === 'False' ? [withoutPeriod(message)] : [],
  );

/** Such a route has no explanation of its own, so each text has its fix. */
export async function gatewayRouteMistakes(route: GatewayRoute, sources: Sources): Promise<string[]> {
  const traefik = (await traefikOf(sources, { own: route.metadata.namespace, namesOptions: false })) ?? noTraefik;
  const { namespace } = route.metadata;
  const services = (await sources.list(r.services, { namespace })) ?? [];
  const own = (serviceNamespace: string, name: string) =>
    serviceNamespace === namespace ? services.find(({ metadata }) => metadata.name === name) : undefined;
  const { causes } = await checkCalls(route, own, (find) => callsOfGatewayRoute(route, find, traefik), sources);
  return [
    ...refusals(route.status?.parents.flatMap(({ conditions }) => conditions)),
    ...causes.map(({ why, fix }) => (fix ? `${why}. ${fixText([adviceText(fix)])}` : why)),
  ];
}

export const gatewayRefusals = (gateway: Gateway): string[] => [
  ...listenerProblems({ gateway, listeners: gateway.spec.listeners }),
  ...refusals(gateway.status?.conditions),
];

const addressRefusals = ({ gateway }: { gateway: Gateway }) =>
  refusals(gateway.status?.conditions?.filter(({ reason }) => reason === 'AddressNotUsable')).map(
    (message) => `Gateway ${gateway.metadata.name}: ${message}`,
  );

const listenerProblems = ({ gateway, listeners }: { gateway: Gateway; listeners: readonly Listener[] }) =>
  listeners.flatMap(({ name }) =>
    refusals(gateway.status?.listeners?.find((one) => one.name === name)?.conditions).map(
      (message) => `listener ${name} of Gateway ${gateway.metadata.name}: ${message}`,
    ),
  );

async function withAddressFaults(entry: EntryPoint, service: Service, sources: Sources): Promise<EntryPoint> {
  const { causes } = await addressFindings(service, sources);
  return { ...entry, problems: [...causes.map(({ why }) => why), ...entry.problems] };
}

async function ofService(service: Service, behind: ServiceBackends, sources: Sources): Promise<EntryPoint> {
  const { metadata, spec, status } = service;
  const { namespace = '', name } = metadata;
  const balanced = (status?.loadBalancer?.ingress ?? []).flatMap(({ ip, hostname }) => ip ?? hostname ?? []);
  const hosts = balanced.map((address) => (address.includes(':') ? `[${address}]` : address));
  const accessPaths: Paths = { ways: [] };
  for (const { port, nodePort, protocol = 'TCP' } of spec?.ports ?? []) {
    const wayAt = (address: string) => behind.way(`${protocol.toLowerCase()}://${address}`, namespace, name, port);
    if (hosts.length > 0) addPaths(accessPaths, hosts.length, (at) => wayAt(`${hosts[at]}:${port}`));
    else if (nodePort) addPaths(accessPaths, 1, () => wayAt(`*:${nodePort}`));
  }
  const missing = await missingBackends(service, sources);
  const problems = missing && !missing.isIdle ? [`${missing.state}: ${missing.why[0]}`] : [];
  return { ...named(service, r.services), ...accessPaths, problems };
}

/** The Services behind routes and middlewares. */

import type { Service } from '../../machinery/kinds/types.ts';
import { preferReadyAnnotation } from '../../machinery/network/compose-services.ts';
import type { RoutedService } from '../../routing/traefik/types.ts';
import { healthSource } from '../sections/health.ts';
import { publishedPorts } from '../sections/ports.ts';
import { objectNameOf, oncePerProject, oncePerService, type Scope, scopesBeside, selectorOf } from '../sections/scope.ts';
import { itemsOf, stringOf, wordOf } from '../value.ts';
import { isOn, type Settings, traefikLabelsOf } from './labels.ts';

/** The labels of a Traefik service that have an effect. */
export const serviceSettings = /^loadbalancer\.(server\.(port|scheme)|sticky\.cookie(\.(name|secure|httponly))?)$/;

const routedName = (scope: Scope) => `${objectNameOf(scope)}-routed`;
const isPort = (port: number) => Number.isInteger(port) && port > 0 && port <= 65_535;

/** For each name, the first service that has it. */
const ownersBy = (namesOf: (scope: Scope) => Iterable<string | undefined>) =>
  oncePerProject(
    (scope) =>
      new Map(
        scopesBeside(scope)
          .toReversed()
          .flatMap((one) => Array.from(namesOf(one), (name) => [name, one] as const)),
      ),
  );
const serviceOwners = ownersBy((scope) => traefikLabelsOf(scope).services.keys());
const hostOwners = ownersBy(({ service, fields }) => [service, wordOf(fields.get('container_name'))]);

/** Without a label, Traefik takes the lowest port that the container exposes. */
function portOf(scope: Scope, settings: Settings | undefined): number | undefined {
  const label = settings?.get('loadbalancer.server.port');
  return label ? [Number(label.text)].find(isPort) : lowestPortOf(scope);
}

const lowestPortOf = oncePerService((scope) => {
  const exposed = itemsOf(scope.fields.get('expose')).map(stringOf);
  const ports = [
    ...exposed.filter((text) => !text.endsWith('/udp')).map((text) => Number.parseInt(text, 10)),
    ...publishedPorts(scope).flatMap(({ protocol, target }) => (protocol === 'TCP' ? target : [])),
    ...(scope.imageFacts.ports ?? []),
  ];
  return ports.sort((a, b) => a - b).find(isPort);
});

/** The Traefik service `named`, or else the container's only one. Returns the reason if there is none. */
export function backendOf(scope: Scope, named: string | undefined): RoutedService | string {
  const { services } = traefikLabelsOf(scope);
  if (!named && services.size > 1) return 'the container has several services, and the router names none';

  const name = named?.replace(/@(docker|swarm)$/, '') || [...services.keys()][0];
  const isImplicit = services.size === 0 && (!name || name === `${scope.service}-${scope.project.prefix}`);
  const owner = isImplicit || services.has(name!) ? scope : serviceOwners(scope).get(name);
  if (!owner) return `no label of this project defines the service ${named}`;

  const settings = traefikLabelsOf(owner).services.get(name ?? '');
  const port = portOf(owner, settings);
  if (!port)
    return `its port is unknown, unless up finds an EXPOSE in the image; set traefik.http.services.${name ?? scope.name}.loadbalancer.server.port`;

  const backend: RoutedService = {
    name: routedName(owner),
    port,
    scheme: settings?.get('loadbalancer.server.scheme')?.text || 'http',
  };
  const sticky = (field: string) => settings?.get(`loadbalancer.sticky.cookie${field}`)?.text;
  const cookieName = sticky('.name');
  const cookie = {
    ...(cookieName && { name: cookieName }),
    ...(isOn(sticky('.secure')) && { secure: true }),
    ...(isOn(sticky('.httponly')) && { httpOnly: true }),
  };
  if (isOn(sticky('')) || Object.keys(cookie).length > 0) backend.sticky = { cookie };
  return backend;
}

/** Where an address such as `http://authelia:9091/verify` leads, if its host is a service of the project. */
export function authServerOf(scope: Scope, address: string): { name: string; port: number; address: string } | undefined {
  const url = URL.parse(address);
  if (!url) return undefined;
  const owner = hostOwners(scope).get(url.hostname);
  if (!owner) return undefined;

  url.hostname = routedName(owner);
  return { name: url.hostname, port: Number(url.port) || (url.protocol === 'https:' ? 443 : 80), address: url.href };
}

const authServersByName = oncePerProject((scope) => {
  const servers = scopesBeside(scope)
    .flatMap((other) => [...traefikLabelsOf(other).middlewares.values()])
    .flatMap((middleware) => authServerOf(scope, middleware.get('forwardauth.address')?.text ?? '') ?? []);
  return Map.groupBy(servers, ({ name }) => name);
});

/** Unlike the service's headless Service, it has ports and only healthy pods. Undefined if no label needs it. */
export function routedServiceOf(scope: Scope): Service | undefined {
  const name = routedName(scope);
  const { routers, services } = traefikLabelsOf(scope);
  const settings = routers.size > 0 && services.size === 0 ? [undefined] : [...services.values()];
  const numbers = new Set([
    ...settings.flatMap((one) => portOf(scope, one) ?? []),
    ...(authServersByName(scope).get(name) ?? []).map(({ port }) => port),
  ]);
  if (numbers.size === 0) return undefined;

  const ports = [...numbers].map((port) => ({ name: `tcp-${port}`, port, protocol: 'TCP' }));
  // Without a health check, a replacement pod need not wait until it is ready.
  const isChecked = scopesBeside(scope).some((one) => one.pod === scope.pod && ['file', 'image'].includes(healthSource(one)));
  const metadata = isChecked ? { name } : { name, annotations: { [preferReadyAnnotation]: 'true' } };
  return { apiVersion: 'v1', kind: 'Service', metadata, spec: { selector: selectorOf(scope), ports } };
}

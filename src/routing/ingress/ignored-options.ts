/** Apply-time warnings for a routing object. Referenced objects may be created later, so only the object itself is checked. Pure. */

import type { Ingress, IngressClass } from '../../machinery/kinds/kind-types.ts';
import type { KubeObject, Service } from '../../machinery/kinds/types.ts';
import { accessRulesOf } from '../access.ts';
import { RoutingError } from '../errors.ts';
import { outcomesOnAnyGateway } from '../gateway/requests.ts';
import { gatewayGroup } from '../gateway/resources.ts';
import type { GatewayRoute } from '../gateway/types.ts';
import { ignoredKongFields } from '../kong/ignored.ts';
import { kongGroup } from '../kong/types.ts';
import { pluginRefusals } from '../kong/view.ts';
import { closingProblems } from '../outcomes.ts';
import { invalidRoute, type RoutingProblem } from '../problems.ts';
import { readObject } from '../readable.ts';
import type { RouteOptions } from '../route-options.ts';
import { ignoredTraefikFields } from '../traefik/ignored.ts';
import { middlewareProblems } from '../traefik/middlewares.ts';
import { traefikRouting } from '../traefik/routing.ts';
import { traefikGroups } from '../traefik/types.ts';
import { noTraefik } from '../traefik/view.ts';
import { unreadableProblems } from '../unreadable.ts';
import { closingTexts, hasDialectAnnotations, ignoredText, routeOptionsOf, withReasons } from './annotations.ts';
import { isServed, servicesOf, sharesAddress } from './classes.ts';
import { hostsOf } from './host-names.ts';
import { routingOf } from './routing.ts';
import { ownClassOfRoute, traefikController } from './traefik-classes.ts';

export const routingGroups: readonly string[] = ['networking.k8s.io', gatewayGroup, kongGroup, ...traefikGroups];

const kongController = 'ingress-controllers.konghq.com/kong';

/** Ingresses and Services are those of the object's namespace. */
export interface RoutingLookups {
  classes(): readonly IngressClass[];
  ingresses(): readonly Ingress[];
  service(name: string): Service | undefined;
}

/** Empty if the original controller runs in the cluster and reads the object. */
export function ignoredRoutingOptions(kind: string, written: KubeObject, lookups: RoutingLookups): string[] {
  const object = readObject({ kind }, written);
  if (object instanceof RoutingError) return unreadableProblems(kind, written, object).map(({ message }) => message);

  const runs = (controller: string) => lookups.classes().some(({ spec }) => spec?.controller === controller);
  switch (kind) {
    case 'Ingress':
      return isServed(object as Ingress, lookups.classes()) ? ofIngress(object as Ingress, lookups) : [];
    case 'Service':
      return hasDialectAnnotations(object) ? ofUsedService(object as Service, lookups) : [];
    case 'IngressRoute':
      return ownClassOfRoute(object, lookups.classes()) ? ofIngressRoute(object) : [];
    case 'HTTPRoute':
    case 'GRPCRoute':
      return ofGatewayRoute(kind, object as GatewayRoute);
    case 'Middleware':
      return runs(traefikController) ? [] : middlewareProblems(object);
    case 'TLSOption':
      return runs(traefikController) ? [] : ignoredTraefikFields(kind, object);
    case 'KongPlugin':
    case 'KongClusterPlugin':
      return runs(kongController) ? [] : [...pluginRefusals(object), ...ignoredKongFields(object)];
    default:
      return [];
  }
}

/** The route may belong to another controller's Gateway. */
function ofGatewayRoute(kind: string, route: GatewayRoute): string[] {
  const [first] = outcomesOnAnyGateway(kind, route).values().flatMap(closingProblems);
  return first ? [`On Kontiki's Gateways: ${first.message}`] : [];
}

const nothing = () => undefined;

/** A problem with a cause concerns a referenced object. */
const closingMessages = (problems: readonly RoutingProblem[]) =>
  problems.flatMap(({ closesOthers, cause, message }) => (closesOthers && !cause ? message : []));

function ofIngressRoute(route: KubeObject): string[] {
  const { problems } = traefikRouting({ ...noTraefik, routes: [route] }, nothing, nothing);
  return [...ignoredTraefikFields('IngressRoute', route), ...closingMessages(problems)];
}

/** No object that is created later can resolve these. */
const lastingReasons = ['PathNotSupported', 'BackendNotSupported', 'AnnotationIgnored', invalidRoute];

function neighboursOf(ingress: Ingress, { ingresses, classes }: RoutingLookups): Ingress[] {
  const hosts = new Set(hostsOf(ingress));
  const known = classes();
  return ingresses().filter(
    (one) =>
      one.metadata.name !== ingress.metadata.name &&
      hostsOf(one).some((host) => hosts.has(host)) &&
      sharesAddress(one, ingress, known),
  );
}

/** What is not served of it, and what its access rules close. */
function problemsOf(ingress: Ingress, neighbours: readonly Ingress[], { service }: RoutingLookups): string[] {
  const { problems } = routingOf([...neighbours, ingress], nothing, (_, name) => service(name));
  const own = problems.filter((one) => one.ingress === ingress);
  return [...own.flatMap(({ reason, message }) => (lastingReasons.includes(reason) ? message : [])), ...closingMessages(own)];
}

function ofIngress(ingress: Ingress, lookups: RoutingLookups): string[] {
  const { service } = lookups;
  const options = routeOptionsOf(ingress);
  const services = servicesOf(ingress).flatMap((key) => service(key.slice(key.indexOf('/') + 1)) ?? []);
  const mayBeGuarded = accessRulesOf(options) !== '' || services.some(hasDialectAnnotations);
  const problems = problemsOf(ingress, mayBeGuarded || options.passesTls ? neighboursOf(ingress, lookups) : [], lookups);
  const all = [...sentences(options), ...services.flatMap((one) => ofService(one)), ...problems];
  return [...new Set(all)];
}

function ofUsedService(service: Service, { ingresses, classes }: RoutingLookups): string[] {
  const key = `${service.metadata.namespace}/${service.metadata.name}`;
  return ingresses().some((one) => servicesOf(one).includes(key) && isServed(one, classes())) ? ofService(service) : [];
}

function ofService(service: Service): string[] {
  const { name, namespace = '' } = service.metadata;
  return sentences(routeOptionsOf({ metadata: { name, namespace } } as Ingress, {}, service), name);
}

const sentences = (options: RouteOptions, service?: string) => [
  ...(options.ignored.length > 0 ? [ignoredText(withReasons(options.ignored, options), service)] : []),
  ...closingTexts(options),
];

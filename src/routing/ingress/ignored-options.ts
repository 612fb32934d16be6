/** Apply-time warnings for a routing object. Referenced objects may be created later, so only the object itself is checked. Pure. */

import type { Ingress, IngressClass } from '../../machinery/kinds/kind-types.ts';
import type { KubeObject, Service } from '../../machinery/kinds/types.ts';
import { RoutingError } from '../errors.ts';
import { ignoredKongFields } from '../kong/ignored.ts';
import { kongGroup } from '../kong/types.ts';
import { pluginRefusals } from '../kong/view.ts';
import { notServedProblem } from '../problems.ts';
import { readObject } from '../readable.ts';
import { ignoredTraefikFields } from '../traefik/ignored.ts';
import { middlewareProblems } from '../traefik/middlewares.ts';
import { traefikGroups } from '../traefik/types.ts';
import { closingText, hasDialectAnnotations, ignoredText, routeOptionsOf } from './annotations.ts';
import { isServed, servicesOf } from './classes.ts';
import { ownClassOfRoute, traefikController } from './traefik-classes.ts';

export const routingGroups: readonly string[] = ['networking.k8s.io', kongGroup, ...traefikGroups];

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
  if (object instanceof RoutingError) return [notServedProblem(object).message];

  const runs = (controller: string) => lookups.classes().some(({ spec }) => spec?.controller === controller);
  switch (kind) {
    case 'Ingress':
      return isServed(object as Ingress, lookups.classes()) ? ofIngress(object as Ingress, lookups) : [];
    case 'Service':
      return hasDialectAnnotations(object) ? ofUsedService(object as Service, lookups) : [];
    case 'IngressRoute':
      return ownClassOfRoute(object, lookups.classes()) ? ignoredTraefikFields(kind, object) : [];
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

function ofIngress(ingress: Ingress, { service }: RoutingLookups): string[] {
  const { ignored, closing } = routeOptionsOf(ingress);
  const services = servicesOf(ingress).flatMap((key) => service(key.slice(key.indexOf('/') + 1)) ?? []);
  return [...sentences(ignored, closing), ...services.flatMap(ofService)];
}

function ofUsedService(service: Service, { ingresses, classes }: RoutingLookups): string[] {
  const key = `${service.metadata.namespace}/${service.metadata.name}`;
  return ingresses().some((one) => servicesOf(one).includes(key) && isServed(one, classes())) ? ofService(service) : [];
}

function ofService(service: Service): string[] {
  const { name, namespace = '' } = service.metadata;
  const { ignored, closing } = routeOptionsOf({ metadata: { name, namespace } } as Ingress, {}, service);
  return sentences(ignored, closing, name);
}

const sentences = (ignored: readonly string[], closing: readonly string[], service?: string) => [
  ...(ignored.length > 0 ? [ignoredText(ignored, service)] : []),
  ...(closing.length > 0 ? [closingText(closing)] : []),
];

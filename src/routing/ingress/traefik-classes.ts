/** Determines which IngressRoutes the cluster itself serves. Pure. */

import type { IngressClass } from '../../machinery/kind-types.ts';
import { classNameOf } from '../class-name.ts';
import type { IngressRoute } from '../traefik/types.ts';
import { ownClassOf } from './classes.ts';

/** The controller in the IngressClass that Traefik's chart makes. */
export const traefikController = 'traefik.io/ingress-controller';

/**
 * The class of a route that the cluster itself serves. Routes without a class are Traefik's own where it runs, which its class tells.
 * Undefined when others serve the route.
 */
export function ownClassOfRoute(route: IngressRoute, classes: readonly IngressClass[]): IngressClass | undefined {
  if (!classNameOf(route) && classes.some(({ spec }) => spec?.controller === traefikController)) return undefined;
  return ownClassOf(route, classes);
}

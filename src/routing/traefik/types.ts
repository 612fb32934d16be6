/** The supported parts of Traefik's CRDs. Source: Traefik's documentation, "Kubernetes CRD". */

import type { KubeObject } from '../../machinery/kinds/types.ts';
import type { Resource } from '../../machinery/resources/resources.ts';

/** The current API group, and the one before Traefik 3. */
export const traefikGroups = ['traefik.io', 'traefik.containo.us'] as const;

export interface Reference {
  name: string;
  namespace?: string;
}

/** One middleware, keyed by its type. The content is free-form. */
export interface Middleware extends KubeObject {
  spec?: Record<string, unknown>;
}

export interface RoutedService extends Reference {
  kind?: string;
  port?: number | string;
  /** Default 1. Null counts as 0. */
  weight?: unknown;
  scheme?: string;
  sticky?: { cookie?: StickyCookie };
  middlewares?: Reference[];
}

export interface StickyCookie {
  name?: string;
  secure?: unknown;
  httpOnly?: unknown;
}

export interface RouteRule {
  match?: string;
  priority?: number;
  services?: RoutedService[];
  middlewares?: Reference[];
}

export interface IngressRoute extends KubeObject {
  spec?: {
    ingressClassName?: string;
    entryPoints?: string[];
    routes?: RouteRule[];
    tls?: { secretName?: string; options?: Reference; domains?: { main?: string; sans?: string[] }[] };
  };
}

export interface TlsOption extends KubeObject {
  spec?: { clientAuth?: { clientAuthType?: string; secretNames?: string[] } };
}

const resourceOf = <T extends KubeObject>(kind: string) =>
  traefikGroups.map(
    (group): Resource<T> => ({ group, version: 'v1alpha1', resource: `${kind.toLowerCase()}s`, kind, namespaced: true }),
  );

export const ingressRoutes = resourceOf<IngressRoute>('IngressRoute');
export const middlewares = resourceOf<Middleware>('Middleware');
export const tlsOptions = resourceOf<TlsOption>('TLSOption');

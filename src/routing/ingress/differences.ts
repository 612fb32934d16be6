/** What Kontiki would not do as the manifests of Ingresses specify. Pure. */
import type { Ingress } from '../../machinery/kinds/kind-types.ts';
import type { KubeObject, Service } from '../../machinery/kinds/types.ts';
import { classNameOf } from '../class-name.ts';
import { readable } from '../readable.ts';
import { type Middleware, middlewares, type TlsOption, tlsOptions } from '../traefik/types.ts';
import { routingOf } from './routing.ts';

export interface IngressDifferences {
  namespace: string;
  name: string;
  differences: { reason: string; message: string }[];
}

/** Secrets and Services that the manifests lack are taken to exist. The Ingresses of a class are routed together. */
export function differencesIn(manifests: readonly KubeObject[]): IngressDifferences[] {
  const objects = manifests.map((one) => ({ ...one, metadata: { namespace: 'default', ...one.metadata } }));
  const ofKind = <T extends KubeObject>(kind: string) => objects.filter((one) => one.kind === kind) as unknown as T[];
  const services = new Map(ofKind<Service>('Service').map((one) => [`${one.metadata.namespace}/${one.metadata.name}`, one]));
  const findService = (namespace: string, name: string) => services.get(`${namespace}/${name}`);
  const traefik = {
    routes: [],
    middlewares: readable(middlewares[0]!, ofKind<Middleware>('Middleware')),
    options: readable(tlsOptions[0]!, ofKind<TlsOption>('TLSOption')),
  };

  const ingresses = ofKind<Ingress>('Ingress');
  const problems = [...Map.groupBy(ingresses, classNameOf).values()]
    .flatMap((ofClass) => routingOf(ofClass, () => undefined, findService, { traefik }).problems)
    .filter(({ cause, reason }) => !cause && reason !== 'SignInMissing');
  const byIngress = Map.groupBy(problems, ({ ingress }) => ingress);

  return ingresses.map((ingress) => ({
    namespace: ingress.metadata.namespace ?? '',
    name: ingress.metadata.name,
    differences: (byIngress.get(ingress) ?? []).map(({ reason, message }) => ({ reason, message })),
  }));
}

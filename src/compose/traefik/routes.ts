/** `traefik.http.routers.*` as IngressRoutes, which the built-in Ingress controller serves. */

import type { Ingress } from '../../machinery/kinds/kind-types.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { ingresses, type Resource } from '../../machinery/resources/resources.ts';
import { isDns1123Subdomain } from '../../machinery/values/names.ts';
import { portsFor } from '../../routing/entry-points.ts';
import { acmeAnnotation } from '../../routing/ingress/acme.ts';
import { alternativesOf } from '../../routing/traefik/rules.ts';
import { type IngressRoute, ingressRoutes, middlewares as middlewareKinds } from '../../routing/traefik/types.ts';
import { namesIn } from '../../routing/values.ts';
import { objectName } from '../names.ts';
import type { Owned } from '../pod.ts';
import { objectNameOf, reportField, reportKey, type Scope, scopesBeside } from '../sections/scope.ts';
import { wordOf } from '../value.ts';
import { backendOf, routedServiceOf, serviceSettings } from './backends.ts';
import { isOn, type Label, type Settings, traefikLabelsOf } from './labels.ts';
import { middlewareReferences, middlewaresOf, traefikApiVersion } from './middlewares.ts';

/** The kinds that only Traefik's labels need. */
export const routeKinds: Resource[] = [ingressRoutes[0]!, ingresses, middlewareKinds[0]!];

const routerSettings =
  /^(rule|entrypoints|middlewares|service|priority|tls|tls\.certresolver|tls\.options|tls\.domains\[\d+\]\.(main|sans))$/;

const report = (scope: Scope, { key, value }: Label, text?: string) => reportKey(scope, value, `labels.${key}`, text);

export function hasRouting(scope: Scope): boolean {
  const { routers, services, middlewares } = traefikLabelsOf(scope);
  return routers.size + services.size + middlewares.size > 0;
}

/** Those of all services, since a router may use the middleware of one that is not selected. */
export const projectMiddlewaresOf = (scope: Scope): Owned[] =>
  scopesBeside(scope)
    .flatMap(middlewaresOf)
    .map((object) => ({ object }));

/** The objects that a service's Traefik labels need, apart from middlewares. */
export function routingOf(scope: Scope): Owned[] {
  const { routers } = traefikLabelsOf(scope);
  reportUnsupported(scope);

  const service = routedServiceOf(scope);
  const own = [
    ...(service ? [service] : []),
    ...[...routers].flatMap(([name, settings]) => routerObjects(scope, name, settings)),
  ];
  return own.map((object) => ({ object, of: scope.name }));
}

function reportUnsupported(scope: Scope): void {
  const { routers, services, middlewares, enable, unsupported } = traefikLabelsOf(scope);
  const unread = (all: Iterable<Settings>, read: RegExp) =>
    [...all].flatMap((settings) => [...settings].filter(([path]) => !read.test(path)).map(([, label]) => label));
  for (const label of [
    ...unsupported,
    ...unread(routers.values(), routerSettings),
    ...unread(services.values(), serviceSettings),
  ])
    report(scope, label);
  if (enable && !isOn(enable.text)) report(scope, enable, 'is not true, so the service gets no routes');
  else if (enable && routers.size + middlewares.size === 0)
    report(scope, enable, "is ignored: Traefik's default rule is not supported; set traefik.http.routers.NAME.rule");

  if (/(^|\/)traefik([:@]|$)/.test(wordOf(scope.fields.get('image')) ?? '')) {
    const text =
      "Kontiki serves Traefik's labels itself, without the middlewares of Traefik's entry points; remove this service to free ports 80 and 443";
    reportField(scope, 'image', text);
  }
}

function routerObjects(scope: Scope, router: string, settings: Settings): KubeObject[] {
  const textOf = (path: string) => settings.get(path)?.text;
  const notServed = (why: string) => {
    report(scope, settings.get('rule') ?? [...settings.values()][0]!, `the router is not served: ${why}`);
    return [];
  };

  const match = textOf('rule');
  if (!match) return notServed('it has no rule');
  const alternatives = alternativesOf(match);
  if (!alternatives?.length) return notServed('its rule is invalid or unsupported');
  const backend = backendOf(scope, textOf('service'));
  if (typeof backend === 'string') return notServed(backend);

  const entryPoints = namesIn(textOf('entrypoints'));
  const hasTls = settings.has('tls')
    ? isOn(textOf('tls') || 'true')
    : [...settings.keys()].some((path) => path.startsWith('tls.'));
  const ports = portsFor(entryPoints).filter((port) => port === 443 || !hasTls);
  if (ports.length === 0) return notServed('the only entry points are web (or http) and, with TLS, websecure (or https)');

  const name = `${objectNameOf(scope)}.${objectName(router)}`;
  const middlewares = middlewareReferences(scope, settings.get('middlewares'));
  const priority = Number(textOf('priority'));
  const rule = { kind: 'Rule', match, services: [backend], middlewares, ...(priority ? { priority } : {}) };
  const spec: IngressRoute['spec'] = { entryPoints, routes: [rule] };
  const route: IngressRoute = { apiVersion: traefikApiVersion, kind: 'IngressRoute', metadata: { name }, spec };
  if (ports.includes(80)) return [route];

  const hosts = [...new Set(alternatives.flatMap(({ host }) => host ?? []))].filter(
    (host) => isDns1123Subdomain(host).length === 0,
  );
  const secretName = `${hosts[0] ?? name}-tls`;
  spec.tls = { secretName };
  const options = settings.get('tls.options');
  if (options && options.text !== 'default') {
    spec.tls.options = { name: objectName(options.text) };
    report(scope, options, `all requests are denied unless the namespace has a TLSOption ${spec.tls.options.name}`);
  }

  const domains = [...settings].filter(([path]) => path.startsWith('tls.domains[')).flatMap(([, { text }]) => namesIn(text));
  if (textOf('tls.certresolver') && domains.length > 0) {
    // Only DNS-01 orders these names. With HTTP-01, one that points elsewhere would fail the whole certificate.
    route.metadata.annotations = { [acmeAnnotation]: 'true' };
    spec.tls.domains = domains.map((main) => ({ main }));
    if (hosts.length === 0) return [route];
  }

  if (textOf('tls.certresolver') && hosts.length > 0) return [route, certificateRequest(name, hosts, secretName)];
  const { key, value } = settings.get('rule')!;
  const text = `needs a certificate in the Secret ${secretName}; to order one, set tls.certresolver`;
  scope.report({ location: value.location, of: `services.${scope.service}.labels.${key}`, text, neededSecret: secretName });
  return [route];
}

/** The cluster orders certificates for Ingresses. This one has no paths, so it serves nothing. */
const certificateRequest = (name: string, hosts: string[], secretName: string): Ingress => ({
  apiVersion: 'networking.k8s.io/v1',
  kind: 'Ingress',
  metadata: { name, annotations: { [acmeAnnotation]: 'true' } },
  spec: { tls: [{ hosts, secretName }], rules: hosts.map((host) => ({ host })) },
});

/**
 * Built-in ACME: which objects request certificates, and how every node answers http-01 challenges. Pure. Source: RFC 8555,
 * section 8.3. The response depends only on the account key, so nodes need not know individual orders.
 */

import type { Ingress, IngressClass } from '../../machinery/kinds/kind-types.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { backendName } from '../backend-name.ts';
import { asHost, asName, asPath, isName } from '../checked.ts';
import type { Gateway, GatewayClass } from '../gateway/types.ts';
import type { Routing } from '../model.ts';
import { servedAlternativesOf } from '../traefik/rules.ts';
import type { IngressRoute } from '../traefik/types.ts';
import { wildcardOf } from './acme-grants.ts';
import { ownClassOf } from './classes.ts';
import { ownClassOfRoute } from './traefik-classes.ts';

/** Requests certificates for an Ingress, Gateway or IngressRoute. Other ACME controllers use the same annotation. */
export const acmeAnnotation = 'kubernetes.io/tls-acme';
/** Class annotation with the CA's directory URL, which only administrators can choose. */
export const directoryAnnotation = 'kontiki.io/acme-directory';
/** Class annotation with the account's contact address. */
export const contactAnnotation = 'kontiki.io/acme-contact';
/** Class annotation naming a Secret in kube-system with the external account binding, for CAs that require one. */
export const bindingAnnotation = 'kontiki.io/acme-account-binding';
/** Class annotation in which the controller publishes the account key's thumbprint. */
export const thumbprintAnnotation = 'kontiki.io/acme-thumbprint';
/** Class annotation with lego's name of a DNS provider. The class then uses only DNS-01. */
export const providerAnnotation = 'kontiki.io/acme-dns-provider';

export const challengePath = asPath('/.well-known/acme-challenge');

export interface WantedCertificate {
  namespace: string;
  secret: string;
  hosts: string[];
  /** The requesting object and its class. */
  owner: KubeObject;
  ownerClass: IngressClass | GatewayClass;
}

export const requestsCertificate = ({ metadata }: KubeObject) => metadata.annotations?.[acmeAnnotation] === 'true';
const isOrderable = ({ metadata }: KubeObject) => Boolean(metadata.annotations?.[directoryAnnotation]);
export const usesDns = ({ metadata }: KubeObject) => Boolean(metadata.annotations?.[providerAnnotation]);

/** HTTP-01 cannot validate wildcards, and Let's Encrypt refuses a name beside the wildcard that covers it. */
function orderedNames(ownerClass: KubeObject, hosts: (string | undefined)[]): string[] {
  const names = new Set(hosts.flatMap((host) => host || []));
  const isOrdered = (name: string) => {
    if (!usesDns(ownerClass)) return !name.startsWith('*');
    return name.startsWith('*') || !names.has(wildcardOf(name));
  };
  return [...names].filter(isOrdered).sort();
}

/** As in Traefik: `tls.domains`, or else the hosts of the rules. `domains` and `sans` may be single items. */
function namesOfRoute({ spec }: IngressRoute): string[] {
  const domains = [spec?.tls?.domains].flat().flatMap((domain) => [domain?.main, domain?.sans].flat());
  const named = domains.filter((name) => typeof name === 'string');
  if (named.length > 0) return named.map((name) => name.toLowerCase());

  const rules = [spec?.routes].flat().flatMap((rule) => (typeof rule?.match === 'string' ? rule : []));
  return servedAlternativesOf(rules).flatMap((ofRule) => ofRule.flatMap(({ host }) => host ?? []));
}

export function wantedCertificates(
  ingresses: readonly Ingress[],
  classes: readonly IngressClass[],
  gateways: readonly Gateway[],
  gatewayClasses: readonly GatewayClass[],
  routes: readonly IngressRoute[] = [],
): WantedCertificate[] {
  const wanted = new Map<string, WantedCertificate>();
  const add = (
    owner: KubeObject,
    ownerClass: IngressClass | GatewayClass | undefined,
    secret: string | undefined,
    hosts: (string | undefined)[],
  ) => {
    if (!ownerClass || !isOrderable(ownerClass) || !secret) return;
    const { namespace = '' } = owner.metadata;
    const known = wanted.get(`${namespace}/${secret}`);
    const all = orderedNames(known?.ownerClass ?? ownerClass, [...(known?.hosts ?? []), ...hosts]);
    if (all.length === 0) return;
    wanted.set(`${namespace}/${secret}`, {
      namespace,
      secret,
      hosts: all,
      owner: known?.owner ?? owner,
      ownerClass: known?.ownerClass ?? ownerClass,
    });
  };
  for (const ingress of ingresses.filter(requestsCertificate)) {
    for (const { secretName, hosts = [] } of ingress.spec?.tls ?? [])
      add(ingress, ownClassOf(ingress, classes), secretName, hosts);
  }
  for (const gateway of gateways.filter(requestsCertificate)) {
    const own = gatewayClasses.find(({ metadata }) => metadata.name === gateway.spec.gatewayClassName);
    for (const { hostname, tls } of gateway.spec.listeners) {
      const { kind = 'Secret', name, namespace = gateway.metadata.namespace } = tls?.certificateRefs?.[0] ?? { name: undefined };
      if (kind === 'Secret' && namespace === gateway.metadata.namespace) add(gateway, own, name, [hostname]);
    }
  }
  for (const route of routes.filter(requestsCertificate)) {
    const own = ownClassOfRoute(route, classes);
    if (own && usesDns(own)) add(route, own, route.spec?.tls?.secretName, namesOfRoute(route));
  }
  return [...wanted.values()];
}

/** Answers challenges on port 80 for these certificates' hosts. More specific paths go to other ACME solvers. */
export function challengeRouting(wanted: readonly WantedCertificate[]): Routing {
  const known = wanted.flatMap(({ hosts, ownerClass }) => {
    const thumbprint = ownerClass.metadata.annotations?.[thumbprintAnnotation] ?? '';
    return /^[\w-]{43}$/.test(thumbprint) && !usesDns(ownerClass) ? [{ hosts, thumbprint }] : [];
  });
  const nameOf = (thumbprint: string) => backendName(['acme'], { thumbprint });
  const backends = [...new Set(known.map(({ thumbprint }) => thumbprint))].map((thumbprint) => ({
    name: nameOf(thumbprint),
    namespace: '' as const,
    service: '' as const,
    port: 0,
    backendOptions: { answer: { status: 200, thumbprint: asName(thumbprint) } },
  }));
  const routes = known.flatMap(({ hosts, thumbprint }) =>
    hosts.filter(isName).map((host) => ({
      port: 80,
      host: asHost(host),
      exact: false,
      path: challengePath,
      toTls: false,
      backend: nameOf(thumbprint),
    })),
  );
  const ports = routes.length > 0 ? [{ port: 80, web: true, tls: false }] : [];
  return { ports, routes, backends, certificates: [], userLists: [], streams: [], datagrams: [] };
}

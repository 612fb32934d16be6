/**
 * Certificates that the cluster orders itself by ACME: who asks for them, and how every machine proves that hosts are the cluster's. Pure.
 * Source: RFC 8555, section 8.3. The proof depends on the account's key alone, so machines need not hear of single orders.
 */
import type { Ingress, IngressClass } from '../../machinery/kind-types.ts';
import type { KubeObject } from '../../machinery/types.ts';
import { backendName } from '../backend-name.ts';
import type { Gateway, GatewayClass } from '../gateway/types.ts';
import type { Routing } from '../model.ts';
import { ownClassOf } from './classes.ts';

/** The annotation of an Ingress or Gateway whose certificates are to be ordered. Known from other programs that do this. */
export const acmeAnnotation = 'kubernetes.io/tls-acme';
/** The annotation of a class with the address of the authority, which only administrators can choose. */
export const directoryAnnotation = 'kontiki.io/acme-directory';
/** The annotation of a class that tells where the authority writes to. */
export const contactAnnotation = 'kontiki.io/acme-contact';
/** The annotation of a class that names a Secret in kube-system, which ties the account to a customer's, for authorities that demand it. */
export const bindingAnnotation = 'kontiki.io/acme-account-binding';
/** The annotation in which the controller gives a class the mark of the account's key. */
export const thumbprintAnnotation = 'kontiki.io/acme-thumbprint';

const challengePath = '/.well-known/acme-challenge';

export interface WantedCertificate {
  namespace: string;
  secret: string;
  hosts: string[];
  /** Who wants it, and by which class. */
  owner: KubeObject;
  ownerClass: IngressClass | GatewayClass;
}

export const asksForCertificate = ({ metadata }: KubeObject) => metadata.annotations?.[acmeAnnotation] === 'true';
const isOrderable = ({ metadata }: KubeObject) => Boolean(metadata.annotations?.[directoryAnnotation]);
/** This proof is not possible for all names below another. */
const isSingle = (host: string | undefined): host is string => Boolean(host && !host.startsWith('*'));

export function wantedCertificates(
  ingresses: readonly Ingress[],
  classes: readonly IngressClass[],
  gateways: readonly Gateway[],
  gatewayClasses: readonly GatewayClass[],
): WantedCertificate[] {
  const wanted = new Map<string, WantedCertificate>();
  const add = (
    owner: KubeObject,
    ownerClass: IngressClass | GatewayClass | undefined,
    secret: string | undefined,
    hosts: (string | undefined)[],
  ) => {
    const single = hosts.filter(isSingle);
    if (!ownerClass || !isOrderable(ownerClass) || !secret || single.length === 0) return;
    const { namespace = '' } = owner.metadata;
    const known = wanted.get(`${namespace}/${secret}`);
    const all = [...new Set([...(known?.hosts ?? []), ...single])].sort();
    wanted.set(`${namespace}/${secret}`, {
      namespace,
      secret,
      hosts: all,
      owner: known?.owner ?? owner,
      ownerClass: known?.ownerClass ?? ownerClass,
    });
  };
  for (const ingress of ingresses.filter(asksForCertificate)) {
    for (const { secretName, hosts = [] } of ingress.spec?.tls ?? [])
      add(ingress, ownClassOf(ingress, classes), secretName, hosts);
  }
  for (const gateway of gateways.filter(asksForCertificate)) {
    const own = gatewayClasses.find(({ metadata }) => metadata.name === gateway.spec.gatewayClassName);
    for (const { hostname, tls } of gateway.spec.listeners) {
      const { kind = 'Secret', name, namespace = gateway.metadata.namespace } = tls?.certificateRefs?.[0] ?? { name: undefined };
      if (kind === 'Secret' && namespace === gateway.metadata.namespace) add(gateway, own, name, [hostname]);
    }
  }
  return [...wanted.values()];
}

/** Answers authorities at port 80 for the hosts of these certificates. More special paths go to others who do the same. */
export function challengeRouting(wanted: readonly WantedCertificate[]): Routing {
  const known = wanted.flatMap(({ hosts, ownerClass }) => {
    const thumbprint = ownerClass.metadata.annotations?.[thumbprintAnnotation] ?? '';
    return /^[\w-]{43}$/.test(thumbprint) ? [{ hosts, thumbprint }] : [];
  });
  const nameOf = (thumbprint: string) => backendName(['acme'], { thumbprint });
  const backends = [...new Set(known.map(({ thumbprint }) => thumbprint))].map((thumbprint) => ({
    name: nameOf(thumbprint),
    namespace: '',
    service: '',
    port: 0,
    treatment: { answer: { status: 200, thumbprint } },
  }));
  const routes = known.flatMap(({ hosts, thumbprint }) =>
    hosts.map((host) => ({ port: 80, host, exact: false, path: challengePath, toTls: false, backend: nameOf(thumbprint) })),
  );
  const ports = routes.length > 0 ? [{ port: 80, web: true, tls: false }] : [];
  return { ports, routes, backends, certificates: [], userLists: [], streams: [], datagrams: [] };
}

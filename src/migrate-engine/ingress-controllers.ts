/** Finds the addresses and objects of the controller behind an IngressClass of the source. Pure. */
import { builtInKind } from '../history/restore/restored-object.ts';
import type { Ingress, IngressClass } from '../machinery/kinds/kind-types.ts';
import type { Deployment, KubeObject, Service } from '../machinery/kinds/types.ts';
import { sharingKeys } from '../machinery/network/address-requests.ts';
import * as r from '../machinery/resources/resources.ts';
import { type Entry, objectsOf } from './archive.ts';

export const statusAddresses = ({ status }: Service | Ingress): string[] =>
  status?.loadBalancer?.ingress?.flatMap(({ ip }) => ip ?? []) ?? [];

export function releaseOf({ metadata: { annotations = {} } }: KubeObject): string | undefined {
  const name = annotations['meta.helm.sh/release-name'];
  return name && `${annotations['meta.helm.sh/release-namespace']}/${name}`;
}

const classAnnotation = 'kubernetes.io/ingress.class';
const classOf = ({ metadata, spec }: Ingress) => spec?.ingressClassName ?? metadata.annotations?.[classAnnotation];

/** Without a class, a route would get the default class here, and so another address. `classes` are those of the source. */
export function assignClass(route: Ingress, original: Ingress, classes: ReadonlyMap<IngressClass, readonly string[]>): void {
  const isIngress = builtInKind(route) === 'Ingress';
  if ((!isIngress && route.kind !== 'IngressRoute') || classOf(route)) return;

  const published = statusAddresses(original);
  const serving = [...classes].filter(([{ spec }, addresses]) =>
    published.length > 0 ? addresses.includes(published[0]!) : spec?.controller === 'traefik.io/ingress-controller',
  );
  // A guess could publish an internal site.
  if (serving.length !== 1) return;

  const { name } = serving[0]![0].metadata;
  if (isIngress) route.spec!.ingressClassName = name;
  else route.metadata.annotations![classAnnotation] = name;
}

function publishedAddresses({ metadata: { name } }: KubeObject, entries: readonly Entry[]): string[] {
  return objectsOf(entries, r.ingresses).flatMap((ingress) => (classOf(ingress) === name ? statusAddresses(ingress) : []));
}

/** Other Services may share its address, but not its ports. */
function serviceOfClass(ingressClass: KubeObject, entries: readonly Entry[]): Service | undefined {
  const published = publishedAddresses(ingressClass, entries);
  const release = releaseOf(ingressClass);
  const candidates = objectsOf(entries, r.services).filter(
    ({ spec }) => spec?.type === 'LoadBalancer' && spec.ports?.some(({ port }) => port === 80 || port === 443),
  );
  return (
    candidates.find((service) => statusAddresses(service).some((ip) => published.includes(ip))) ??
    candidates.find((service) => release && releaseOf(service) === release)
  );
}

export function addressesOfClass(ingressClass: KubeObject, entries: readonly Entry[]): string[] {
  const service = serviceOfClass(ingressClass, entries);
  return service ? statusAddresses(service) : [...new Set(publishedAddresses(ingressClass, entries))];
}

/** The annotations by which its controller shared the address with other Services. */
export function sharingOfClass(ingressClass: KubeObject, entries: readonly Entry[]): Record<string, string> {
  const annotations = serviceOfClass(ingressClass, entries)?.metadata.annotations ?? {};
  return Object.fromEntries(Object.entries(annotations).filter(([key]) => sharingKeys.includes(key)));
}

/** Its workloads, and the Services in front of them. */
export function objectsOfController(ingressClass: KubeObject, entries: readonly Entry[]): KubeObject[] {
  const service = serviceOfClass(ingressClass, entries);
  if (!service) return [];

  const all = entries.filter(({ resource }) => resource.group === 'apps').map(({ object }) => object as Deployment);
  const workloads = all.filter((workload) => selects(service, workload));
  const services = objectsOf(entries, r.services).filter((one) => workloads.some((workload) => selects(one, workload)));
  return [service, ...services, ...workloads];
}

function selects({ metadata, spec }: Service, workload: Deployment): boolean {
  const selector = Object.entries(spec?.selector ?? {});
  const labels = workload.spec?.template?.metadata?.labels ?? {};
  const isMatch = selector.length > 0 && selector.every(([key, value]) => labels[key] === value);
  return isMatch && metadata.namespace === workload.metadata.namespace;
}

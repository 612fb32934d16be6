/** Computes the status and the problems of an Ingress. Pure. */

import type { Ingress } from '../../machinery/kinds/kind-types.ts';
import type { EndpointSlice, KubeObject, Node, Pod, Service } from '../../machinery/kinds/types.ts';
import { hasServicePort, portNameMismatch } from '../../machinery/network/endpoint-ports.ts';
import { isServed, type Port, takenAt } from '../../machinery/network/host-ports.ts';
import { isReady } from '../../machinery/objects/conditions.ts';
import { StatusError } from '../../machinery/values/status.ts';
import type { FindSecret, FindService } from '../../routing/finders.ts';
import type { Referred } from '../../routing/ingress/annotations.ts';
import { servesClass } from '../../routing/ingress/classes.ts';
import { routingOf } from '../../routing/ingress/routing.ts';
import type { RoutedBackend } from '../../routing/model.ts';
import type { Cause, RoutingProblem } from '../../routing/problems.ts';

/** Each ready node's external addresses, or else its internal ones. */
export function publicAddresses(nodes: readonly Node[]): string[] {
  const ready = nodes.filter(isReady);
  const found = ready.flatMap(({ status }) => {
    const addressesOfType = (wanted: string) =>
      (status?.addresses ?? []).flatMap(({ type, address }) => (type === wanted ? address : []));
    const external = addressesOfType('ExternalIP');
    return external.length > 0 ? external : addressesOfType('InternalIP');
  });
  return [...new Set(found)].sort();
}

/** The addresses of the nodes that serve the class; undefined if its node selection is invalid. */
export function addressesFor(ingressClass: Pick<KubeObject, 'metadata'>, nodes: readonly Node[]): string[] | undefined {
  const hosts = nodesFor(ingressClass, nodes);
  return hosts && publicAddresses(hosts);
}

/** Nodes with another kubelet have no pod CIDR, and serve nothing. */
export function nodesFor(ingressClass: Pick<KubeObject, 'metadata'>, nodes: readonly Node[]): Node[] | undefined {
  try {
    return nodes.filter(({ metadata, spec }) => servesClass(ingressClass, metadata.labels) && spec?.podCIDR);
  } catch (error) {
    if (error instanceof StatusError) return undefined;
    throw error;
  }
}

/** The addresses that serve a port, and what holds it on the other nodes. */
interface Entry {
  addresses: readonly string[];
  taken?: string;
}

export type Entries = Record<80 | 443, Entry>;

/** Undefined if the class's node selection is invalid. `held`: see `takenAt`. */
export function entriesFor(
  ingressClass: Pick<KubeObject, 'metadata'>,
  nodes: readonly Node[],
  held: (port: Port) => readonly Pod[],
  servicesAt: (port: Port) => readonly Service[],
): Entries | undefined {
  const hosts = nodesFor(ingressClass, nodes);
  const at = (port: number): Entry => {
    const wanted = { port, protocol: 'TCP' };
    const unserved = hosts!.filter((node) => !isServed(node, wanted));
    const taken = takenAt(wanted, unserved, held(wanted), servicesAt(wanted));
    const free = hosts!.filter((node) => !taken?.nodes.includes(node));
    return { addresses: publicAddresses(free), ...(taken && { taken: taken.message }) };
  };
  return hosts && { 80: at(80), 443: at(443) };
}

/** The main one first. */
export const portsOf = ({ spec }: Ingress): (80 | 443)[] => (spec?.tls?.length ? [443, 80] : [80]);

export const portProblem = (taken: string): RoutingProblem => ({
  reason: 'PortUnavailable',
  message: `${taken}. Ingresses are not served there`,
});

export type FindSlices = (namespace: string, service: string) => readonly EndpointSlice[];

/** `neighbours`: other Ingresses that share a host. `findSlices`: user-written slices of Services without a selector. */
export function problemsOf(
  ingress: Ingress,
  neighbours: readonly Ingress[],
  findSecret: FindSecret,
  findService: FindService,
  referred?: Referred,
  findSlices: FindSlices = () => [],
): RoutingProblem[] {
  const { problems } = routingOf([ingress, ...neighbours], findSecret, findService, referred);
  const { backends } = routingOf([ingress], () => undefined);
  const unserved = backends.flatMap((backend) => {
    const found = backend.service && whyUnserved(backend, findService(backend.namespace, backend.service), findSlices);
    if (!found) return [];
    const { why, ...cause } = found;
    return { reason: 'BackendMissing', message: `${why}. Requests get HTTP 503`, ...cause };
  });
  return [...problems.filter((problem) => problem.ingress === ingress), ...unserved];
}

function whyUnserved(
  { namespace, service, port }: RoutedBackend,
  found: Service | undefined,
  findSlices: FindSlices,
): { why: string; cause?: Cause } | undefined {
  if (!found) return { why: `Service ${service} does not exist`, cause: { type: 'service', name: service } };
  // The routing table reports these.
  if (found.spec?.type === 'ExternalName') return undefined;
  const wanted = found.spec?.ports?.find((one) => one.name === port || one.port === port);
  if (!wanted) {
    const ports = (found.spec?.ports ?? []).map((one) => one.port);
    return { why: `Service ${service} has no port ${port}`, cause: { type: 'port', service, ports } };
  }
  const slices = found.spec?.selector ? [] : findSlices(namespace, service).filter(({ endpoints }) => endpoints?.length);
  if (slices.length === 0 || slices.some((slice) => hasServicePort(slice, wanted))) return undefined;
  return { why: `Service ${service} has no matching endpoints: ${portNameMismatch(wanted, slices).why}` };
}

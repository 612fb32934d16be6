/**
 * Selects addresses for LoadBalancer Services. With node addresses, a port routes to only one Service: its current holder,
 * otherwise the first to request it. allocation.ts assigns those of a pool. Pure.
 */
import { familyOf } from '../../lib/net/addresses.ts';
import type { EndpointSlice, Node, Pod, Service } from '../../machinery/kinds/types.ts';
import { balancerClaim, cachedClaimsOf, portClaim, seniorityOf } from '../../machinery/network/address-claims.ts';
import { takesBalancedConnections } from '../../machinery/network/balanced-nodes.ts';
import { isOpen, type Port, selects, type TakenPort, takenAt } from '../../machinery/network/host-ports.ts';

/** Services with a class belong to the controller of that class. */
export function isBalancedHere({ spec, metadata }: Service): boolean {
  return spec?.type === 'LoadBalancer' && !spec.loadBalancerClass && !metadata.deletionTimestamp;
}

interface ManagedFields {
  manager?: string;
  fieldsV1?: { 'f:status'?: { 'f:loadBalancer'?: { 'f:ingress'?: object } } };
}

/** The field managers that have written the Service's addresses. */
export function addressWriters({ metadata, status }: Service): (string | undefined)[] {
  if (!status?.loadBalancer?.ingress?.length) return [];
  const entries = (metadata.managedFields ?? []) as ManagedFields[];
  return entries
    .filter(({ fieldsV1 }) => fieldsV1?.['f:status']?.['f:loadBalancer']?.['f:ingress'])
    .map(({ manager }) => manager);
}

/** Another controller has written the addresses, for example an installed load balancer that handles services without a class. */
export function isServedByOthers(service: Service, ownManager: string): boolean {
  return addressWriters(service).some((manager) => manager !== ownManager);
}

/** One address per family for each ready node. `only` restricts the nodes. */
export function nodeAddresses(
  nodes: readonly Node[],
  only?: ReadonlySet<string>,
  families: readonly string[] = ['IPv4'],
): string[] {
  const addresses = nodes.filter(takesBalancedConnections).flatMap(({ metadata, status }) => {
    if (only?.has(metadata.name) === false) return [];
    return families.flatMap((family) => {
      const of = (wanted: string) =>
        status?.addresses?.find(({ type, address }) => type === wanted && familyOf(address) === family)?.address;
      return of('ExternalIP') ?? of('InternalIP') ?? [];
    });
  });
  return [...new Set(addresses)].sort();
}

/** Why the Service cannot get these addresses; undefined if it can. `nodePorts`: ports that the hosts use themselves. */
export function obstacle(service: Service, all: readonly Service[], nodePorts: ReadonlySet<number>): string | undefined {
  const rivals = all.filter((other) => other.metadata.uid !== service.metadata.uid && isBalancedHere(other));
  for (const { port, protocol = 'TCP' } of service.spec?.ports ?? []) {
    if (protocol === 'TCP' && nodePorts.has(port)) return `host port ${port}/${protocol} is reserved by the nodes`;
    const claim = portClaim({ port, protocol });
    const rival = rivals.find((one) => cachedClaimsOf(one).ports.has(claim) && goesFirst(one, service, claim));
    if (rival) return `host port ${port}/${protocol} is used by Service ${rival.metadata.namespace}/${rival.metadata.name}`;
  }
  return undefined;
}

/** Where processes or pods hold the Service's ports. Its own backends are no conflict: clients reach them either way. */
export function portsTaken(
  service: Service,
  ports: readonly Port[],
  nodes: readonly Node[],
  { held, slices }: { held: (port: Port) => readonly Pod[]; slices: readonly EndpointSlice[] },
): TakenPort[] {
  const routesTo = (node: Node, { port }: Port) =>
    slices.some(
      (slice) =>
        slice.ports?.some((one) => one.port === port) &&
        slice.endpoints?.some(({ addresses }) => addresses.some((ip) => isOpen(node, ip))),
    );
  return ports.flatMap((port) => {
    const others = held(port).filter((pod) => !selects(service, pod));
    const unrouted = nodes.filter((node) => !routesTo(node, port));
    return takenAt(port, unrouted, others) ?? [];
  });
}

export const hasAddresses = ({ status }: Service): boolean => Boolean(status?.loadBalancer?.ingress?.length);

function goesFirst(a: Service, b: Service, port: string): boolean {
  const rank = (one: Service) => `${hasAddresses(one) ? 0 : 1} ${seniorityOf(one, [balancerClaim, port])}`;
  return rank(a) < rank(b);
}

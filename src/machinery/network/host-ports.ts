/**
 * Who holds a node's port: host processes, pods with host ports, Services, the pod network, or the node's Ingress and Gateway
 * server. The first holder keeps it, and host processes always do. Pure.
 */

import type { Container, Node, Pod, Service } from '../kinds/types.ts';
import { labelSelectorMatches } from '../objects/selectors.ts';
import { tunnelPortsOf } from './tunnel-ports.ts';

/** The annotation in which an agent lists the externally reachable ports of host processes: `22,53,53/udp`. */
export const takenPortsAnnotation = 'kontiki.io/taken-ports';
/** The ports on which the node serves Ingresses and Gateways, in the same format. */
export const servedPortsAnnotation = 'kontiki.io/served-ports';

export interface Port {
  port: number;
  /** The transport protocol, such as `TCP`. */
  protocol: string;
}

export interface HostPort extends Port {
  /** 0.0.0.0: every address. */
  ip: string;
}

export const portText = ({ port, protocol }: Port): string =>
  protocol === 'TCP' ? String(port) : `${port}/${protocol.toLowerCase()}`;
export const portKey = ({ port, protocol }: Port): string => `${protocol} ${port}`;

const names = ({ metadata }: Node, annotation: string, port: Port) =>
  `,${metadata.annotations?.[annotation] ?? ''},`.includes(`,${portText(port)},`);

/** A host process or the pod network holds the port. */
export const isTaken = (node: Node, port: Port): boolean =>
  names(node, takenPortsAnnotation, port) || (port.protocol === 'UDP' && tunnelPortsOf(node).includes(port.port));

/** The node serves Ingresses or Gateways on the port. */
export const isServed = (node: Node, port: Port): boolean => names(node, servedPortsAnnotation, port);

export function hostPortsOf({ spec }: Pick<Pod, 'spec'>): HostPort[] {
  const containers = [...(spec?.containers ?? []), ...(spec?.initContainers ?? [])] as Container[];
  return containers.flatMap(({ ports }) =>
    (ports ?? []).flatMap(({ hostPort, hostIP, protocol = 'TCP' }) =>
      hostPort ? [{ ip: !hostIP || hostIP === '::' ? '0.0.0.0' : hostIP, protocol, port: hostPort }] : [],
    ),
  );
}

/** Whether a listener on this address is reachable from outside the node, unlike one on loopback. */
export const isOpen = ({ status }: Node, ip: string): boolean =>
  ip === '0.0.0.0' || (status?.addresses?.some(({ address }) => address === ip) ?? false);

/** The host ports that a pod holds: its node has admitted it, and it has not terminated. For an index by `portKey`. */
export function heldPorts(pod: Pod): string[] {
  const { phase, startTime } = pod.status ?? {};
  const holds = pod.spec?.nodeName && startTime && phase !== 'Succeeded' && phase !== 'Failed';
  return holds ? hostPortsOf(pod).map(portKey) : [];
}

/** Whether the Service selects this pod, in which case both may have the same port. */
export function selects({ metadata, spec }: Service, pod: Pod): boolean {
  const isSelector = Object.keys(spec?.selector ?? {}).length > 0;
  return (
    isSelector &&
    metadata.namespace === pod.metadata.namespace &&
    labelSelectorMatches({ matchLabels: spec!.selector! }, pod.metadata.labels)
  );
}

/** The ports on which nodes forward to the Service, on all their addresses or only some. */
export function servicePorts({ spec, status }: Service): (Port & { addresses?: readonly string[] })[] {
  const balanced = (status?.loadBalancer?.ingress ?? []).flatMap(({ ip, ipMode }) => (ip && ipMode !== 'Proxy' ? [ip] : []));
  const addresses = [...(spec?.externalIPs ?? []), ...balanced];
  return (spec?.ports ?? []).flatMap(({ port, nodePort, protocol = 'TCP' }) => [
    ...(nodePort ? [{ port: nodePort, protocol }] : []),
    ...(addresses.length > 0 ? [{ port, protocol, addresses }] : []),
  ]);
}

/** For an index of Services by `portKey`. */
export const servicePortKeys = (service: Service): string[] => servicePorts(service).map(portKey);

export interface PortHolder {
  what: 'program' | 'ingress' | 'service' | 'pod';
  /** `NAMESPACE/NAME` of a service or pod. */
  name?: string;
}

/**
 * What blocks a pod's host port on the node, other than pods. `services`: those with the port on some node. Host processes do not
 * block a hostNetwork pod: they may listen on another address, and otherwise the pod reports the conflict itself.
 */
export function holderOf(node: Node, port: HostPort, pod: Pod, services: readonly Service[]): PortHolder | undefined {
  if (!isOpen(node, port.ip)) return undefined;
  if (isServed(node, port)) return { what: 'ingress' };
  if (!pod.spec?.hostNetwork && isTaken(node, port)) return { what: 'program' };
  // Nodes with another kubelet forward no Services.
  const service = node.spec?.podCIDR ? services.find((one) => !selects(one, pod) && hasPort(one, port, node)) : undefined;
  return service && { what: 'service', name: `${service.metadata.namespace}/${service.metadata.name}` };
}

/** Whether the node forwards the port of one of its addresses to the Service. */
export const hasPort = (service: Service, { port, protocol }: Port, node: Node) =>
  servicePorts(service).some(
    (one) => one.port === port && one.protocol === protocol && (one.addresses?.some((ip) => isOpen(node, ip)) ?? true),
  );

export interface TakenPort {
  reason: string;
  message: string;
  /** The nodes on which the port is unavailable. */
  nodes: readonly Node[];
  /** No node serves the port. */
  everywhere: boolean;
}

/**
 * Where a Service, Ingress or Gateway cannot have a port because host processes, pods or Services hold it. `pods`: its holders on any
 * node, see `heldPorts`. `services` hold it where the node does not serve it already.
 */
export function takenAt(
  port: Port,
  nodes: readonly Node[],
  pods: readonly Pod[] = [],
  services: readonly Service[] = [],
): TakenPort | undefined {
  const podOn = (node: Node) =>
    pods.find(
      (pod) =>
        pod.spec?.nodeName === node.metadata.name &&
        hostPortsOf(pod).some((one) => portKey(one) === portKey(port) && isOpen(node, one.ip)),
    );
  const taken = nodes.flatMap((node) => {
    const pod = podOn(node);
    // The holder may be another team's, so it is not named.
    if (pod) return { node, by: `A pod in namespace ${pod.metadata.namespace}` };
    if (!isServed(node, port) && services.some((one) => hasPort(one, port, node))) return { node, by: 'A Service' };
    if (!isTaken(node, port)) return [];
    const isTunnel = port.protocol === 'UDP' && tunnelPortsOf(node).includes(port.port);
    return { node, by: isTunnel ? 'The pod network tunnel' : 'Another process' };
  });
  const [first] = taken;
  if (!first) return undefined;
  const where = [...Map.groupBy(taken, ({ by }) => by)].map(
    ([by, held]) => `${by} is using port ${portText(port)} on ${listed(held.map(({ node }) => node.metadata.name))}`,
  );
  const message = `${where.slice(0, 3).join('. ')}${where.length > 3 ? `. The port is also in use on ${where.length - 3} other nodes` : ''}`;
  return {
    reason: 'PortUnavailable',
    message,
    nodes: taken.map(({ node }) => node),
    everywhere: taken.length === nodes.length,
  };
}

function listed(all: readonly string[]): string {
  const shown = all.slice(0, 5).join(', ');
  return all.length > 5 ? `${shown} and ${all.length - 5} others` : shown;
}

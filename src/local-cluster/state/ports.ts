/** The local cluster's ports that are forwarded to 127.0.0.1. The forwarder.ts process keeps the list in ports.json. */

import { readIfExists, writeDurably } from '../../host/linux/durable-file.ts';
import * as shape from '../../lib/files/shape.ts';
import { type FileFormat, parseStored } from '../../lib/files/stored-file.ts';
import type { Node, Service } from '../../machinery/kinds/types.ts';
import { servedPortsAnnotation } from '../../machinery/network/host-ports.ts';
import type { LabState } from './state.ts';

/** A port served in the cluster. */
export interface ServedPort {
  port: number;
  /** Default: all nodes. */
  address?: string;
  /** A description for the user. */
  for: string;
  /** NAMESPACE/NAME, for a Service. */
  service?: string;
}

export interface OpenPort extends ServedPort {
  /** The port on 127.0.0.1. */
  localPort: number;
}

export interface OpenPorts {
  /** The forwarder process. */
  pid: number;
  ports: OpenPort[];
}

const format: FileFormat = {
  shape: shape.object({ pid: shape.integer, ports: shape.list(shape.object({ port: shape.number, localPort: shape.number })) }),
  fix: 'remove it',
};

/** Each port needs a small process. */
export const openPortsMax = 64;
/** Number of local ports to try when the first is in use. */
const triesMax = 100;

export const endpointKey = ({ port, address = '' }: ServedPort) => `${address}:${port}`;

const always: readonly ServedPort[] = [
  { port: 80, for: 'Ingresses and Gateways' },
  { port: 443, for: 'Ingresses and Gateways (TLS)' },
];

/** The TCP ports that the objects expose externally. Pure. */
export function servedPorts(services: readonly Service[], nodes: readonly Node[]): ServedPort[] {
  const hosts = new Set(nodes.flatMap(({ status }) => (status?.addresses ?? []).map(({ address }) => address)));
  const found = new Map<string, ServedPort>();
  const add = (one: ServedPort) => found.has(endpointKey(one)) || found.set(endpointKey(one), one);
  for (const one of always) add(one);
  for (const { metadata, spec, status } of services) {
    const service = `${metadata.namespace}/${metadata.name}`;
    const what = { service, for: `Service ${service}` };
    const ports = (spec?.ports ?? []).filter(({ protocol = 'TCP' }) => protocol === 'TCP');
    for (const { nodePort } of ports) if (nodePort) add({ port: nodePort, ...what });
    for (const { ip } of status?.loadBalancer?.ingress ?? []) {
      if (!ip || ip.includes(':')) continue;
      for (const { port } of ports) add({ port, ...(hosts.has(ip) ? {} : { address: ip }), ...what });
    }
  }
  const ofGateways = nodes.flatMap(({ metadata }) => (metadata.annotations?.[servedPortsAnnotation] ?? '').split(','));
  for (const port of ofGateways) if (Number(port) > 0) add({ port: Number(port), for: 'Gateways' });
  return [...found.values()];
}

/** The ports to try on 127.0.0.1: the same one, or 8080 for 80, 8443 for 443 and so on, then the following ones. */
export function localPorts(port: number): number[] {
  const first = port < 1024 ? port + 8000 : port;
  return Array.from({ length: triesMax }, (_, index) => first + index).filter((one) => one < 65_536);
}

const fileOf = ({ dir }: Pick<LabState, 'dir'>) => `${dir}/ports.json`;

/** Undefined when none were ever opened. */
export function readPorts(state: Pick<LabState, 'dir'>): OpenPorts | undefined {
  return parseStored(fileOf(state), readIfExists(fileOf(state)), format);
}

export function savePorts(state: LabState, ports: OpenPorts): void {
  writeDurably(fileOf(state), `${JSON.stringify(ports, null, 2)}\n`);
}

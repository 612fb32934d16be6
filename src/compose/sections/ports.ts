/** `ports`: externally published ports. */

import type { Service } from '../../machinery/kinds/types.ts';
import { valueBytes } from '../budget.ts';
import { ComposeError } from '../errors.ts';
import { fieldsOf, isFields, itemsOf, stringOf, type Value, wordOf } from '../value.ts';
import { objectNameOf, oncePerService, refuse, reportKey, reportUnknownKeys, type Scope } from './scope.ts';

export interface Published {
  /** Undefined: any free port. */
  port: number | undefined;
  target: number;
  protocol: 'TCP' | 'UDP' | 'SCTP';
  /** Bound to loopback, so only for `kubectl port-forward`. */
  isLocal: boolean;
}

const short = /^(?:(?:\[?([0-9a-f.:]*?)\]?:)?(\d+(?:-\d+)?)?:)?(\d+(?:-\d+)?)(?:\/(tcp|udp|sctp)?)?$/i;
const portsMax = 1_000;

export const publishedPorts = oncePerService((scope): readonly Published[] => {
  const found = new Map<string, Published>();
  for (const item of itemsOf(scope.fields.get('ports'))) {
    for (const one of portsOf(scope, item)) {
      const key = `${one.isLocal} ${one.port ?? `to ${one.target}`}/${one.protocol}`;
      const { target } = found.get(key) ?? one;
      if (target === one.target) found.set(key, one);
      else if (!one.isLocal) refuse(scope, item, 'ports', `the port ${one.port} already leads to ${target}`);
    }
  }
  return [...found.values()];
});

function portsOf(scope: Scope, item: Value): Published[] {
  const { address, published, target, protocol } = isFields(item) ? long(scope, item) : shortParts(item);
  const isLocal = /^(127\.|::1$|localhost$)/.test(address ?? '');
  const [targets, outside] = [rangeOf(item, target), !published || published === '0' ? undefined : rangeOf(item, published)];
  scope.project.budget.spend(valueBytes * (targets.length + (outside?.length ?? 0)), item.location);
  if (isLocal) {
    const pairs = targets.map((port, index) => `${outside?.[index] ?? port}:${port}`).join(' ');
    const fix =
      protocol.toLowerCase() === 'tcp' ? `; to reach it: kubectl port-forward service/${objectNameOf(scope)} ${pairs}` : '';
    reportKey(scope, item, 'ports', `is bound to loopback, so it is not published${fix}`);
  } else if (address !== undefined && !['0.0.0.0', '::', ''].includes(address))
    reportKey(scope, item, 'ports', `is published on all nodes, not only on ${address}`);
  if (outside && outside.length !== targets.length && targets.length > 1)
    throw new ComposeError(item.location, 'the published and target port ranges must have the same length');
  return targets.map((port, index) => ({
    port: outside?.[index],
    target: port,
    protocol: protocol.toUpperCase() as Published['protocol'],
    isLocal,
  }));
}

interface Parts {
  address: string | undefined;
  published: string | undefined;
  target: string;
  protocol: string;
}

function shortParts(item: Value): Parts {
  const [, address, published, target, protocol = 'tcp'] = short.exec(stringOf(item)) ?? [];
  if (target === undefined)
    throw new ComposeError(item.location, `invalid port "${stringOf(item)}": expected a mapping such as 8080:80`);
  return { address, published, target, protocol };
}

function long(scope: Scope, item: Value): Parts {
  const fields = fieldsOf(item);
  reportUnknownKeys(scope, item, 'ports', ['host_ip', 'published', 'target', 'protocol', 'mode', 'name', 'app_protocol']);
  const target = wordOf(fields.get('target'));
  if (target === undefined) throw new ComposeError(item.location, 'a port requires a target');
  const [address, published] = [wordOf(fields.get('host_ip')), wordOf(fields.get('published'))];
  return { address, published, target, protocol: wordOf(fields.get('protocol')) ?? 'tcp' };
}

function rangeOf(item: Value, text: string): number[] {
  const [first = 0, last = first] = text.split('-').map(Number);
  const count = last - first + 1;
  if (!Number.isInteger(first) || !Number.isInteger(last) || first < 1 || last > 65_535 || count < 1)
    throw new ComposeError(item.location, `invalid port "${text}"`);
  if (count > portsMax) throw new ComposeError(item.location, `the range "${text}" has more than ${portsMax} ports`);
  return Array.from({ length: count }, (_, index) => first + index);
}

type ServiceSpec = NonNullable<Service['spec']>;

/** `kubectl port-forward service/NAME` needs the ports in the Service. */
export function forwardedPorts(all: readonly Published[]): Pick<ServiceSpec, 'ports'> {
  const targets = new Set(all.filter(({ isLocal, protocol }) => isLocal && protocol === 'TCP').map(({ target }) => target));
  return targets.size > 0 ? { ports: [...targets].map((port) => ({ name: `tcp-${port}`, port, protocol: 'TCP' })) } : {};
}

/** Service specs that publish these ports. Explicit ports are opened on the nodes; the cluster allocates the others. */
export function publishing(ports: readonly Published[]): Record<string, Pick<ServiceSpec, 'type' | 'ports'>> {
  const of = (isNamed: boolean) =>
    ports
      .filter(({ port, isLocal }) => !isLocal && (port !== undefined) === isNamed)
      .map(({ port, target, protocol }) => ({
        name: `${protocol.toLowerCase()}-${port ?? target}`,
        port: port ?? target,
        targetPort: target,
        protocol,
      }));
  const [named, free] = [of(true), of(false)];
  return {
    ...(named.length > 0 && { published: { type: 'LoadBalancer', ports: named } }),
    ...(free.length > 0 && { 'node-port': { type: 'NodePort', ports: free } }),
  };
}

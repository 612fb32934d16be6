/** `deploy.resources`, and the older `cpus`, `mem_limit` and `mem_reservation`. */

import type { Container } from '../../machinery/kinds/types.ts';
import { formatBytes } from '../../machinery/values/quantity.ts';
import { bytesOf, numberOf, type Value } from '../value.ts';
import { at, reportField, reportUnknownKeys, type Scope } from './scope.ts';

export function resourcesOf(scope: Scope): Pick<Container, 'resources'> {
  const { fields } = scope;
  const below = (...path: string[]) => at(fields, 'deploy', 'resources', ...path);
  const limits = amounts(below('limits', 'cpus') ?? fields.get('cpus'), below('limits', 'memory') ?? fields.get('mem_limit'));
  const wanted = amounts(below('reservations', 'cpus'), below('reservations', 'memory') ?? fields.get('mem_reservation'));
  reportUnknownKeys(scope, below(), 'deploy.resources', ['limits', 'reservations']);
  reportUnknownKeys(scope, below('limits'), 'deploy.resources.limits', ['cpus', 'memory']);
  reportUnknownKeys(scope, below('reservations'), 'deploy.resources.reservations', ['cpus', 'memory', 'devices']);
  reportField(scope, 'deploy.resources.reservations.devices', deviceFix);
  if (Object.keys(limits).length + Object.keys(wanted).length === 0) return {};
  // Without requests Kubernetes reserves the limits; Compose reserves nothing.
  const requests = { ...Object.fromEntries(Object.keys(limits).map((name) => [name, '0'])), ...wanted };
  return { resources: { limits, requests } };
}

export const deviceFix = 'is ignored: add the device to agent.devices on the node, and request it in resources.limits';

function amounts(cpus: Value | undefined, memory: Value | undefined): Record<string, string> {
  const [cores, bytes] = [numberOf(cpus), bytesOf(memory)];
  return {
    ...(cores && { cpu: `${Math.max(1, Math.round(cores * 1000))}m` }),
    ...(bytes && { memory: formatBytes(bytes) }),
  };
}

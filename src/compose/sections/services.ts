/** A service's Services: its DNS names, its virtual IP and its published ports (docs/adr/0098-compose-virtual-ips.md). */

import { createHash } from 'node:crypto';
import type { Service } from '../../machinery/kinds/types.ts';
import {
  ownNamesAnnotation,
  podAliasesAnnotation,
  preferReadyAnnotation,
  virtualIpAnnotation,
  virtualIpOfAnnotation,
} from '../../machinery/network/compose-services.ts';
import { dnsAliasesAnnotation, preferLocalAnnotation } from '../../machinery/pods/compose-options.ts';
import { wordOf } from '../value.ts';
import { declaredNeedOf, withholdingOf } from './callers.ts';
import { healthSource, healthTestOf } from './health.ts';
import type { Aliases } from './networks.ts';
import { forwardedPorts, type Published, publishing } from './ports.ts';
import { isAwaited, isJob, isSingle } from './restart.ts';
import { at, objectNameOf, reportField, type Scope, selectorOf } from './scope.ts';

const nameLengthMax = 63;
const preferReady = { [preferReadyAnnotation]: 'true' };
/** Where the annotations mean nothing, as on Kubernetes, a name resolves to the containers as soon as they run. */
const headless = { clusterIP: 'None', publishNotReadyAddresses: true };

export function nameServicesOf(scope: Scope, ports: readonly Published[], aliases: Aliases): Service[] {
  const { naming, name, service } = scope;
  const virtualIp = hasVirtualIp(scope) ? virtualIpService(objectNameOf(scope)) : undefined;
  const common = {
    ...preferReady,
    ...declaredNeedOf(scope),
    ...(virtualIp && { [virtualIpAnnotation]: virtualIp.metadata.name, ...withholdingOf(scope) }),
  };

  const names = [...aliases.names, ...aliases.scoped.map((alias) => naming.scoped(alias))];
  const ownNames = ownNamesOf(scope, aliases);
  const tasks = `tasks.${service.toLowerCase()}`;
  const annotations = {
    ...common,
    ...(names.length > 0 && { [dnsAliasesAnnotation]: names.join(',') }),
    ...(ownNames.length > 0 && { [ownNamesAnnotation]: ownNames.join(',') }),
    [podAliasesAnnotation]: aliases.scoped.includes(name) ? naming.scoped(tasks) : tasks,
  };

  return [
    // First, so that the address works when a name resolves to it.
    ...(virtualIp ? [virtualIp] : []),
    selecting(scope, { name: objectNameOf(scope), annotations }, { ...headless, ...forwardedPorts(ports) }),
    ...aliases.services.map((alias) => selecting(scope, { name: alias, annotations: common }, headless)),
  ];
}

/** Docker publishes ports regardless of health. Only the file's health check of a pod's only service closes them. */
export function publishedServicesOf(scope: Scope, ports: readonly Published[], sharesPod: boolean): Service[] {
  const health = healthSource(scope);
  const annotations = {
    [preferLocalAnnotation]: 'true',
    ...declaredNeedOf(scope),
    ...((sharesPod || health !== 'file') && preferReady),
  };
  const unready = (sharesPod || health === 'image') && { publishNotReadyAddresses: true };

  return Object.entries(publishing(ports)).map(([suffix, spec]) =>
    selecting(scope, { name: `${objectNameOf(scope)}-${suffix}`, annotations }, { ...spec, ...unready }),
  );
}

function selecting(scope: Scope, metadata: Service['metadata'], spec: Service['spec']): Service {
  return { apiVersion: 'v1', kind: 'Service', metadata, spec: { ...spec, selector: selectorOf(scope) } };
}

function hasVirtualIp(scope: Scope): boolean {
  const mode = wordOf(at(scope.fields, 'deploy', 'endpoint_mode'));
  if (mode === 'vip' || mode === 'dnsrr') return mode === 'vip';
  if (mode !== undefined) reportField(scope, 'deploy.endpoint_mode', 'is ignored: expected vip or dnsrr');

  return !(isJob(scope) && isAwaited(scope));
}

function virtualIpService(service: string): Service {
  // With two dashes, it could be the prefixed name of a service "vip".
  let name = `${service}---vip`;
  if (name.length > nameLengthMax) {
    const suffix = `-${createHash('sha256').update(service).digest('hex').slice(0, 8)}---vip`;
    name = service.slice(0, nameLengthMax - suffix.length) + suffix;
  }

  // The API allocates no cluster IP without a port.
  const spec = { ports: [{ name: 'all', port: 1, protocol: 'TCP' }] };
  return { apiVersion: 'v1', kind: 'Service', metadata: { name, annotations: { [virtualIpOfAnnotation]: service } }, spec };
}

/** A program may bind to its own name. Replicas find each other by it, but a health check must never reach another pod. */
function ownNamesOf(scope: Scope, { services, names, scoped, shared }: Aliases): string[] {
  const checked = new Set(healthTestOf(scope).flatMap((word) => word.toLowerCase().split(/[^\w.-]+/)));

  const all = new Set([scope.name, ...services, ...names, ...scoped]);
  const unshared = isSingle(scope) ? all.difference(new Set(shared)) : new Set();
  return [...all].filter((name) => checked.has(name) || unshared.has(name));
}

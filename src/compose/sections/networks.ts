/** `networks`, `network_mode`, `links` and `container_name`: who reaches whom, and by which names. */
import type { NetworkPolicy } from '../../machinery/kind-types.ts';
import { hostName, projectLabel, serviceLabel } from '../names.ts';
import type { Project } from '../reading/project.ts';
import { type Fields, fieldsOf, isText, isTrue, itemsOf, pairsOf, stringOf, wordOf } from '../value.ts';
import type { Published } from './ports.ts';
import { notCarried, type Scope, tellOthers } from './scope.ts';

function networksOf({ fields }: Fields): string[] {
  if (wordOf(fields.get('network_mode')) === 'none') return [];
  const named = [...pairsOf(fields.get('networks')).keys()];
  return named.length > 0 ? named : ['default'];
}

/** Undefined when all services may reach it, and it them. */
export function policyOf(scope: Scope, published: readonly Published[]): NetworkPolicy | undefined {
  const { project, service, name } = scope;
  const own = networksOf(project.services.get(service)!);
  const near = [...project.services].filter(([, other]) => networksOf(other).some((network) => own.includes(network)));
  const isInternal = own.every((network) => isTrue(fieldsOf(project.networks.get(network)).get('internal')));
  if (near.length === project.services.size && !isInternal) return undefined;
  const neighbours = {
    podSelector: {
      matchLabels: { [projectLabel]: project.name },
      matchExpressions: [{ key: serviceLabel, operator: 'In', values: near.map(([other]) => hostName(other)) }],
    },
  };
  const dns = { ports: (['UDP', 'TCP'] as const).map((protocol) => ({ port: 53, protocol })) };
  const isAlone = near.length === 0;
  const ingress = [
    ...(isAlone ? [] : [{ from: [neighbours] }]),
    ...(published.length > 0 ? [{ ports: published.map(({ target, protocol }) => ({ port: target, protocol })) }] : []),
  ];
  return {
    apiVersion: 'networking.k8s.io/v1',
    kind: 'NetworkPolicy',
    metadata: { name },
    spec: {
      podSelector: { matchLabels: { [projectLabel]: project.name, [serviceLabel]: name } },
      policyTypes: isInternal ? ['Ingress', 'Egress'] : ['Ingress'],
      ingress: ingress as NonNullable<NetworkPolicy['spec']>['ingress'],
      ...(isInternal && { egress: isAlone ? [] : [{ to: [neighbours] }, dns] }),
    },
  } as NetworkPolicy;
}

/** Further names of services: by `aliases`, `container_name` and `links`. */
export function aliasesOf(scopes: readonly Scope[]): Map<string, string> {
  const found = new Map<string, string>();
  const taken = new Set(scopes.map(({ name }) => name));
  const add = (alias: string, name: string) => {
    // Other names can be no host names here, and those with a dot are of a domain.
    if (alias === hostName(alias) && !taken.has(alias)) found.set(alias, name);
  };
  for (const scope of scopes) {
    const { fields, name } = scope;
    const container = wordOf(fields.get('container_name'));
    if (container !== undefined) add(container, name);
    for (const [network, value] of pairsOf(fields.get('networks'))) {
      if (isText(value)) continue;
      tellOthers(scope, value, `networks.${network}`, ['aliases', 'priority']);
      for (const alias of itemsOf(fieldsOf(value).get('aliases'))) add(stringOf(alias), name);
    }
    for (const link of itemsOf(fields.get('links'))) {
      const [service = '', alias = service] = stringOf(link).split(':');
      add(alias, hostName(service));
    }
    if (scope.service.toLowerCase() !== name) {
      const text = `is reachable only as ${name}: Service names must be valid DNS labels`;
      scope.tell({ place: scope.place, of: `services.${scope.service}`, text });
    }
  }
  return found;
}

export function tellNetworks({ networks }: Project, tell: Scope['tell']): void {
  for (const [name, value] of networks) {
    for (const [key, one] of fieldsOf(value)) {
      if (!['internal', 'name', 'driver', 'external', 'attachable', 'labels'].includes(key) && !key.startsWith('x-'))
        tell({ place: one.place, of: `networks.${name}.${key}`, text: notCarried });
    }
  }
}

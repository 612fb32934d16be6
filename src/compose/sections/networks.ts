/** `networks`, `network_mode`, `links` and `container_name`: connectivity and DNS names. */
import { createHash } from 'node:crypto';
import type { NetworkPolicy } from '../../machinery/kinds/kind-types.ts';
import { isQualifiedName } from '../../machinery/values/names.ts';
import { hostName, networkLabelPrefix, projectLabel, serviceLabel } from '../names.ts';
import type { Project } from '../reading/project.ts';
import { externalOf, fieldsOf, isText, isTrue, itemsOf, pairsOf, stringOf, type Value, wordOf } from '../value.ts';
import type { Published } from './ports.ts';
import {
  objectNameOf,
  oncePerProject,
  refuse,
  reportKey,
  reportOtherKeys,
  reportUnknownKeys,
  type Scope,
  selectorOf,
} from './scope.ts';

function networksOf({ fields }: Pick<Scope, 'fields'>): string[] {
  if (wordOf(fields.get('network_mode')) === 'none') return [];
  const named = [...pairsOf(fields.get('networks')).keys()];
  return named.length > 0 ? named : ['default'];
}

/** One label per network, using its Docker name, so that other projects in the namespace can join it. */
export function networkLabels({ project, fields }: Scope): Record<string, string> {
  const keys = networksOf({ fields }).map((network) => {
    const external = externalOf(project.networks.get(network));
    const name = external.name ?? (external.isExternal ? network : `${project.prefix}_${network}`);
    const isValid = isQualifiedName(`${networkLabelPrefix}${name}`).length === 0;
    return `${networkLabelPrefix}${isValid ? name : createHash('sha256').update(name).digest('hex').slice(0, 32)}`;
  });
  return Object.fromEntries(keys.map((key) => [key, 'true']));
}

const podsOf = oncePerProject(({ project }) =>
  [...project.services]
    .filter(([service]) => !project.hosts.has(service))
    .map(([service, value]) => ({ name: hostName(service), networks: new Set(networksOf(value)) })),
);

/** Undefined if traffic to and from all services is allowed. */
export function policyOf(scope: Scope, published: readonly Published[]): NetworkPolicy | undefined {
  const { project } = scope;
  const own = new Set(networksOf(scope));
  const pods = podsOf(scope);
  const near = pods.filter(({ networks }) => !networks.isDisjointFrom(own));
  const isInternal = [...own].every((network) => isTrue(fieldsOf(project.networks.get(network)).get('internal')));
  if (near.length === pods.length && !isInternal && !scope.isIsolated) return undefined;
  const neighbours = [
    // Also the project's pods that lack their network labels.
    {
      podSelector: {
        matchLabels: { [projectLabel]: project.name },
        matchExpressions: [{ key: serviceLabel, operator: 'In', values: near.map(({ name }) => name) }],
      },
    },
    ...Object.entries(networkLabels(scope)).map(([key, value]) => ({ podSelector: { matchLabels: { [key]: value } } })),
  ];
  const dns = { ports: (['UDP', 'TCP'] as const).map((protocol) => ({ port: 53, protocol })) };
  const isAlone = near.length === 0;
  const ingress = [
    ...(isAlone ? [] : [{ from: neighbours }]),
    ...(published.length > 0 ? [{ ports: published.map(({ target, protocol }) => ({ port: target, protocol })) }] : []),
  ];
  return {
    apiVersion: 'networking.k8s.io/v1',
    kind: 'NetworkPolicy',
    metadata: { name: objectNameOf(scope) },
    spec: {
      podSelector: { matchLabels: selectorOf(scope) },
      policyTypes: isInternal ? ['Ingress', 'Egress'] : ['Ingress'],
      ingress,
      ...(isInternal && { egress: isAlone ? [] : [{ to: neighbours }, dns] }),
    },
  } as NetworkPolicy;
}

export interface Aliases {
  /** Aliases that each get a Service, so that Ingresses and other namespaces can use them. */
  services: string[];
  /** Aliases that exist only in cluster DNS. */
  names: string[];
  /** Names that another project has, too. Only this project's pods resolve them to this service. */
  scoped: string[];
  /** Those of the above that another service of the project has, too. */
  shared: string[];
}

/** Returns each service's aliases, keyed by object name. */
export function aliasesOf(scopes: readonly Scope[]): Map<string, Aliases> {
  const found = new Map(scopes.map(({ name }) => [name, new Map<string, { mayBeService: boolean }>()]));
  const byName = new Map(scopes.map((scope) => [scope.name, scope]));
  for (const scope of scopes) {
    const { fields, name, service, project } = scope;
    const add = (value: Value | undefined, key: string, alias = wordOf(value), of = name) => {
      if (!value || alias === undefined) return;
      if (!/^[\w-]{1,63}(\.[\w-]{1,63})*$/.test(alias)) return reportKey(scope, value, key, `${alias} is not a valid DNS name`);
      const owner = byName.get(alias.toLowerCase());
      if (owner && owner.pod !== byName.get(of)?.pod)
        reportKey(scope, value, key, `${alias} resolves only to the service ${owner.service}`);
      const own = found.get(of);
      const mayBeService = key !== 'hostname' && alias === hostName(alias);
      if (!own?.get(alias.toLowerCase())?.mayBeService) own?.set(alias.toLowerCase(), { mayBeService });
    };
    const implicit = [service, ...(fields.has('container_name') ? [] : [`${project.prefix}-${service}-1`])];
    for (const alias of implicit) found.get(name)!.set(alias.toLowerCase(), { mayBeService: false });
    for (const key of ['container_name', 'hostname']) add(fields.get(key), key);
    for (const [network, value] of pairsOf(fields.get('networks'))) {
      if (isText(value)) continue;
      reportUnknownKeys(scope, value, `networks.${network}`, ['aliases', 'priority']);
      for (const alias of itemsOf(fieldsOf(value).get('aliases'))) add(alias, `networks.${network}.aliases`);
    }
    for (const link of itemsOf(fields.get('links'))) {
      const [target = '', alias = target] = stringOf(link).split(':');
      add(link, 'links', alias, hostName(target));
    }
  }
  const uses = Map.groupBy(
    [...found.values()].flatMap((own) => [...own.keys()]),
    (alias) => alias,
  );
  const isShared = (alias: string) => uses.get(alias)!.length > 1;
  return new Map(
    scopes.map((scope) => {
      const all = [...found.get(scope.name)!].filter(([alias]) => !found.has(alias));
      const scoped = [scope.name, ...all.map(([alias]) => alias)].filter((name) => scope.naming.isPrefixed('Service', name));
      const own = all.filter(([alias]) => !scope.naming.isPrefixed('Service', alias));
      const services = own.filter(([alias, { mayBeService }]) => mayBeService && !isShared(alias)).map(([alias]) => alias);
      const names = own.filter(([alias, { mayBeService }]) => !mayBeService || isShared(alias)).map(([alias]) => alias);
      return [scope.name, { services, scoped, names, shared: all.map(([alias]) => alias).filter(isShared) }];
    }),
  );
}

export function checkNetworkMode(scope: Scope): void {
  const value = scope.fields.get('network_mode');
  const mode = wordOf(value);
  if (!value || mode === undefined || scope.project.hosts.has(scope.service)) return;
  // Its traffic would bypass the VPN that it is meant to use.
  if (/^(service|container):/.test(mode))
    refuse(scope, value, 'network_mode', `${mode} is no active service of this project; move both into one Compose file`);
  else if (!['host', 'none', 'bridge', 'default'].includes(mode)) reportKey(scope, value, 'network_mode');
}

export function reportNetworks({ networks }: Project, report: Scope['report']): void {
  for (const [name, value] of networks) {
    const fields = fieldsOf(value);
    const driver = ['bridge', 'overlay'].includes(wordOf(fields.get('driver')) ?? 'bridge') ? ['driver'] : [];
    reportOtherKeys(report, fields, `networks.${name}`, ['internal', 'name', 'external', 'attachable', ...driver]);
  }
}

/** A pod's node placement, network and host names. `members` are its services, the network owner first. */

import type { PodSpec } from '../../machinery/kinds/types.ts';
import { type ComposeOptions, isHostName } from '../../machinery/pods/compose-options.ts';
import { isDns1123Label, isDns1123Subdomain } from '../../machinery/values/names.ts';
import { hostEntries } from '../reading/merging.ts';
import { itemsOf, stringOf, wordOf } from '../value.ts';
import { secondsOf } from './health.ts';
import { at, isOnHost, reportField, reportKey, reportUnknownKeys, type Scope } from './scope.ts';
import type { Shape } from './workload.ts';

const constraint = /^node\.(?:hostname|labels\.([^\s=]+))\s*==\s*(\S+)$/;
const otherConstraint = 'is ignored: only node.hostname == NAME and node.labels.KEY == VALUE are supported';

export function nodeSelectorOf(members: readonly Scope[]): Pick<PodSpec, 'nodeSelector'> {
  const selector: Record<string, string> = {};
  for (const scope of members) {
    const { fields } = scope;
    for (const item of itemsOf(at(fields, 'deploy', 'placement', 'constraints'))) {
      const [, label = 'kubernetes.io/hostname', value] = constraint.exec(stringOf(item)) ?? [];
      if (value === undefined) reportKey(scope, item, 'deploy.placement.constraints', otherConstraint);
      else selector[label] = value;
    }
    reportUnknownKeys(scope, at(fields, 'deploy', 'placement'), 'deploy.placement', ['constraints']);
    const platform = wordOf(fields.get('platform'));
    const architecture = /^linux\/(amd64|arm64)/.exec(platform ?? '')?.[1];
    if (architecture) selector['kubernetes.io/arch'] = architecture;
    else if (platform) reportField(scope, 'platform', 'is ignored: expected linux/amd64 or linux/arm64');
  }
  return Object.keys(selector).length > 0 ? { nodeSelector: selector } : {};
}

export function placementAndNetworkOf(members: readonly Scope[], shape: Shape): Partial<PodSpec> {
  const [host, ...guests] = members as [Scope, ...Scope[]];
  const texts = (key: string) => [...new Set(members.flatMap(({ fields }) => itemsOf(fields.get(key)).map(stringOf)))];
  const [searches, options] = [texts('dns_search'), texts('dns_opt')];
  // As in Compose, the cluster DNS must be queried first, since only it resolves the other services.
  for (const scope of members) reportField(scope, 'dns', "is ignored: external names are resolved by the node's DNS servers");
  for (const scope of guests) {
    for (const key of ['hostname', 'networks']) reportField(scope, key, `is that of ${host.service}, whose network it uses`);
  }
  const hostAliases = members.flatMap(extraHostsOf).filter(({ ip }) => ip !== nodeAddress);
  const graces = members.flatMap(({ fields }) => secondsOf(fields.get('stop_grace_period')) ?? []);
  return {
    ...hostnameOf(host, shape),
    ...(isOnHost(host) && { hostNetwork: true, dnsPolicy: 'ClusterFirstWithHostNet' }),
    ...(hostAliases.length > 0 && { hostAliases }),
    ...(graces.length > 0 && { terminationGracePeriodSeconds: Math.max(...graces) }),
    ...(searches.length + options.length > 0 && {
      dnsConfig: {
        ...(searches.length > 0 && { searches }),
        ...(options.length > 0 && { options: options.map(optionOf) }),
      },
    }),
  };
}

const isPlainHostname = (name: string) => isHostName(name) && isDns1123Subdomain(name).length === 0;

function hostnameOf(scope: Scope, { kind }: Shape): Pick<PodSpec, 'hostname' | 'hostnameOverride'> {
  const hostname = wordOf(scope.fields.get('hostname'));
  if (hostname === undefined) return {};
  if (isOnHost(scope)) reportField(scope, 'hostname', "is ignored: on the host network, a pod has the node's name");
  else if (!isHostName(hostname)) reportField(scope, 'hostname', 'is ignored: not a valid host name');
  const isLabel = isDns1123Label(hostname).length === 0;
  if (isOnHost(scope)) return isLabel ? { hostname } : {};
  // A StatefulSet's controller overwrites `hostname`.
  if (isLabel && kind !== 'StatefulSet') return { hostname };
  return isPlainHostname(hostname) ? { hostnameOverride: hostname } : {};
}

/** Names that the pod spec has no field for. */
export function nameOptions(scope: Scope): Pick<ComposeOptions, 'hostname' | 'nodeAliases'> {
  const hostname = wordOf(scope.fields.get('hostname'));
  return {
    hostname: isHostName(hostname) && !isPlainHostname(hostname) ? hostname : undefined,
    nodeAliases: extraHostsOf(scope).find(({ ip }) => ip === nodeAddress)?.hostnames,
  };
}

const nodeAddress = 'host-gateway';

/** The API wants one entry for each address. */
function extraHostsOf(scope: Scope): { ip: string; hostnames: string[] }[] {
  const found = new Map<string, Set<string>>();
  for (const item of hostEntries(scope.fields.get('extra_hosts'))) {
    const text = stringOf(item);
    const split = text.indexOf(text.includes('=') ? '=' : ':');
    const host = text.slice(0, split).toLowerCase();
    const [isName, isSubdomain] = [isHostName(host), isDns1123Subdomain(host).length === 0];
    for (const address of text.slice(split + 1).split(',')) {
      const ip = address.replace(/^\[|\]$/g, '');
      const isValid = split > 0 && (ip === nodeAddress ? isName : isSubdomain);
      if (isValid) found.set(ip, (found.get(ip) ?? new Set<string>()).add(host));
      else reportKey(scope, item, 'extra_hosts', 'is ignored: expected HOST=ADDRESS, with only a-z, 0-9, - and . in HOST');
    }
  }
  return [...found].map(([ip, hosts]) => ({ ip, hostnames: [...hosts] }));
}

function optionOf(text: string): { name: string; value?: string } {
  const [name = '', value] = text.split(':');
  return { name, ...(value !== undefined && { value }) };
}

/** The machines on which the pods of a service may run, and the network and names that they see there. */
import type { PodSpec } from '../../machinery/types.ts';
import { itemsOf, pairsOf, stringOf, wordOf } from '../value.ts';
import { secondsOf } from './health.ts';
import { at, type Scope, tellOf, tellOthers } from './scope.ts';

const constraint = /^node\.(?:hostname|labels\.(\S+?))\s*==\s*(\S+)$/;

export function nodeSelectorOf(scope: Scope): Pick<PodSpec, 'nodeSelector'> {
  const { fields } = scope;
  const selector: Record<string, string> = {};
  for (const item of itemsOf(at(fields, 'deploy', 'placement', 'constraints'))) {
    const [, label = 'kubernetes.io/hostname', value] = constraint.exec(stringOf(item)) ?? [];
    if (value === undefined) tellOf(scope, item, 'deploy.placement.constraints');
    else selector[label] = value;
  }
  tellOthers(scope, at(fields, 'deploy', 'placement'), 'deploy.placement', ['constraints']);
  const platform = /^linux\/(amd64|arm64)/.exec(wordOf(fields.get('platform')) ?? '')?.[1];
  if (platform) selector['kubernetes.io/arch'] = platform;
  return Object.keys(selector).length > 0 ? { nodeSelector: selector } : {};
}

export function surroundingsOf(scope: Scope): Partial<PodSpec> {
  const { fields } = scope;
  const texts = (key: string) => itemsOf(fields.get(key)).map(stringOf);
  const [searches, options] = [texts('dns_search'), texts('dns_opt')];
  const servers = fields.get('dns');
  // Like Compose's own, the cluster's DNS must be asked first, since only it knows the other services.
  if (servers) tellOf(scope, servers, 'dns', "is ignored: external names are resolved by the node's DNS servers");
  const hostAliases = [...pairsOf(fields.get('extra_hosts'), /[:=]/)].flatMap(([host, value]) => {
    const ip = stringOf(value).replace(/^\[|\]$/g, '');
    if (ip === 'host-gateway') tellOf(scope, value, 'extra_hosts', `is ignored for ${host}: host-gateway is not supported`);
    return ip === 'host-gateway' ? [] : [{ ip, hostnames: [host] }];
  });
  const hostname = wordOf(fields.get('hostname'));
  const grace = secondsOf(fields.get('stop_grace_period'));
  const isOnHost = wordOf(fields.get('network_mode')) === 'host';
  return {
    ...(hostname && /^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/.test(hostname) && { hostname }),
    ...(isOnHost && { hostNetwork: true, dnsPolicy: 'ClusterFirstWithHostNet' }),
    ...(hostAliases.length > 0 && { hostAliases }),
    ...(grace !== undefined && { terminationGracePeriodSeconds: grace }),
    ...(searches.length + options.length > 0 && {
      dnsConfig: {
        ...(searches.length > 0 && { searches }),
        ...(options.length > 0 && { options: options.map(optionOf) }),
      },
    }),
  };
}

function optionOf(text: string): { name: string; value?: string } {
  const [name = '', value] = text.split(':');
  return { name, ...(value !== undefined && { value }) };
}

/** Finds the DNS records and the addresses that route clients to a node, and so break when it leaves. */
import { isIP } from 'node:net';
import { forEachConcurrently } from '../../../lib/async/promises.ts';
import { errorCode } from '../../../lib/errors.ts';
import { canonicalIp } from '../../../lib/net/addresses.ts';
import type { Client } from '../../../machinery/client/client.ts';
import { keyOf } from '../../../machinery/client/informer-cache.ts';
import type { KubeObject, Node } from '../../../machinery/kinds/types.ts';
import * as r from '../../../machinery/resources/resources.ts';
import { ifFound } from '../../../machinery/values/status.ts';
import { listed } from '../../../machinery/values/words.ts';
import { gateways, listenerSets, routeResources } from '../../../routing/gateway/resources.ts';

/** The IP addresses of a name. Rejects with the errors of `dns.lookup`. */
export type Resolve = (name: string) => Promise<readonly string[]>;

/** A host name or an IP address, and what is served there or points to it. */
interface Use {
  host: string;
  by: string;
}

/** The system's resolver takes few lookups at a time. */
const lookupsMax = 8;
/** More users of one address are only counted. */
const namedMax = 10;

export const ipsOf = ({ status }: Node): string[] =>
  (status?.addresses ?? []).flatMap(({ address }) => canonicalIp(address) ?? []);

export const hostOf = (url: string): string => new URL(url).hostname.replace(/^\[|\]$/g, '');

/** One line for each name and address. `apiUrl`: the server of the user's kubeconfig. */
export async function routesTo(node: Node, client: Client, apiUrl: string, resolve: Resolve): Promise<string[]> {
  const ips = ipsOf(node);
  const own = (addresses: readonly string[]) => addresses.filter((address) => ips.includes(canonicalIp(address) ?? ''));
  const uses = [{ host: hostOf(apiUrl), by: 'the server of your kubeconfig' }, ...(await usesIn(client))];
  const lines: string[] = [];
  const unchecked: string[] = [];

  await forEachConcurrently([...Map.groupBy(uses, ({ host }) => host)], lookupsMax, async ([host, users]) => {
    const by = listed([...new Set(users.map(({ by }) => by))], 'and', namedMax);
    if (isIP(host)) return void lines.push(...own([host]).map((ip) => `the address ${ip}: ${by}`));
    try {
      // A name that has no record of its own gets the wildcard's.
      const found = own(await resolve(host.replace('*', 'kontiki-wildcard')));
      if (found.length > 0) lines.push(`the DNS record ${host} → ${listed(found)}: ${by}`);
    } catch (error) {
      if (errorCode(error) !== 'ENOTFOUND') unchecked.push(host);
    }
  });

  return [
    ...lines.sort(),
    ...(unchecked.length > 0 ? [`perhaps ${listed(unchecked.sort(), 'and', namedMax)}: the DNS lookup failed`] : []),
    ...(ips.length > 0 ? [`any other DNS record, port forward, load balancer or kubeconfig with ${listed(ips, 'or')}`] : []),
  ];
}

async function usesIn(client: Client): Promise<Use[]> {
  /** The Gateway API's kinds may not be installed. */
  async function of<T extends KubeObject>(resource: r.Resource<T>, hostsOf: (object: T) => readonly (string | undefined)[]) {
    const objects = (await ifFound(client.list(resource)))?.items ?? [];
    return objects.flatMap((one) => hostsOf(one).flatMap((host) => (host ? { host, by: `${resource.kind} ${keyOf(one)}` } : [])));
  }

  const uses = await Promise.all([
    of(r.services, ({ metadata, spec, status }) => [
      ...(status?.loadBalancer?.ingress ?? []).map(({ ip }) => ip),
      ...(spec?.externalIPs ?? []),
      spec?.loadBalancerIP,
      spec?.externalName,
      ...(metadata.annotations?.['external-dns.alpha.kubernetes.io/hostname']?.split(/\s*,\s*/) ?? []),
    ]),
    of(r.ingresses, ({ spec, status }) => [
      ...(spec?.rules ?? []).map(({ host }) => host),
      ...(spec?.tls ?? []).flatMap(({ hosts = [] }) => hosts),
      ...(status?.loadBalancer?.ingress ?? []).map(({ ip }) => ip),
    ]),
    of(gateways, ({ spec, status }) => [
      ...spec.listeners.map(({ hostname }) => hostname),
      ...[...(spec.addresses ?? []), ...(status?.addresses ?? [])].map(({ value }) => value),
    ]),
    of(listenerSets, ({ spec }) => spec.listeners.map(({ hostname }) => hostname)),
    ...routeResources.map((resource) => of(resource, ({ spec }) => spec.hostnames ?? [])),
    of(r.persistentVolumes, ({ spec }) => [spec?.nfs?.server]),
  ]);
  return uses.flat();
}

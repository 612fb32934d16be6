/** Whether the ports that a project publishes are free. */

import type { Converted } from '../../compose/convert.ts';
import { projectLabel, serviceLabel } from '../../compose/names.ts';
import { hostPort } from '../../lib/net/addresses.ts';
import type { KubeObject, Service } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import { isReason } from '../../machinery/values/status.ts';
import { type Api, failed } from '../session.ts';
import { podsOf } from './containers.ts';

const publishedIn = (objects: readonly KubeObject[]) =>
  (objects as Service[]).filter(({ spec }) => spec?.type === 'LoadBalancer');
const addressesOf = ({ status }: Service) => (status?.loadBalancer?.ingress ?? []).map(({ ip }) => ip);

/** Fails before anything is changed if another Service has one of the ports on the nodes' own IP addresses. */
export async function refuseTakenPorts({ client, namespace }: Api, project: string, objects: readonly KubeObject[]) {
  const wanted = publishedIn(objects).flatMap(({ spec }) => spec?.ports ?? []);
  if (wanted.length === 0) return;
  const lists = await Promise.all([client.list(r.services, {}), client.list(r.nodes, {})]).catch((error: unknown) => {
    // Such a user sees the conflict in the Service's Event instead.
    if (!isReason(error, 'Forbidden')) throw error;
  });
  if (!lists) return;
  const [services, nodes] = lists;
  const ofNodes = new Set(nodes.items.flatMap(({ status }) => status?.addresses ?? []).map(({ address }) => address));
  const lines = publishedIn(services.items).flatMap((other) => {
    const { metadata, spec } = other;
    const isOwn = metadata.namespace === namespace && metadata.labels?.[projectLabel] === project;
    if (isOwn || metadata.deletionTimestamp || !addressesOf(other).some((ip = '') => ofNodes.has(ip))) return [];
    const taken = wanted.filter(({ port, protocol }) =>
      spec?.ports?.some((one) => one.port === port && one.protocol === protocol),
    );
    const holder = `the Service ${metadata.namespace}/${metadata.name}`;
    return taken.map(({ port, protocol }) => `port ${port}/${protocol} is already allocated to ${holder}`);
  });
  if (lines.length > 0) throw failed(`nothing was changed:\n${lines.join('\n')}`);
}

export interface Unpublished {
  name: string;
  service: string;
  /** Undefined: the cluster has not decided yet. */
  problem: string | undefined;
}

/** Those Services among `objects` that have no external address. */
export async function unpublished({ client, namespace }: Api, objects: readonly KubeObject[]): Promise<Unpublished[]> {
  const found = publishedIn(objects).map(async ({ metadata: { name, labels } }): Promise<Unpublished[]> => {
    const service = await client.get(r.services, name, { namespace });
    if (addressesOf(service).length > 0) return [];
    const fieldSelector = `involvedObject.uid=${service.metadata.uid},reason=SyncLoadBalancerFailed`;
    const { items } = await client.list(r.events, { namespace, fieldSelector });
    return [{ name, service: labels![serviceLabel]!, problem: items.at(-1)?.message }];
  });
  return (await Promise.all(found)).flat();
}

/** Where clients reach each published port: at the nodes' addresses, or at one of the pool. */
export async function publishedAddresses({ client, namespace }: Api, objects: readonly KubeObject[]) {
  const found = publishedIn(objects).map(async ({ metadata: { name, labels } }) => {
    const service = await client.get(r.services, name, { namespace });
    const ips = addressesOf(service).flatMap((ip) => ip ?? []);
    return (service.spec?.ports ?? []).map(({ port, protocol = 'TCP' }) => ({
      service: labels![serviceLabel]!,
      addresses: ips.map((ip) => `${hostPort(ip, port)}/${protocol.toLowerCase()}`),
    }));
  });
  return (await Promise.all(found)).flat().filter(({ addresses }) => addresses.length > 0);
}

/** The Services that also respond at other addresses than those of the nodes with their pods. */
export async function forwardedServices(api: Api, { project, objects }: Converted): Promise<string[]> {
  const pods = await podsOf(api, project);
  const found = publishedIn(objects).map(async ({ metadata: { name }, spec }) => {
    const service = await api.client.get(r.services, name, { namespace: api.namespace });
    const own = pods.filter(({ metadata }) => metadata.labels?.[serviceLabel] === spec?.selector?.[serviceLabel]);
    const direct = own.flatMap(({ status }) => status?.hostIPs ?? []).map(({ ip }) => ip);
    const isForwarded = addressesOf(service).some((ip = '') => !direct.includes(ip));
    return isForwarded && service.spec?.externalTrafficPolicy !== 'Local' ? [name] : [];
  });
  return (await Promise.all(found)).flat();
}

/**
 * Maintains the endpoints of the selectorless `kubernetes` Service in `default`: the nodes that serve the API. Pods reach the API
 * through it, so it tracks live peers within seconds. Also notes the API's VIP on the Service, so that no node forwards it elsewhere.
 */

import { isIPv6 } from 'node:net';
import type { NewObject } from '../../machinery/client/client.ts';
import type { KubeObject, Service } from '../../machinery/kinds/types.ts';
import { apiAddressAnnotation } from '../../machinery/network/address-holders.ts';
import { managedByLabel, serviceNameLabel } from '../../machinery/network/slice-labels.ts';
import * as r from '../../machinery/resources/resources.ts';
import { settingsName } from '../../machinery/settings/cluster-settings.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { unless } from '../../machinery/values/status.ts';
import type { ApiAddress, Controller, ControllerContext } from '../context.ts';
import { skipMirrorLabel } from '../endpointslice-mirroring/plan.ts';
import { queueController, throwIfFailed, writeAll } from '../queue-controller.ts';

const namespace = 'default';
const name = 'kubernetes';
const key = `${namespace}/${name}`;
const recheckMs = 5_000;

/** The desired addresses of the Service. `present`: its current ones. Pure. */
export function servingAddresses(addresses: readonly ApiAddress[], present: readonly string[]): readonly ApiAddress[] {
  const serving = addresses.filter(({ ip, state }) => state === undefined || (state === 'restarts' && present.includes(ip)));
  // An empty serving set may be wrong, so use all addresses.
  return serving.length > 0 ? serving : addresses;
}

/** The two objects for these addresses, sorted and without duplicates. Pure. */
export function planApiEndpoints(addresses: readonly ApiAddress[], portName: string) {
  const sorted = [...new Map(addresses.map((each) => [`${each.ip} ${each.port}`, each])).values()];
  sorted.sort((a, b) => a.port - b.port || (a.ip < b.ip ? -1 : 1));
  const ports = [...new Set(sorted.map(({ port }) => port))];
  const subsets = ports.map((port) => ({
    addresses: sorted.filter((each) => each.port === port).map(({ ip }) => ({ ip })),
    ports: [{ name: portName, port, protocol: 'TCP' }],
  }));
  // A slice has a single set of ports: that of the first address, which normally all share.
  const inSlice = sorted.filter(({ port }) => port === ports[0]);
  const slice = {
    addressType: inSlice[0] && isIPv6(inSlice[0].ip) ? 'IPv6' : 'IPv4',
    endpoints: inSlice.map(({ ip }) => ({ addresses: [ip], conditions: { ready: true } })),
    ports: ports.slice(0, 1).map((port) => ({ name: portName, port, protocol: 'TCP' })),
  };
  return { subsets, slice };
}

export function kubernetesServiceController(context: ControllerContext): Controller {
  const { client, services, nodes, nodeHealth, options } = context;
  const endpoints = context.informer(r.endpoints);
  const slices = context.informer(r.endpointSlices);
  const settings = context.informer(r.clusterSettings);
  const controller = queueController(context, {
    name: 'kubernetes-service',
    concurrency: 1,
    reconcile,
    start: () => {
      controller.queue.add(key);
      return nodeHealth.onChange(() => controller.queue.add(key));
    },
  });
  const onObject = ({ object }: { object: { metadata: { name: string; namespace?: string } } }) => {
    if (object.metadata.name === name && object.metadata.namespace === namespace) controller.queue.add(key);
  };
  services.onChange(onObject);
  endpoints.onChange(onObject);
  slices.onChange(onObject);
  settings.onChange(() => controller.queue.add(key));
  nodes.onChange(({ type }) => type !== 'updated' && controller.queue.add(key));

  async function reconcile(_: string, signal: AbortSignal): Promise<void> {
    controller.queue.addAfter(key, recheckMs);
    const addresses = await options.apiAddresses();
    const service = services.get(namespace, name);
    // No addresses means that this peer has just started. Keep the existing endpoints.
    if (!service || addresses.length === 0) return;
    const present = slices.get(namespace, name)?.endpoints?.flatMap((endpoint) => endpoint.addresses) ?? [];
    const { subsets, slice } = planApiEndpoints(servingAddresses(addresses, present), service.spec?.ports?.[0]?.name ?? 'https');
    const writes = [() => writeEndpoints(subsets, signal), () => writeSlice(slice, signal), () => writeVip(service, signal)];
    const errors = await writeAll(writes, (write) => write());
    throwIfFailed(errors, 'failed to update the endpoints of the kubernetes Service', {});
  }

  async function writeVip({ metadata }: Service, signal: AbortSignal): Promise<void> {
    const vip = (settings.get(undefined, settingsName)?.spec?.api as { sharedAddress?: string } | undefined)?.sharedAddress;
    if (metadata.annotations?.[apiAddressAnnotation] === vip) return;
    const patch = { metadata: { annotations: { [apiAddressAnnotation]: vip ?? null } } };
    await client.patch(r.services, name, 'merge', patch, { namespace, signal });
  }

  async function writeEndpoints(subsets: ReturnType<typeof planApiEndpoints>['subsets'], signal: AbortSignal): Promise<void> {
    const existing = endpoints.get(namespace, name);
    // There is a slice already.
    const labels = { ...existing?.metadata.labels, [skipMirrorLabel]: 'true' };
    if (existing && sameJson(existing.subsets ?? [], subsets) && sameJson(existing.metadata.labels, labels)) return;
    if (existing)
      await client.update(r.endpoints, { ...existing, metadata: { ...existing.metadata, labels }, subsets }, { signal });
    else await create(r.endpoints, { metadata: { name, namespace, labels }, subsets }, signal);
  }

  async function writeSlice(content: ReturnType<typeof planApiEndpoints>['slice'], signal: AbortSignal): Promise<void> {
    const existing = slices.get(namespace, name);
    const { addressType, ...rest } = content;
    if (existing && sameJson(existing.endpoints, rest.endpoints) && sameJson(existing.ports, rest.ports)) return;
    const labels = { [serviceNameLabel]: name, [managedByLabel]: 'kontiki' };
    if (existing) await client.update(r.endpointSlices, { ...existing, ...rest }, { signal });
    else await create(r.endpointSlices, { metadata: { name, namespace, labels }, addressType, ...rest }, signal);
  }

  /** Another writer may have created it meanwhile; the watch will deliver it. */
  function create<T extends KubeObject>(resource: r.Resource<T>, object: NewObject<T>, signal: AbortSignal) {
    return unless('AlreadyExists', client.create(resource, object, { namespace, signal }));
  }

  return controller;
}

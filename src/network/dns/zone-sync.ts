/** Syncs a zone with the cluster's Services, endpoints and CIDRs. */

import { type Informer, type InformerOptions, keyOf, splitKey } from '../../machinery/client/informer.ts';
import type { ServiceCidr } from '../../machinery/kinds/kind-types.ts';
import type { EndpointSlice, Node, Service } from '../../machinery/kinds/types.ts';
import { serviceKeyOf } from '../../machinery/network/slice-labels.ts';
import { checkService, checkSlice } from '../../machinery/network-checks/services.ts';
import * as r from '../../machinery/resources/resources.ts';
import { CheckedInformer } from '../checked-informer.ts';
import type { Zone } from './zone.ts';

const sliceIndex = 'service';

export function nameInformers(common: Pick<InformerOptions<Service>, 'client' | 'clock' | 'random' | 'logger'>): {
  services: Informer<Service>;
  slices: Informer<EndpointSlice>;
} {
  return {
    services: new CheckedInformer({ ...common, resource: r.services, namesOnly: true }, checkService),
    slices: new CheckedInformer({ ...common, resource: r.endpointSlices, namesOnly: true }, checkSlice),
  };
}

/** Must be called before the informers start. */
export function syncNames(
  zone: Pick<Zone, 'set' | 'delete'>,
  services: Informer<Service>,
  slices: Informer<EndpointSlice>,
): void {
  slices.addIndex(sliceIndex, (slice) => [serviceKeyOf(slice)]);
  const changed = new Set<string>();
  const apply = () => {
    for (const key of changed) {
      changed.delete(key);
      const { namespace = '', name } = splitKey(key);
      const service = services.get(namespace, name);
      if (service?.spec) zone.set(service, slices.byIndex(sliceIndex, key));
      else zone.delete(namespace, name);
    }
  };
  // A list reports each slice of a Service, and needs only one update.
  const update = (key: string) => {
    if (changed.size === 0) queueMicrotask(apply);
    changed.add(key);
  };

  services.onChange(({ object }) => update(keyOf(object)));
  slices.onChange(({ object, previous }) => {
    // An EndpointSlice can move to another Service.
    for (const key of new Set([object, previous ?? object].map(serviceKeyOf))) update(key);
  });
}

/** Must be called before the informers start. */
export function syncRanges(zone: Pick<Zone, 'setRanges'>, nodes: Informer<Node>, cidrs: Informer<ServiceCidr>): void {
  let applied = '';
  const update = () => {
    const ranges = [
      ...nodes.list().flatMap(({ spec }) => spec?.podCIDRs ?? []),
      ...cidrs.list().flatMap(({ spec }) => spec?.cidrs ?? []),
    ];
    const text = ranges.sort().join();
    if (text !== applied) zone.setRanges(ranges);
    applied = text;
  };
  // The initial list may report a thousand nodes one by one.
  nodes.onChange(() => nodes.isSynced && update());
  void nodes.synced().then(update);
  cidrs.onChange(update);
}

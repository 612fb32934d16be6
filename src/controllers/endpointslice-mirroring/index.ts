/**
 * Maintains EndpointSlices for the Endpoints that users write for services without a selector, because proxies and DNS only read slices.
 */

import { keyOf, splitKey } from '../../machinery/client/informer.ts';
import { managedByLabel, serviceNameLabel } from '../../machinery/network/slice-labels.ts';
import * as r from '../../machinery/resources/resources.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { unless } from '../../machinery/values/status.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { controllerReference } from '../ownership.ts';
import { queueController } from '../queue-controller.ts';
import { manager, planMirrors } from './plan.ts';

const concurrency = 2;
const mirrorIndex = 'mirrored';

export function endpointSliceMirroringController(context: ControllerContext): Controller {
  const { client, services } = context;
  const endpoints = context.informer(r.endpoints);
  const slices = context.informer(r.endpointSlices);
  const controller = queueController(context, { name: 'endpointslice-mirroring', keysOf: r.endpoints, concurrency, reconcile });
  slices.addIndex(mirrorIndex, ({ metadata: { labels = {}, namespace } }) =>
    labels[managedByLabel] === manager ? [`${namespace}/${labels[serviceNameLabel]}`] : [],
  );
  services.onChange(({ object }) => controller.queue.add(keyOf(object)));
  endpoints.onChange(({ object }) => controller.queue.add(keyOf(object)));
  slices.onChange(({ object: { metadata } }) => {
    const { labels = {}, namespace } = metadata;
    if (labels[managedByLabel] === manager) controller.queue.add(`${namespace}/${labels[serviceNameLabel]}`);
  });

  async function reconcile(key: string, signal: AbortSignal): Promise<void> {
    const { namespace = '', name } = splitKey(key);
    const source = endpoints.get(namespace, name);
    const wanted = planMirrors(services.get(namespace, name), source);
    const existing = new Map(slices.byIndex(mirrorIndex, key).map((slice) => [slice.metadata.name, slice]));
    for (const mirror of wanted) {
      const found = existing.get(mirror.metadata.name);
      existing.delete(mirror.metadata.name);
      if (!found && source) {
        const metadata = { ...mirror.metadata, namespace, ownerReferences: [controllerReference(source, r.endpoints)] };
        await unless('AlreadyExists', client.create(r.endpointSlices, { ...mirror, metadata }, { namespace, signal }));
      } else if (
        found &&
        !(sameJson(found.endpoints ?? [], mirror.endpoints) && sameJson(found.metadata.labels, mirror.metadata.labels))
      ) {
        const metadata = { ...found.metadata, labels: mirror.metadata.labels };
        await client.update(r.endpointSlices, { ...found, metadata, endpoints: mirror.endpoints }, { signal });
      }
    }
    for (const { metadata } of existing.values()) {
      await unless('NotFound', client.delete(r.endpointSlices, metadata.name, { namespace, signal }));
    }
  }

  return controller;
}

/** Maintains the Endpoints of every Service with a selector. Writes are conditional on the version read. */

import { keyOf, splitKey } from '../../machinery/client/informer.ts';
import { candidatesByLabels } from '../../machinery/client/label-index.ts';
import * as r from '../../machinery/resources/resources.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { ifFound, unless } from '../../machinery/values/status.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { queueController } from '../queue-controller.ts';
import { selectorOf, watchServiceBackends } from '../service-backends.ts';
import { unreadyIfUnreachable } from '../unreachable-pods.ts';
import { planEndpoints } from './plan.ts';

export function endpointsController(context: ControllerContext): Controller {
  const { client, services, pods } = context;
  const stored = context.informer(r.endpoints);
  const controller = queueController(context, { name: 'endpoints', keysOf: r.services, concurrency: 4, reconcile });
  const versionStateOf = watchServiceBackends(context, controller.queue);
  stored.onChange(({ object, type }) => {
    // The Endpoints were changed or deleted, or their Service is gone.
    if (type !== 'added' || !services.get(object.metadata.namespace, object.metadata.name)) controller.queue.add(keyOf(object));
  });

  async function reconcile(key: string, signal: AbortSignal): Promise<void> {
    const { namespace = '', name } = splitKey(key);
    const service = services.get(namespace, name);
    const existing = stored.get(namespace, name);
    if (!service) {
      // Endpoints without a service may belong to a user; ours have this label.
      if (existing?.metadata.labels?.['endpoints.kubernetes.io/managed-by'] !== 'endpoint-controller') return;
      await ifFound(client.delete(r.endpoints, name, { namespace, signal }));
      return;
    }
    if (!selectorOf(service) || service.metadata.deletionTimestamp) return;
    const candidates = unreadyIfUnreachable(context, candidatesByLabels(pods, namespace, selectorOf(service)));
    const { subsets, labels, annotations } = planEndpoints(service, candidates, versionStateOf);
    const metadata = { name, namespace, labels, annotations };
    if (!existing) {
      const created = await unless('AlreadyExists', client.create(r.endpoints, { metadata, subsets }, { namespace, signal }));
      // The cache is stale.
      if (!created) controller.queue.retry(key);
      return;
    }
    const unchanged =
      sameJson(existing.subsets ?? [], subsets) &&
      sameJson(existing.metadata.labels ?? {}, labels) &&
      sameJson(existing.metadata.annotations ?? {}, annotations);
    if (unchanged) return;
    await client.update(r.endpoints, { ...existing, metadata: { ...existing.metadata, ...metadata }, subsets }, { signal });
  }

  return controller;
}

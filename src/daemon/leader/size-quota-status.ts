/** Shows a namespace's size in the status of its quotas. The quota controller cannot, since clients do not see stored sizes. */
import { storedList } from '../../api/objects/lookups.ts';
import type { NamespaceSizes } from '../../api/writes/namespace-sizes.ts';
import { Reconciler } from '../../cluster/part.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { ResourceQuota } from '../../machinery/kinds/kind-types.ts';
import { stateBytesQuota } from '../../machinery/pods/quota-usage.ts';
import { resourceQuotas } from '../../machinery/resources/resources.ts';
import { canonicalQuantity } from '../../machinery/values/quantity.ts';
import { ifFound } from '../../machinery/values/status.ts';
import type { StoreReader } from '../../store/types.ts';

const intervalMs = 30_000;

interface Options {
  store: StoreReader;
  sizes: NamespaceSizes;
  client: Client;
  clock: Clock;
  logger: Logger;
}

export function sizeQuotaStatus({ store, sizes, client, clock, logger }: Options): Reconciler {
  async function show({ metadata, spec, status }: ResourceQuota, signal: AbortSignal): Promise<void> {
    const { name, namespace = '' } = metadata;
    if (spec?.hard?.[stateBytesQuota] === undefined) return;

    const size = canonicalQuantity(`${Math.ceil(sizes.stored.objects.of(namespace) / 1024)}Ki`);
    if (status?.used?.[stateBytesQuota] === size) return;

    const patch = { status: { used: { [stateBytesQuota]: size } } };
    await ifFound(client.patch(resourceQuotas, name, 'merge', patch, { namespace, subresource: 'status', signal }));
  }

  return new Reconciler({
    name: 'sizes in quotas',
    clock,
    logger,
    intervalMs,
    async reconcile(signal) {
      // One quota's failure must not keep the others outdated.
      const errors: unknown[] = [];
      for (const quota of storedList<ResourceQuota>(store, 'core/resourcequotas')) {
        await show(quota, signal).catch((error: unknown) => errors.push(error));
      }
      if (errors.length > 0) throw errors[0];
    },
    failure: "failed to write a namespace's size to its quota; retrying",
  });
}

/** Deletes old Events when they near their share of the state's budget, or of a namespace's quota. */
import { bytesToTrim, eventBytesMax, surplusEvents } from '../../api/writes/event-limits.ts';
import { eventsPrefix, type NamespaceSizes, namespaceOfKey } from '../../api/writes/namespace-sizes.ts';
import { sizeQuotaOf } from '../../api/writes/size-quota.ts';
import type { StateBudget } from '../../api/writes/state-budget.ts';
import { Reconciler, type Source } from '../../cluster/part.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { countedSize } from '../../store/counted-size.ts';
import type { ClusterStore } from '../../store/types.ts';
import { deletedAtOnceMax } from './event-expiry.ts';

/** Growth starts a run at once. This one finds a lowered limit. */
const intervalMs = 60_000;

interface Options extends StateBudget {
  store: ClusterStore;
  sizes: NamespaceSizes;
  clock: Clock;
  logger: Logger;
}

export function eventTrimming({ store, sizes, stateUsage, clock, logger }: Options): Reconciler {
  function surplusOfCluster(): number {
    const usage = stateUsage?.();
    if (usage?.limitBytes === undefined) return 0;

    const { total } = sizes.stored.events;
    return bytesToTrim(total, eventBytesMax(usage.limitBytes, usage.usedBytes - total));
  }

  function surplusOf(namespace: string): number {
    const quota = sizes.stored.quotas.byNamespace.has(namespace) && sizeQuotaOf(store.local, namespace);
    return quota ? bytesToTrim(sizes.stored.events.of(namespace), quota.eventBytes) : 0;
  }

  /** Without conditions, or a client that keeps updating its Events could prevent it. */
  async function trim(prefix: string, surplusBytes: number, signal: AbortSignal): Promise<void> {
    if (surplusBytes === 0) return;

    const surplus = surplusEvents(store.list(prefix).records, surplusBytes, countedSize);
    for (let from = 0; from < surplus.length; from += deletedAtOnceMax) {
      const some = surplus.slice(from, from + deletedAtOnceMax);
      await store.write({ conditions: [], operations: some.map(({ key }) => ({ type: 'delete', key })) }, signal);
    }
  }

  // Deferred, because growth is reported while the store applies a write.
  const onSurplus: Source = (run) =>
    sizes.onGrowth((key) => {
      if (surplusOfCluster() > 0 || (key.startsWith(eventsPrefix) && surplusOf(namespaceOfKey(key) ?? '') > 0))
        queueMicrotask(run);
    });

  return new Reconciler({
    name: 'surplus Events',
    clock,
    logger,
    intervalMs,
    watch: [onSurplus],
    async reconcile(signal) {
      for (const namespace of [...sizes.stored.events.byNamespace.keys()]) {
        await trim(`${eventsPrefix}${namespace}/`, surplusOf(namespace), signal);
      }
      await trim(eventsPrefix, surplusOfCluster(), signal);
    },
    failure: 'failed to delete surplus Events; retrying',
  });
}

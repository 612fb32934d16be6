/**
 * Deletes Events an hour after their last write, as Kubernetes does. The leader samples the store's revision each minute and takes an
 * Event's age from that, so a new leader begins after its first hour. Above `eventsMax`, the namespaces with the most Events
 * lose their oldest earlier.
 */
import { surplusEvents } from '../../api/writes/event-limits.ts';
import { eventsPrefix } from '../../api/writes/namespace-sizes.ts';
import { Reconciler } from '../../cluster/part.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { ClusterStore } from '../../store/types.ts';

const ttlMs = 3_600_000;
/** Each pod start creates five, of 1 KB each, and every control-plane node keeps them in memory. */
export const eventsMax = 50_000;
const intervalMs = 60_000;
export const deletedAtOnceMax = 128;

export function eventExpiry({ store, clock, logger }: { store: ClusterStore; clock: Clock; logger: Logger }): Reconciler {
  let samples: { atMs: number; revision: number }[] = [];
  return new Reconciler({
    name: 'expired Events',
    clock,
    logger,
    intervalMs,
    async reconcile(signal) {
      const nowMs = clock.monotonicMs();
      samples.push({ atMs: nowMs, revision: store.revision });
      const last = samples.findLastIndex(({ atMs }) => atMs <= nowMs - ttlMs);
      samples = samples.slice(Math.max(0, last));
      const { records } = store.list(eventsPrefix);
      const revision = last < 0 ? 0 : samples[0]!.revision;
      const { expired = [], recent = [] } = Object.groupBy(records, ({ modRevision }) =>
        modRevision <= revision ? 'expired' : 'recent',
      );
      const old = [...expired, ...surplusEvents(recent, recent.length - eventsMax, () => 1)];
      for (let from = 0; from < old.length; from += deletedAtOnceMax) {
        const some = old.slice(from, from + deletedAtOnceMax);
        // If one has just recurred, the whole batch stays for another minute.
        const conditions = some.map(({ key, modRevision }) => ({ key, modRevision }));
        await store.write({ conditions, operations: some.map(({ key }) => ({ type: 'delete', key })) }, signal);
      }
    },
    failure: 'failed to delete expired Events; retrying',
  });
}

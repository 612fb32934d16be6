/** The control calls of `kontiki manifests prune`. Any control-plane node serves them; the leader does the pruning. */

import { NodeError } from '../../lib/node-error.ts';
import { type Clock, delay } from '../../lib/time/clock.ts';
import type { Handlers } from '../../rpc/table.ts';
import type { ClusterStore } from '../../store/types.ts';
import { confirmationRecord, pruneReport } from './pruning/records.ts';

/** A confirmation that the leader has not picked up in this time is withdrawn. It is below the API's request timeout. */
export const confirmationTimeoutMs = 45_000;
const pollIntervalMs = 200;

const refused = (why: string) => new NodeError('PruneRefused', why);
const outdated = () => refused('nothing was pruned: the list has changed since it was shown. Run the command again');

/** `store` encrypts and decrypts the records. */
export function pruneHandlers(store: ClusterStore, clock: Clock): Handlers<'GET /manifests/prune' | 'POST /manifests/prune'> {
  return {
    'GET /manifests/prune': async (_request, signal) => {
      await store.barrier(signal);
      return pruneReport(store);
    },
    'POST /manifests/prune': async ({ id }, signal) => {
      if (typeof id !== 'string' || id === '') throw refused('the ID of the prune list is required');
      await store.barrier(signal);
      if (pruneReport(store).id !== id) throw outdated();
      const modRevision = (await confirmationRecord.write(store, { id, state: 'requested' }, signal)) ?? 0;
      const endMs = clock.monotonicMs() + confirmationTimeoutMs;
      while (clock.monotonicMs() < endMs) {
        await delay(clock, pollIntervalMs, signal);
        const confirmation = confirmationRecord.get(store);
        if (confirmation?.id !== id) throw refused('another confirmation has superseded this one: see kontiki status');
        if (confirmation.state === 'outdated') throw outdated();
        if (confirmation.state === 'done') return { pruned: confirmation.pruned, failures: confirmation.failures };
      }
      const isWithdrawn = (await confirmationRecord.write(store, undefined, signal, modRevision)) !== undefined;
      throw refused(
        isWithdrawn
          ? 'nothing was pruned: the leader is busy. Run the command again'
          : 'pruning is still in progress: kontiki status shows what is left',
      );
    },
  };
}

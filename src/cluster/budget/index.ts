/** The state's budget in bytes (docs/adr/0092-state-budget.md). src/api/writes/state-budget.ts enforces it. */

import { memberPrefix } from '../../records/cluster-records.ts';
import { TypedRecord } from '../../records/record.ts';
import { membersIn } from '../../records/recorded-members.ts';
import { countedBytes } from '../../store/counted-size.ts';
import { type PartContext, Reconciler, records } from '../part.ts';
import type { SettingsWatcher } from '../settings/node.ts';
import type { StateReplica } from '../state/state-replica.ts';
import { showStateUsage } from './metrics.ts';
import { defaultBudget, mebibyte, nextLimit, type StateUsage } from './plan.ts';

/** The limit that applies without `state.budgetMiB`. */
const limitRecord = new TypedRecord<{ bytes: number }>('/kontiki/state-limit');

const intervalMs = 30_000;

interface Needs extends PartContext {
  state: StateReplica;
  shared: SettingsWatcher;
}

export function budgetPart(node: Needs) {
  const { state, shared, host, logger } = node;
  const { local } = state;
  const onRecords = records(local, memberPrefix, limitRecord.key);

  // Cached, because each write reads the usage.
  const read = () => ({ budget: defaultBudget(membersIn(local)), limitBytes: limitRecord.get(local)?.bytes });
  let byDefault: ReturnType<typeof read> | undefined;
  node.defer(
    onRecords(() => {
      byDefault = undefined;
    }),
  );

  function stateUsage(): StateUsage {
    const usedBytes = countedBytes(local.stats());
    const bytes = shared.now.state.budgetMiB * mebibyte;
    if (bytes > 0) return { usedBytes, budget: { bytes }, limitBytes: bytes };

    byDefault ??= read();
    return { usedBytes, ...byDefault };
  }

  async function reconcile(signal: AbortSignal): Promise<void> {
    const usage = { usedBytes: countedBytes(local.stats()), ...read() };
    const bytes = nextLimit(usage);
    if (bytes !== undefined && bytes !== usage.limitBytes) await limitRecord.write(state.cluster, { bytes }, signal);
  }

  const watch = [onRecords];
  const failure = "failed to record the state's limit; retrying";
  node.whileLeading(() => [
    new Reconciler({ name: "the state's limit", clock: host.alignedClock, logger, intervalMs, watch, reconcile, failure }),
  ]);

  showStateUsage(stateUsage);
  return { stateUsage };
}

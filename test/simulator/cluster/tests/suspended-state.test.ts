/** A node whose state has diverged refuses all reads until its repair, which may take long. */
import '../kernel/index.ts';
import { mock } from 'node:test';
import * as assert from 'uvu/assert';
import { ConsensusStore } from '../../../../src/cluster/state/consensus-store.ts';
import { StateRepair } from '../../../../src/cluster/state/state-repair.ts';
import { test } from '../../../support/uvu.ts';
import { eventually, withCluster } from './story.ts';

test('no periodic task crashes a daemon whose store is suspended', async () => {
  const applied = mock.method(ConsensusStore.prototype, 'notifyApplied');
  // The simulation fails at an uncaught error.
  await withCluster(3, async (cluster) => {
    const stores = new Set(applied.mock.calls.map((call) => call.this as ConsensusStore));
    applied.mock.restore();
    assert.is(stores.size, 3);

    for (const store of stores) store.suspend('its state is wrong');
    await cluster.until(() => false, 90_000);
  });
});

test('no listener crashes a daemon while a repair replaces its state', async () => {
  const reason = mock.getter(StateRepair.prototype, 'reason');
  await withCluster(3, async (cluster) => {
    const repairs = new Set(reason.mock.calls.map((call) => call.this as StateRepair));
    reason.mock.restore();
    assert.is(repairs.size, 3);

    for (const repair of repairs) {
      repair.distrust('its state is wrong');
      await eventually(cluster, () => repair.reason === undefined && cluster.leader);
    }
  });
});

test.run();

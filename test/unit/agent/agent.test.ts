import * as assert from 'uvu/assert';
import { assembleAgent } from '../../../src/agent/agent.ts';
import { networkStartMs } from '../../../src/agent/node-status/node-status-updater.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';

test("an upgrade's trial waits while the pod network starts, even where it runs no pod", async () => {
  const clock = new ManualClock();
  const network = Promise.withResolvers<void>();
  const parts = { start: async () => ({ statusUpdater: { networkStarted: network.promise } }) };
  const agent = await assembleAgent(parts as never, (lifetime) => ({ ...lifetime, clock, cri: {} }) as never);
  let ended = 0;

  void agent.tryPod().then(() => ended++);
  await clock.advance(networkStartMs - 1);
  assert.is(ended, 0);
  await clock.advance(1);
  assert.is(ended, 1);

  network.resolve();
  assert.is(await agent.tryPod(), undefined);
});

test.run();

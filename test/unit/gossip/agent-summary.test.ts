import * as assert from 'uvu/assert';
import { AgentSummary } from '../../../src/gossip/agent-summary.ts';
import { delay } from '../../../src/lib/time/clock.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';
import { heartbeat } from './cluster.ts';

test('an agent is unready while its response is late, and ready when it arrives', async () => {
  const clock = new ManualClock();
  const errors: unknown[] = [];
  const request = (signal: AbortSignal) => delay(clock, 4_000, signal).then(() => heartbeat('a', 1));
  const agent = new AgentSummary({ request, clock, onError: (error) => errors.push(error) });
  agent.start();
  const seen: boolean[] = [];
  for (let second = 1; second <= 11; second++) {
    await clock.advance(1_000);
    seen.push(agent.isReady);
  }
  assert.equal(seen, [false, false, false, true, true, true, true, false, false, false, true]);
  await clock.advance(3_500);
  await agent.stop();
  assert.equal([errors, clock.timers], [[], 0], 'stopping cancels the request');
});

test.run();

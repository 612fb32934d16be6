import * as assert from 'uvu/assert';
import { HealthTable } from '../../../../src/cluster/membership/health-table.ts';
import type { NodeHealthView } from '../../../../src/machinery/nodes/node-health.ts';
import { test } from '../../../support/uvu.ts';

test('a follower gets every change at once, but not the mere heartbeats of live nodes', () => {
  const table = new HealthTable(() => undefined);
  const received: NodeHealthView[][] = [];
  table.onUpdate((views) => received.push(views));

  const alive: NodeHealthView = { nodeName: 'a', verdict: 'alive', agentReady: true, lastHeartbeatMs: 0 };
  for (let second = 0; second < 60; second++) table.update([{ ...alive, lastHeartbeatMs: second * 1_000, syncMs: second }]);
  assert.is(received.splice(0).length, 1);

  const dead: NodeHealthView = { ...alive, verdict: 'dead', lastHeartbeatMs: 59_000 };
  const changes = [
    [{ ...alive, diskLow: true }],
    [alive],
    [{ ...alive, agentReady: false }],
    [dead],
    // The wall clock has jumped.
    [{ ...dead, lastHeartbeatMs: 1_000 }],
    [{ ...dead, fenced: true }],
    [alive, { ...alive, nodeName: 'b' }],
    [alive],
  ];
  for (const views of changes) table.update(views);
  assert.equal(received, changes);
});

test.run();

import * as assert from 'uvu/assert';
import { reachCollector } from '../../../../src/cluster/history/reaches.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import type { HistoryReach } from '../../../../src/rpc/messages/history.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';

test('a node that hangs keeps its last report, until it leaves the control plane', async () => {
  const clock = new ManualClock();
  const reach = { isTruncated: true } as HistoryReach;
  const peers = [{ id: '2', nodeName: 'b' }];
  let requests = 0;
  const request = async () => (requests++ === 0 ? reach : new Promise<never>(() => undefined));
  const collect = reachCollector({ nodeName: 'a', own: () => reach, peers: () => peers, request, clock, logger: silentLogger });
  const nodes = async () => (await collect()).map(({ node }) => node).join();
  assert.equal([await nodes(), await nodes(), requests], ['a,b', 'a,b', 1]);

  await clock.advance(600_000);
  const [late] = await Promise.all([nodes(), clock.advance(1_000)]);
  assert.equal([late, requests], ['a,b', 2]);
  peers.pop();
  assert.is(await nodes(), 'a');
});

test.run();

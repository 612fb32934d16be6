import * as assert from 'uvu/assert';
import { ControllerContext } from '../../../src/controllers/context.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { events } from '../../../src/machinery/resources/resources.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';
import { testClient } from '../api/test-client.ts';
import { FakeHealth } from './cluster.ts';

test("the controllers' Event recorders share one cache, in which each component has its own entries", async () => {
  const client = await testClient({ namespaces: ['n'] });
  const common = {
    client,
    clock: new ManualClock(),
    random: seededRandom(1),
    logger: silentLogger,
    nodeHealth: new FakeHealth(),
  };
  const options = { namespacedResources: [], ownableResources: [], apiAddresses: () => [] };
  const context = new ControllerContext({ ...common, clusterCidr: '10.42.0.0/16', options }, new AbortController().signal);
  const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'web', namespace: 'n', uid: 'u' } };

  for (const component of ['a', 'b', 'a']) {
    context.recorder(component).record(pod, 'Normal', 'Synced', 'synced');
    await context.flushEvents();
  }

  const counts = client.all(events, 'n').map(({ source, count }) => `${source?.component} ${count}`);
  assert.equal(counts.sort(), ['a 2', 'b 1']);
});

test.run();

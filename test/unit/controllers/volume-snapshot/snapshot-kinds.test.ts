import * as assert from 'uvu/assert';
import { ControllerContext } from '../../../../src/controllers/context.ts';
import { SnapshotKinds } from '../../../../src/controllers/volume-snapshot/snapshot-kinds.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { volumeSnapshots } from '../../../../src/machinery/volumes/snapshots.ts';
import { ManualClock, settle } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { testClient } from '../../api/test-client.ts';
import { FakeHealth } from '../cluster.ts';

const { group, resource } = volumeSnapshots;
const name = `${resource}.${group}`;

test('the kind is watched as long as it is defined, and is not polled meanwhile', async () => {
  const clock = new ManualClock();
  const random = seededRandom(1);
  const client = await testClient();
  const spec = { source: { persistentVolumeClaimName: 'data' } };
  const create = (snapshot: string) =>
    client.create(volumeSnapshots, { metadata: { name: snapshot }, spec }, { namespace: 'default' });
  const definition = await client.get(r.customResourceDefinitions, name);
  const define = () => client.put(r.customResourceDefinitions, definition);
  await create('first');
  await client.erase(r.customResourceDefinitions, name);

  const abort = new AbortController();
  const { signal } = abort;
  const common = { client, clock, random, logger: silentLogger, nodeHealth: new FakeHealth(), clusterCidr: '10.42.0.0/16' };
  const options = { namespacedResources: [], ownableResources: [], apiAddresses: () => [] };
  const context = new ControllerContext({ ...common, options }, signal);
  const kinds = new SnapshotKinds(context);
  const { ended } = context.startInformers(signal);
  kinds.start(signal);
  const names = () => kinds.all(volumeSnapshots).map(({ metadata }) => metadata.name);

  await settle();
  assert.equal([names(), clock.timers], [[], 0]);
  await define();
  await settle();
  assert.equal([names(), clock.timers], [['first'], 0]);
  await create('second');
  await settle();
  assert.equal(names(), ['first', 'second']);
  await client.erase(r.customResourceDefinitions, name);
  await settle();
  assert.equal(names(), []);
  await define();
  await settle();
  assert.equal([names(), clock.timers], [['first', 'second'], 0]);
  abort.abort(new Error('end of test'));
  await ended;
  await settle();
  assert.equal(names(), []);
});

test.run();

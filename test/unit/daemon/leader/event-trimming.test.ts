/** A flood of Events in a cluster without quotas. */
import * as assert from 'uvu/assert';
import { eventTrimming } from '../../../../src/daemon/leader/event-trimming.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { countedBytes } from '../../../../src/store/counted-size.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { listeningApi } from '../../api/listening.ts';
import { MemoryCluster } from '../../api/memory-cluster.ts';
import { failureOf } from '../../api/widgets.ts';

const spareBytes = 8 * 2 ** 20;
const text = 'x'.repeat(100_000);
const [calm, noisy] = ['kube-public', 'default'];

async function cluster() {
  const store = await MemoryCluster.open();
  let limitBytes: number | undefined;
  const stateUsage = () => ({ usedBytes: countedBytes(store.inner.stats()), limitBytes });
  const { api, close } = await listeningApi({ store, stateUsage });
  limitBytes = stateUsage().usedBytes + spareBytes;

  const client = api.client({ name: 'editor', groups: ['system:masters'] });
  const clock = new ManualClock();
  return {
    close,
    clock,
    trimming: eventTrimming({ store, sizes: api.sizes, stateUsage, clock, logger: silentLogger }),
    fullness: () => stateUsage().usedBytes / limitBytes!,
    record: (namespace: string, name: string, message = '') =>
      client.create(r.events, { metadata: { name }, involvedObject: { namespace }, message }, { namespace }),
    events: async (namespace: string) => (await client.list(r.events, { namespace })).items.map(({ metadata }) => metadata.name),
    createObject: () => client.create(r.configMaps, { metadata: { generateName: 'a-' }, data: { text } }, { namespace: calm }),
  };
}

test('a flood costs its own oldest Events, and other objects can take the whole budget meanwhile', async () => {
  const { clock, trimming, fullness, record, events, createObject, close } = await cluster();
  trimming.start();
  await record(calm, 'oldest');

  for (let count = 0; count < 160; count++) {
    await record(noisy, `e${count}`, text);
    if (count >= 80) await createObject();
    await clock.advance(0);
    assert.ok(fullness() <= 1.1);
  }

  assert.equal(await events(calm), ['oldest']);
  const left = await events(noisy);
  assert.ok(left.includes('e159') && !left.includes('e0'));
  await trimming.stop();
  await close();
});

test('while the leader deletes nothing, only the flood is refused', async () => {
  const { record, createObject, close } = await cluster();
  const flood = async () => {
    for (let count = 0; count < 100; count++) await record(noisy, `e${count}`, text);
  };
  assert.is((await failureOf(flood())).code, 507);

  for (let count = 0; count < 80; count++) await createObject();
  await record(calm, 'new');
  await close();
});

test.run();

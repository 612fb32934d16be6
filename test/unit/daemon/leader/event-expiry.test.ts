import * as assert from 'uvu/assert';
import { eventExpiry, eventsMax } from '../../../../src/daemon/leader/event-expiry.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { MemoryCluster } from '../../api/memory-cluster.ts';

const minuteMs = 60_000;

async function cluster() {
  const store = await MemoryCluster.open();
  const clock = new ManualClock();
  const put = (...keys: string[]) =>
    store.write({
      conditions: [],
      operations: keys.map((key) => ({ type: 'put', key: `/registry/core/${key}`, value: Buffer.from('{}') })),
    });
  const left = () => store.list('/registry/core/').records.map(({ key }) => key.replace('/registry/core/', ''));
  return { store, clock, put, left };
}

test('events go an hour after they have happened last, and nothing else goes', async () => {
  const { store, clock, put, left } = await cluster();
  await put('pods/shop/a', ...Array.from({ length: 200 }, (_, index) => `events/shop/a.${index}`));
  const task = eventExpiry({ store, clock, logger: silentLogger });
  task.start();
  await clock.advance(30 * minuteMs);
  await put('events/shop/a.7', 'events/shop/b.1');
  await clock.advance(29 * minuteMs);
  assert.is(left().length, 202);
  await clock.advance(minuteMs);
  assert.equal(left(), ['events/shop/a.7', 'events/shop/b.1', 'pods/shop/a']);
  await clock.advance(31 * minuteMs);
  assert.equal(left(), ['pods/shop/a']);
  const { writes } = store;
  await clock.advance(5 * minuteMs);
  assert.is(store.writes, writes, 'nothing is written when nothing is old');
  await task.stop();
});

test('of too many events, the oldest of the namespace with the most go within a minute, whatever their names', async () => {
  const { store, clock, put, left } = await cluster();
  const task = eventExpiry({ store, clock, logger: silentLogger });
  task.start();
  await put('events/calm/oldest');
  for (const name of ['z', 'again', 'a', 'stays']) await put(`events/noisy/${name}`);
  for (let count = 3; count < eventsMax; count += 100) {
    await put(...Array.from({ length: Math.min(100, eventsMax - count) }, (_, index) => `events/noisy/t${count + index}`));
  }
  await put('events/noisy/again');
  await clock.advance(minuteMs);
  assert.is(left().length, eventsMax);
  assert.equal(left().slice(0, 3), ['events/calm/oldest', 'events/noisy/again', 'events/noisy/stays']);
  await task.stop();
});

test.run();

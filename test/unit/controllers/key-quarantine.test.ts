/** The keys that controllers skip, and what is known of their progress. */

import * as assert from 'uvu/assert';
import { KeyQuarantine } from '../../../src/controllers/key-quarantine.ts';
import { deferred } from '../../../src/lib/async/deferred.ts';
import type { Client } from '../../../src/machinery/client/client.ts';
import { currentWork, LoopProgress, recordProgress } from '../../../src/machinery/client/loop-progress.ts';
import { versionOf } from '../../../src/machinery/objects/edit-version.ts';
import { pods } from '../../../src/machinery/resources/resources.ts';
import { notFound } from '../../../src/machinery/values/status.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';

const pod = (change: object = {}, status: object = { phase: 'Pending' }) => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name: 'a', namespace: 'x', uid: '1', resourceVersion: String(Math.random()), ...change },
  status,
});

test('a key is passed over until its object changes, but for its status, or is gone, or the time is up', async () => {
  const clock = new ManualClock();
  let stored: ReturnType<typeof pod> | undefined = pod();
  const get = async () => {
    if (!stored) throw notFound(pods, 'a');
    return stored;
  };
  const object = { resource: pods, namespace: 'x', name: 'a' };
  const known = { loop: 'l', key: 'x/a', object, version: versionOf(stored), untilMs: clock.wallMs() + 100_000 };
  const { signal } = new AbortController();
  const newQuarantine = () => new KeyQuarantine([known], { get } as unknown as Client, clock);
  let it = newQuarantine();
  assert.is(await it.waitMs('l', 'x/b', signal), 0);
  assert.is(await it.waitMs('m', 'x/a', signal), 0);
  assert.is(await it.waitMs('l', 'x/a', signal), 60_000);
  stored = pod({}, { phase: 'Failed' });
  assert.ok((await it.waitMs('l', 'x/a', signal)) > 0);
  assert.ok(it.holds('l', 'x/a', stored));
  stored = pod({ annotations: { changed: 'yes' } });
  assert.is(await it.waitMs('l', 'x/a', signal), 0);
  it = newQuarantine();
  assert.not.ok(it.holds('l', 'x/a', stored));
  it = newQuarantine();
  stored = undefined;
  assert.is(await it.waitMs('l', 'x/a', signal), 0);
  it = newQuarantine();
  stored = pod();
  await clock.advance(100_000);
  assert.is(await it.waitMs('l', 'x/a', signal), 0);
});

test('for objects without a status each version counts, and none of their content is reported', () => {
  const secret = (resourceVersion: string) => ({
    ...{ apiVersion: 'v1', kind: 'Secret', data: { password: 'MTIzNA==' } },
    metadata: { name: 'a', uid: '1', resourceVersion },
  });
  assert.is(versionOf(secret('5')), '1/5');
});

test('the age of a loop is that of the work which has waited longest; answers count', async () => {
  const clock = new ManualClock();
  const progress = new LoopProgress(clock);
  progress.add('idle');
  const [first, second] = [deferred<void>(), deferred<void>()];
  const a = progress.run({ loop: 'l', key: 'a' }, async () => {
    await first.promise;
    assert.is(currentWork()?.key, 'a');
    recordProgress();
    await second.promise;
  });
  await clock.advance(2_000);
  const b = progress.run({ loop: 'l', key: 'b' }, () => second.promise);
  await clock.advance(1_000);
  assert.equal(progress.report(), [
    { loop: 'idle', ageMs: 0 },
    { loop: 'l', ageMs: 3_000, work: { loop: 'l', key: 'a' } },
  ]);
  first.resolve();
  await clock.advance(1_000);
  assert.equal(progress.report()[1], { loop: 'l', ageMs: 2_000, work: { loop: 'l', key: 'b' } });
  second.resolve();
  await Promise.all([a, b]);
  assert.is(progress.report()[1]?.ageMs, 0);
  assert.is(currentWork(), undefined);
});

test.run();

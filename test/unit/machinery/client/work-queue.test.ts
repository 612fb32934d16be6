import * as assert from 'uvu/assert';
import { objectRefOf } from '../../../../src/controllers/queue-controller.ts';
import { deferred } from '../../../../src/lib/async/deferred.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { delayUnlessAborted } from '../../../../src/lib/time/clock.ts';
import { WorkQueue } from '../../../../src/machinery/client/work-queue.ts';
import { pods } from '../../../../src/machinery/resources/resources.ts';
import { failure, notFound } from '../../../../src/machinery/values/status.ts';
import { ManualClock, settle } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';

function setUp() {
  const clock = new ManualClock();
  return { clock, queue: new WorkQueue({ name: 'test', clock, logger: silentLogger }), abort: new AbortController() };
}

test('a key added many times before it is handled is handled once', async () => {
  const { queue, abort } = setUp();
  const handled: string[] = [];
  for (const key of ['a', 'a', 'b', 'a']) queue.add(key);
  const ended = queue.run(2, async (key) => void handled.push(key), abort.signal);
  await settle();
  assert.equal(handled, ['a', 'b']);
  abort.abort();
  await ended;
});

test('one key is never handled twice at a time, and once more when it came while it was handled', async () => {
  const { queue, abort } = setUp();
  const gates = [deferred<void>(), deferred<void>()];
  let running = 0;
  let most = 0;
  let runs = 0;
  const handler = async () => {
    running += 1;
    most = Math.max(most, running);
    await gates[runs++]?.promise;
    running -= 1;
  };
  const ended = queue.run(4, handler, abort.signal);
  queue.add('a');
  await settle();
  queue.add('a');
  queue.add('a');
  await settle();
  assert.is(runs, 1);
  gates[0]?.resolve();
  await settle();
  assert.is(runs, 2);
  gates[1]?.resolve();
  await settle();
  assert.is(runs, 2);
  assert.is(most, 1);
  assert.ok(queue.idle);
  abort.abort();
  await ended;
});

test('a refusal because the namespace is being deleted is the end of the work, without a warning', async () => {
  const { clock, abort } = setUp();
  const warnings: unknown[] = [];
  const logger = { ...silentLogger, warn: (fields: unknown) => void warnings.push(fields) };
  const queue = new WorkQueue({ name: 'test', clock, logger });
  const causes = [{ reason: 'NamespaceTerminating', message: 'namespace a is being terminated', field: 'metadata.namespace' }];
  const refusals: Record<string, Error> = {
    leaving: failure(403, 'Forbidden', 'services "a" is forbidden', { causes }),
    gone: notFound({ group: '', resource: 'namespaces' }, 'a'),
    quota: failure(403, 'Forbidden', 'exceeded quota'),
  };
  for (const key of Object.keys(refusals)) queue.add(key);
  const ended = queue.run(1, async (key) => Promise.reject(refusals[key]), abort.signal);
  await settle();
  assert.equal(warnings, [{ code: 'SyncFailed', key: 'quota', error: refusals.quota }]);
  assert.not(queue.idle, 'the quota may change');
  abort.abort();
  await ended;
});

test('a handler that fails gets its key again, later each time, until it succeeds', async () => {
  const { clock, queue, abort } = setUp();
  const times: number[] = [];
  const ended = queue.run(
    1,
    async () => {
      times.push(clock.monotonicMs());
      if (times.length < 5) throw new Error('not yet');
    },
    abort.signal,
  );
  queue.add('a');
  await clock.advance(10_000);
  assert.equal(times, [0, 10, 30, 70, 150]);
  queue.retry('a');
  await clock.advance(10);
  assert.is(times.length, 6, 'success has reset the back-off');
  abort.abort();
  await ended;
});

test('of several delays for one key the earliest counts', async () => {
  const { clock, queue, abort } = setUp();
  const times: number[] = [];
  const ended = queue.run(1, async () => void times.push(clock.monotonicMs()), abort.signal);
  queue.addAfter('a', 500);
  queue.addAfter('a', 100);
  queue.addAfter('a', 900);
  await clock.advance(2_000);
  assert.equal(times, [100]);
  abort.abort();
  await ended;
});

test('run ends with its signal, after the handlers under way, and leaves no timer', async () => {
  const { clock, queue, abort } = setUp();
  const gate = deferred<void>();
  let finished = false;
  const ended = queue.run(
    1,
    async () => {
      await gate.promise;
      finished = true;
    },
    abort.signal,
  );
  queue.add('a');
  queue.addAfter('b', 1_000);
  await settle();
  abort.abort();
  gate.resolve();
  await ended;
  assert.ok(finished);
  assert.is(clock.timers, 0);
});

test('keys that queue each other for ever are slowed down, and others are handled meanwhile', async () => {
  const { clock, queue, abort } = setUp();
  const runs = new Map<string, number>();
  const next: Record<string, string> = { a: 'b', b: 'c', c: 'a', own: 'own' };
  const handler = async (key: string) => {
    runs.set(key, (runs.get(key) ?? 0) + 1);
    if (next[key]) queue.add(next[key]);
  };
  const ended = queue.run(2, handler, abort.signal);
  for (const key of ['a', 'own', 'other']) queue.add(key);
  await clock.advance(0);
  assert.equal(Object.fromEntries(runs), { a: 50, b: 50, c: 50, own: 50, other: 1 });
  await clock.advance(10_000);
  assert.is(runs.get('own'), 150);
  queue.add('other');
  await clock.advance(0);
  assert.is(runs.get('other'), 2);
  abort.abort();
  await ended;
});

test('a key that has rested may come back as often as a new one', async () => {
  const { clock, queue, abort } = setUp();
  let runs = 0;
  let again = true;
  const handler = async () => {
    runs++;
    if (again) queue.add('a');
  };
  const ended = queue.run(1, handler, abort.signal);
  queue.add('a');
  await clock.advance(1_000);
  again = false;
  await clock.advance(60_000);
  runs = 0;
  again = true;
  queue.add('a');
  await clock.advance(0);
  assert.is(runs, 50);
  abort.abort();
  await ended;
});

test('a key whose runs keep the thread takes a twentieth of it', async () => {
  const { clock, queue, abort } = setUp();
  let runs = 0;
  const handler = async () => {
    runs += 1;
    queue.took('a', 30);
    queue.add('a');
  };
  queue.add('a');
  const ended = queue.run(1, handler, abort.signal);
  await clock.advance(60_000);
  runs = 0;
  await clock.advance(70_000);
  assert.is(runs, 100);
  abort.abort();
  await ended;
});

test('between keys the event loop goes round, however many there are', async () => {
  const { queue, abort } = setUp();
  let handled = 0;
  let rounds = 0;
  for (let key = 0; key < 10_000; key++) queue.add(`${key}`);
  const ended = queue.run(1, async () => void handled++, abort.signal);
  while (!queue.idle) {
    await new Promise((resolve) => setImmediate(resolve));
    rounds++;
  }
  assert.is(handled, 10_000);
  assert.ok(rounds >= 10, `${rounds}`);
  abort.abort();
  await ended;
});

test('an endless stream of new keys does not starve others', async () => {
  const { queue, abort } = setUp();
  let handled = 0;
  queue.add('first');
  const ended = queue.run(1, async () => queue.add(`${handled++}`), abort.signal);
  await settle();
  assert.ok(handled > 0);
  abort.abort();
  await ended;
});

test('keys that come after the start take turns with those from before, and one that comes again is handled once', async () => {
  const { queue, abort } = setUp();
  const handled: string[] = [];
  for (const key of ['old-1', 'old-2', 'old-3', 'old-4', 'old-5']) queue.add(key);
  const handler = async (key: string) => {
    if (key === 'old-1') for (const again of ['new-1', 'old-5', 'new-2']) queue.add(again);
    handled.push(key);
  };
  const ended = queue.run(1, handler, abort.signal);
  await settle();
  assert.equal(handled, ['old-1', 'old-2', 'new-1', 'old-3', 'old-5', 'old-4', 'new-2']);
  assert.ok(queue.idle);
  abort.abort();
  await ended;
});

/** Keys are NAMESPACE/NAME. Those named `hung…` wait for a webhook's timeout of 10 s, and fail. Others take 10 ms. */
function withHungWebhook(concurrency: number) {
  const clock = new ManualClock();
  const abort = new AbortController();
  const queue = new WorkQueue({ name: 'test', objectOf: (key) => objectRefOf(pods, key), clock, logger: silentLogger });
  const running = new Set<string>();
  const done = new Set<string>();
  const most = { all: 0, hung: 0 };
  const isHung = (key: string) => key.includes('/hung');

  async function handler(key: string): Promise<void> {
    running.add(key);
    most.all = Math.max(most.all, running.size);
    most.hung = Math.max(most.hung, [...running].filter(isHung).length);
    await delayUnlessAborted(clock, isHung(key) ? 10_000 : 10, abort.signal);
    running.delete(key);
    if (isHung(key)) throw new Error('context deadline exceeded');
    done.add(key);
  }
  const ended = queue.run(concurrency, handler, abort.signal);

  return {
    clock,
    most,
    addMany(count: number, keyOf: (index: number) => string) {
      for (let index = 0; index < count; index++) queue.add(keyOf(index));
    },
    /** The simulated time until these keys are done. */
    async msFor(...keys: string[]) {
      const startMs = clock.monotonicMs();
      for (const key of keys) queue.add(key);
      await clock.until(() => keys.every((key) => done.has(key)), 'the keys are done', 600_000);
      return clock.monotonicMs() - startMs;
    },
    async [Symbol.asyncDispose]() {
      abort.abort();
      await ended;
    },
  };
}

test('keys that hang in one namespace take half of the workers, from their first attempt', async () => {
  await using world = withHungWebhook(4);
  world.addMany(50, (index) => `a/hung-${index}`);
  for (let round = 0; round < 20; round++) {
    await world.clock.advance(7_777);
    assert.is(await world.msFor(`b/${round}`), 10);
  }
  assert.is(world.most.hung, 4);
});

test('keys that have hung before leave workers for their own namespace, however many namespaces they are in', async () => {
  await using world = withHungWebhook(4);
  world.addMany(40, (index) => `${index % 10}/hung-${index}`);
  await world.clock.advance(90_000);
  for (let round = 0; round < 10; round++) {
    await world.clock.advance(7_777);
    assert.is(await world.msFor(`${round}/web`), 10);
  }
});

test('a single worker stays single, and a key waits for at most one that hangs', async () => {
  await using world = withHungWebhook(1);
  world.addMany(5, (index) => `a/hung-${index}`);
  await world.clock.advance(1);
  assert.ok((await world.msFor('b/first')) <= 20_010, 'its namespace gets the next turn');

  await world.clock.advance(60_000);
  const waits: number[] = [];
  for (let round = 0; round < 20; round++) {
    await world.clock.advance(7_777);
    waits.push(await world.msFor(`b/${round}`));
  }
  assert.ok(Math.max(...waits) <= 10_010 && waits.filter((ms) => ms === 10).length >= 10, waits.join());
  assert.is(world.most.all, 1);
});

test('one busy namespace gets its whole concurrency', async () => {
  await using world = withHungWebhook(4);
  assert.is(await world.msFor(...Array.from({ length: 40 }, (_, index) => `a/${index}`)), 100);
});

test.run();

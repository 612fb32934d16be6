import * as assert from 'uvu/assert';
import { FailingLoops } from '../../../../src/lib/async/loop-health.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import { Informer, type InformerOptions } from '../../../../src/machinery/client/informer.ts';
import { SharedInformerCaches } from '../../../../src/machinery/client/shared-informer-caches.ts';
import { lastingFailures } from '../../../../src/machinery/diagnosis/failing-loops.ts';
import type { ConfigMap } from '../../../../src/machinery/kinds/types.ts';
import { configMaps } from '../../../../src/machinery/resources/resources.ts';
import { failure, serviceUnavailable } from '../../../../src/machinery/values/status.ts';
import { ManualClock, settle } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { bareTestClient } from '../../api/test-client.ts';

async function setUp(options: Pick<InformerOptions<ConfigMap>, 'ownershipOnly' | 'ownedOnly'> = {}) {
  const clock = new ManualClock();
  const random = seededRandom(1);
  const client = await bareTestClient({ namespaces: ['n'] });
  const abort = new AbortController();
  const loops = new FailingLoops(clock);
  const informer = new Informer({ ...options, client, resource: configMaps, clock, random, logger: loops.attach(silentLogger) });
  const changes: string[] = [];
  informer.onChange(({ type, object }) => changes.push(`${type} ${object.metadata.name}`));
  const create = (name: string, data: Record<string, string> = {}) =>
    client.create(configMaps, { metadata: { name }, data }, { namespace: 'n' });
  const stop = async () => {
    abort.abort(new Error('end of test'));
    await ended;
  };
  let ended: Promise<void> = Promise.resolve();
  const start = () => {
    ended = informer.start(abort.signal);
  };
  return { loops, clock, client, informer, changes, create, start, stop };
}

test('it shows what was there and every change after it', async () => {
  const { client, informer, changes, create, start, stop } = await setUp();
  await create('a');
  start();
  await informer.synced();
  const b = await create('b');
  await client.update(configMaps, { ...b, data: { k: 'v' } });
  await client.delete(configMaps, 'a', { namespace: 'n' });
  await settle();
  assert.equal(changes, ['added a', 'added b', 'updated b', 'deleted a']);
  assert.is(informer.get('n', 'b')?.data?.k, 'v');
  assert.equal(
    informer.list('n').map(({ metadata }) => metadata.name),
    ['b'],
  );
  assert.is(informer.list('other').length, 0);
  await stop();
});

test('after a watch that fell behind it lists again and finds what it missed', async () => {
  const { clock, client, informer, changes, create, start, stop } = await setUp();
  await create('gone');
  await create('stays');
  start();
  await informer.synced();
  await settle();
  client.hold(configMaps);
  await client.delete(configMaps, 'gone', { namespace: 'n' });
  await create('new');
  client.compact();
  client.release(configMaps);
  await clock.until(() => changes.includes('deleted gone'), 'the list after 410');
  assert.equal(changes, ['added gone', 'added stays', 'added new', 'deleted gone']);
  await stop();
});

test('an object that was replaced under its name during a watch gap is deleted and added', async () => {
  const { clock, client, informer, changes, create, start, stop } = await setUp();
  await create('a');
  start();
  await informer.synced();
  await settle();
  client.hold(configMaps);
  await client.delete(configMaps, 'a', { namespace: 'n' });
  await create('a', { second: 'yes' });
  client.compact();
  client.release(configMaps);
  await clock.until(() => changes.length === 3, 'the list after 410');
  assert.equal(changes, ['added a', 'deleted a', 'added a']);
  await stop();
});

test('for new unowned objects it reports only the deletion, or that it may have missed one', async () => {
  const { clock, client, informer, changes, create, start, stop } = await setUp({ ownershipOnly: true, ownedOnly: true });
  let missed = 0;
  informer.onMissed(() => missed++);
  await create('early');
  start();
  await informer.synced();
  for (const name of ['late', 'kept']) await create(name);
  for (const name of ['early', 'late']) await client.delete(configMaps, name, { namespace: 'n' });
  await settle();
  assert.equal(changes, ['added early', 'deleted early', 'deleted late']);
  assert.equal(informer.list(), []);
  client.hold(configMaps);
  await client.delete(configMaps, 'kept', { namespace: 'n' });
  client.compact();
  client.release(configMaps);
  assert.is(missed, 0);
  await clock.until(() => missed > 0, 'the list after 410');
  assert.equal([missed, changes.length], [1, 3]);
  await stop();
});

test('it keeps retrying while the server is unreachable', async () => {
  const { clock, client, informer, create, start, stop } = await setUp();
  await create('a');
  let refused = 0;
  client.intercept = ({ verb }) => {
    if (verb === 'list' && refused++ < 5) throw serviceUnavailable('not now');
  };
  start();
  await clock.until(() => informer.isSynced, 'the first list');
  assert.is(refused, 6);
  assert.ok(informer.get('n', 'a'));
  await stop();
});

test('renewed, it has what the server had at that moment, however far the watch was behind', async () => {
  const { client, informer, changes, create, start, stop } = await setUp();
  await create('a');
  start();
  await informer.synced();
  await settle();
  client.hold(configMaps);
  await create('b');
  await client.delete(configMaps, 'a', { namespace: 'n' });
  await settle();
  assert.equal(changes, ['added a']);
  await informer.renew();
  assert.equal(changes, ['added a', 'added b', 'deleted a']);
  client.release(configMaps);
  await create('c');
  await settle();
  assert.equal(changes.slice(3), ['added c']);
  await stop();
});

test('an index tracks changes of its values', async () => {
  const { client, informer, create, start, stop } = await setUp();
  informer.addIndex('color', ({ data }) => (data?.color ? [data.color] : []));
  const a = await create('a', { color: 'red' });
  await create('b', { color: 'red' });
  start();
  await informer.synced();
  const names = (color: string) => informer.byIndex('color', color).map(({ metadata }) => metadata.name);
  assert.equal(names('red'), ['a', 'b']);
  await client.update(configMaps, { ...a, data: { color: 'blue' } });
  await client.delete(configMaps, 'b', { namespace: 'n' });
  await settle();
  assert.equal(names('red'), []);
  assert.equal(names('blue'), ['a']);
  await stop();
});

test('informers that share a cache list and watch once, and each gets every event, the later one too', async () => {
  const { clock, client, create, stop } = await setUp();
  const caches = new SharedInformerCaches();
  const options = { client, resource: configMaps, clock, random: seededRandom(1), logger: silentLogger, caches };
  const startInformer = () => {
    const informer = new Informer(options);
    const changes: string[] = [];
    informer.onChange(({ type, object }) => changes.push(`${type} ${object.metadata.name}`));
    informer.addIndex('namespace', ({ metadata }) => [metadata.namespace ?? '']);
    const end = new AbortController();
    const ended = informer.start(end.signal);
    const stop = () => {
      end.abort(new Error('enough'));
      return ended;
    };
    return { informer, changes, end: stop };
  };
  const first = startInformer();
  await create('a');
  await first.informer.synced();
  await settle();
  const second = startInformer();
  await create('b');
  await settle();
  assert.equal([first.changes, second.changes], Array(2).fill(['added a', 'added b']));
  await first.end();
  await create('c');
  await settle();
  assert.is(first.changes.length, 2);
  assert.is(second.informer.byIndex('namespace', 'n').length, 3);
  await second.end();
  await client.delete(configMaps, 'a', { namespace: 'n' });
  const third = startInformer();
  await settle();
  assert.equal(third.changes, ['added a', 'added b', 'added c', 'deleted a']);
  assert.equal(
    client.calls.flatMap(({ verb }) => (verb === 'list' || verb === 'watch' ? [verb] : [])),
    ['list', 'watch', 'watch'],
  );
  await third.end();
  await stop();
});

test('an index costs nothing until it is read', async () => {
  const { informer, create, start, stop } = await setUp();
  let indexCalls = 0;
  informer.addIndex('color', ({ data }) => {
    indexCalls++;
    return [data?.color ?? ''];
  });
  start();
  await informer.synced();
  await create('a');
  await create('b', { color: 'red' });
  await settle();
  assert.is(indexCalls, 0);
  assert.is(informer.countIn('color', 'red'), 1);
  await stop();
});

test('after a 429 it waits for Retry-After, backs off, and resumes its watch without a list', async () => {
  const { clock, client, changes, create, start, stop } = await setUp();
  const [list, watch] = [client.list.bind(client), client.watch.bind(client)];
  const queuedMs = 15_000;
  const watchedMs: number[] = [];
  let lists = 0;
  client.list = (resource, options) => {
    lists++;
    return list(resource, options);
  };
  client.watch = async function* (resource, options) {
    if (watchedMs.push(clock.monotonicMs()) > 9) return yield* watch(resource, options);
    await new Promise<void>((resolve) => clock.setTimer(queuedMs, resolve));
    throw failure(429, 'TooManyRequests', 'later', { retryAfterSeconds: 1 });
  };
  start();
  await settle();
  await create('meanwhile');
  await clock.until(() => watchedMs.length === 10, 'the watch is admitted', 300_000);
  assert.equal([lists, changes], [1, ['added meanwhile']]);
  const pauses = watchedMs.slice(1).map((atMs, index) => atMs - watchedMs[index]! - queuedMs);
  assert.ok(Math.min(...pauses) >= 1_000 && pauses.at(-1)! >= 2_500, String(pauses));
  assert.is(new Set(pauses).size, pauses.length, 'with jitter');
  await stop();
});

test('an object on which an index or a listener throws costs only itself, and is reported until it changes', async () => {
  const { loops, clock, client, informer, changes, create, start, stop } = await setUp();
  const owners = ({ data }: ConfigMap): string[] => JSON.parse(data?.owners ?? '[]');
  informer.addIndex('owner', owners);
  informer.onChange(({ object }) => owners(object));
  start();
  await informer.synced();
  assert.is(informer.countIn('owner', 'x'), 0);

  const bad = await create('bad', { owners: '{' });
  await create('gone', { owners: '{' });
  await create('good', { owners: '["x"]' });
  await client.delete(configMaps, 'gone', { namespace: 'n' });
  await clock.advance(60_000);
  assert.equal(changes, ['added bad', 'added gone', 'added good', 'deleted gone']);
  assert.is(informer.countIn('owner', 'x'), 1);
  assert.equal(
    lastingFailures(loops).map(({ object, count }) => [object?.name, count]),
    [
      ['bad', 1],
      ['bad', 1],
    ],
  );

  await client.update(configMaps, { ...bad, data: { owners: '["x"]' } });
  await settle();
  assert.equal([informer.countIn('owner', 'x'), loops.list()], [2, []]);
  await stop();
});

test.run();

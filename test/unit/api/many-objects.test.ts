/** Work over many objects: a single one is looked up by key, and full scans yield to other work. */

import { Readable } from 'node:stream';
import * as assert from 'uvu/assert';
import type { Form } from '../../../src/api/http/negotiation.ts';
import { ResourceHandler } from '../../../src/api/http/resource-handler.ts';
import { sendList } from '../../../src/api/http/responses.ts';
import { UnreadWatches } from '../../../src/api/http/unread-watches.ts';
import { ConnectionBatch, WatchBatcher } from '../../../src/api/http/watch-batcher.ts';
import { EncodedEvents, streamWatch } from '../../../src/api/http/watch-stream.ts';
import { encodeObject, objectOf, parseValue } from '../../../src/api/objects/stored-objects.ts';
import type { BookmarkNotice, ObjectNotice } from '../../../src/api/reads/watch.ts';
import type { Exchange } from '../../../src/api/requests/exchange.ts';
import { systemUser } from '../../../src/api/requests/user.ts';
import type { Upstreams } from '../../../src/api/upstream/upstream.ts';
import { deferred } from '../../../src/lib/async/deferred.ts';
import { TimeSlicer } from '../../../src/lib/async/time-slicer.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import type { Clock } from '../../../src/lib/time/clock.ts';
import { copyJson } from '../../../src/machinery/values/copy.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';
import { testRegistry, widgets } from './widgets.ts';

const namespace = 'default';
const round = () => new Promise((resolve) => setImmediate(resolve));

/** Widgets with these names, and a count of the records that lists have scanned since. */
async function withWidgets(names: string[]) {
  const cluster = await testRegistry();
  for (const name of names) await cluster.client.create(widgets, { metadata: { name, labels: { name } } }, { namespace });
  const resolved = cluster.registry.context.table.find('test.kontiki', 'v1', 'widgets');
  assert.ok(resolved);
  const { store } = cluster;
  const scanned = { records: 0 };
  const list = store.list.bind(store);
  store.list = (prefix, options) => {
    const result = list(prefix, options);
    scanned.records += result.records.length;
    return result;
  };
  return { ...cluster, scanned, target: { resolved, namespace: namespace as string | undefined, user: systemUser } };
}

/** Makes each clock read advance time by more than a time slice. */
function makeSlow(clock: Clock): void {
  let nowMs = 0;
  clock.monotonicMs = () => {
    nowMs += 10;
    return nowMs;
  };
}

const numbered = (count: number) => Array.from({ length: count }, (_, index) => `w-${String(index).padStart(3, '0')}`);

const summarize = (notices: (ObjectNotice | BookmarkNotice)[]) =>
  notices.map((notice) => (notice.type === 'BOOKMARK' ? 'BOOKMARK' : `${notice.type} ${notice.record.key.split('/').at(-1)}`));

const sharedByWatches = (clock: Clock) => ({
  encoded: new EncodedEvents(),
  unread: new UnreadWatches(clock),
  clock,
  turns: new TimeSlicer(clock),
});

test('one name is one key: neither a list nor a watch scans its neighbours', async () => {
  const { client, registry, scanned, target } = await withWidgets(['fan', 'fan-1', 'fan2', 'other']);
  const fieldSelector = 'metadata.name=fan';
  const names = async (where: typeof target, request: object) =>
    (await registry.list(where, request)).entries.map(({ object }) => object.metadata.name).join();
  assert.is(await names(target, { fieldSelector }), 'fan');
  assert.is(await names(target, { fieldSelector, limit: 1 }), 'fan');
  assert.is(await names(target, { fieldSelector, labelSelector: 'name=other' }), '');
  assert.is(await names(target, { fieldSelector: 'metadata.name=fa' }), '');
  const everywhere = { ...target, namespace: undefined };
  assert.is(await names(everywhere, { fieldSelector: `${fieldSelector},metadata.namespace=${namespace}` }), 'fan');
  assert.is(await names(everywhere, { fieldSelector: `metadata.namespace=${namespace}` }), 'fan,fan-1,fan2,other');
  assert.is(await names(everywhere, { fieldSelector: 'metadata.namespace=kube-system' }), '');
  assert.is(await names(everywhere, { fieldSelector }), 'fan');
  scanned.records = 0;

  const notices: (ObjectNotice | BookmarkNotice)[] = [];
  const prepared = await registry.watch(target, { fieldSelector });
  const stop = prepared.start({ onNotice: (notice) => notices.push(notice), onEnd: () => undefined });
  assert.is(scanned.records, 1);
  await client.patch(widgets, 'fan-1', 'merge', { metadata: { labels: { x: '1' } } }, { namespace });
  await client.create(widgets, { metadata: { name: 'fan-3' } }, { namespace });
  await client.patch(widgets, 'fan', 'merge', { metadata: { labels: { x: '1' } } }, { namespace });
  await client.delete(widgets, 'fan2', { namespace });
  await client.delete(widgets, 'fan', { namespace });
  assert.equal(summarize(notices), ['ADDED fan', 'MODIFIED fan', 'DELETED fan']);
  stop();
});

test('of many objects only those are parsed that can match, and of those only what is asked for', async () => {
  const { store, registry, target } = await withWidgets(['fan']);
  /** Valid metadata, and an unparsable description. */
  const put = async (name: string) => {
    const value = Buffer.from(`{"apiVersion":"test.kontiki/v1","kind":"Widget","metadata":{"name":"${name}","uid":"u"},"spec":{`);
    await store.write({
      conditions: [],
      operations: [{ type: 'put', key: `/registry/test.kontiki/widgets/other/${name}`, value }],
    });
  };
  await put('broken');
  const everywhere = { ...target, namespace: undefined };
  const fieldSelector = 'metadata.name=fan';
  assert.is((await registry.list(everywhere, { fieldSelector })).entries.length, 1);
  const notices: (ObjectNotice | BookmarkNotice)[] = [];
  const prepared = await registry.watch(everywhere, { fieldSelector });
  const stop = prepared.start({ onNotice: (notice) => notices.push(notice), onEnd: () => undefined });
  await put('broken-too');
  assert.equal(summarize(notices), ['ADDED fan']);
  stop();
});

test('a record and a copy of it with other bytes have objects of their own', async () => {
  const { store } = await withWidgets(['a']);
  const [record] = store.list('/registry/test.kontiki/widgets/').records;
  assert.ok(record);
  const object = objectOf(record);
  assert.is(objectOf(record), object);
  const value = encodeObject({ ...object, metadata: { ...object.metadata, name: 'b' } });
  assert.is(objectOf({ ...record, value }).metadata.name, 'b');
});

test('managedFields are parsed on first read, and copied with the object', async () => {
  const managed = [
    { manager: 'a "b" ]}', fieldsV1: { 'f:spec': { 'f:managedFields': {}, 'k:{"a":"]"}': {} } } },
    { manager: 'b' },
  ];
  const object = {
    apiVersion: 'v1',
    kind: 'Widget',
    metadata: { name: 'a', annotations: { 'x/y': ',"managedFields":[⛵{' } },
    spec: {},
  };
  const nested = { ...object, spec: { template: { name: 'b', managedFields: [1] } } };
  assert.equal(parseValue(encodeObject(nested), 7), { ...nested, metadata: { ...nested.metadata, resourceVersion: '7' } });
  for (const metadata of [
    { ...object.metadata, managedFields: managed },
    { ...object.metadata, managedFields: managed, uid: 'behind them' },
  ]) {
    const whole = { ...nested, metadata: { ...metadata, resourceVersion: '7' } };
    const parsed = parseValue(encodeObject({ ...nested, metadata }), 7);
    assert.is.not(Object.getOwnPropertyDescriptor(parsed.metadata, 'managedFields')?.get, undefined);
    assert.equal(JSON.parse(JSON.stringify(parsed)), whole);
    for (const copy of [parsed, structuredClone(parsed), copyJson(parsed), { ...parsed, metadata: { ...parsed.metadata } }]) {
      assert.equal(copy, whole);
    }
  }
});

test('a watch with many initial objects yields, and delivers concurrent events after them', async () => {
  const names = numbered(200);
  const { client, registry, target, clock } = await withWidgets(names);
  makeSlow(clock);
  const notices: (ObjectNotice | BookmarkNotice)[] = [];
  const request = { sendInitialEvents: true, resourceVersionMatch: 'NotOlderThan', allowWatchBookmarks: true };
  const prepared = await registry.watch(target, request);
  const stop = prepared.start({ onNotice: (notice) => notices.push(notice), onEnd: () => undefined });
  assert.ok(notices.length < names.length, 'it has given way');
  await client.delete(widgets, 'w-199', { namespace });
  await client.create(widgets, { metadata: { name: 'a' } }, { namespace });
  assert.ok(notices.length < names.length, 'both were written before it has told of all');
  while (notices.length < names.length + 3) await round();
  assert.equal(summarize(notices), [...names.map((name) => `ADDED ${name}`), 'BOOKMARK', 'DELETED w-199', 'ADDED a']);
  await client.create(widgets, { metadata: { name: 'b' } }, { namespace });
  assert.is(summarize(notices).at(-1), 'ADDED b', 'later events come at once');
  stop();
});

test('a watch that is stopped midway delivers nothing more', async () => {
  const { registry, target, clock } = await withWidgets(numbered(40));
  makeSlow(clock);
  const notices: (ObjectNotice | BookmarkNotice)[] = [];
  const prepared = await registry.watch(target, {});
  const stop = prepared.start({ onNotice: (notice) => notices.push(notice), onEnd: () => undefined });
  stop();
  const before = notices.length;
  for (let count = 0; count < 20; count++) await round();
  assert.is(notices.length, before);
});

test('a watch that begins with many objects writes them as fast as its client reads', async () => {
  const names = numbered(200);
  const { registry, target, clock } = await withWidgets(names);
  makeSlow(clock);
  const form: Form = {
    view: { type: 'plain' },
    reader: 'external',
    encoding: 'json',
    pretty: false,
    contentType: 'application/json',
  };
  const shared = { resolved: target.resolved, form, ...sharedByWatches(clock) };
  const closing = new AbortController();
  let written = '';
  let read = deferred<void>();
  const exchange = {
    ...{
      pendingBytes: 1024 * 1024,
      open: () => undefined,
      end: () => undefined,
      destroy: () => undefined,
      reset: () => undefined,
    },
    writeAtOnce: (bytes: Buffer) => {
      written += bytes.toString();
      return false;
    },
    drained: () => read.promise,
  };
  const over = streamWatch({ exchange, prepared: await registry.watch(target, {}), signal: closing.signal, ...shared });
  const lines = () => written.split('\n').length - 1;
  for (let count = 0; count < 500; count++) await round();
  const first = lines();
  assert.ok(first > 0 && first < names.length / 2, `${first} are held for a client that reads nothing`);
  exchange.pendingBytes = 0;
  read.resolve();
  read = deferred();
  while (lines() < names.length) await round();
  closing.abort();
  await over;
});

test('an event that many watch is written to some of them at a time, and to each of them in order', async () => {
  const { client, registry, target, clock } = await withWidgets(['fan']);
  const closing = new AbortController();
  const form: Form = {
    view: { type: 'plain' },
    reader: 'external',
    encoding: 'json',
    pretty: false,
    contentType: 'application/json',
  };
  const shared = { resolved: target.resolved, form, ...sharedByWatches(clock) };
  const written = Array.from({ length: 20 }, () => '');
  const ended = written.map(async (_, index) => {
    const exchange = {
      ...{
        pendingBytes: 0,
        open: () => undefined,
        end: () => undefined,
        destroy: () => undefined,
        reset: () => undefined,
      },
      writeAtOnce: (bytes: Buffer) => {
        written[index] += bytes.toString();
        return true;
      },
    };
    const prepared = await registry.watch(target, {
      fieldSelector: 'metadata.name=fan',
      resourceVersion: String(registry.context.store.revision),
    });
    await streamWatch({ exchange, prepared, signal: closing.signal, ...shared });
  });
  await round();
  makeSlow(clock);
  const summarize = () => written.filter(Boolean).length;
  await client.patch(widgets, 'fan', 'merge', { metadata: { labels: { x: '1' } } }, { namespace });
  assert.ok(summarize() < written.length, 'it has given way');
  await client.patch(widgets, 'fan', 'merge', { metadata: { labels: { x: '2' } } }, { namespace });
  while (summarize() < written.length) await round();
  closing.abort();
  await Promise.all(ended);
  for (const lines of written) {
    const labels = lines
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line).object.metadata.labels.x);
    assert.equal(labels, ['1', '2']);
  }
});

test('an event that cannot be written down ends its watch with an error, and nothing else', async () => {
  const { client, registry, target } = await withWidgets(['fan']);
  const clock = new ManualClock();
  const form: Form = {
    view: { type: 'plain' },
    reader: 'external',
    encoding: 'json',
    pretty: false,
    contentType: 'application/json',
  };
  const encoded = Object.assign(new EncodedEvents(), { get: () => assert.unreachable('odd content') });
  let written = '';
  const exchange = {
    ...{ pendingBytes: 0, open: () => undefined, end: () => undefined, destroy: () => undefined, reset: () => undefined },
    writeAtOnce: (bytes: Buffer) => {
      written += bytes;
      return true;
    },
  };
  const prepared = await registry.watch(target, { resourceVersion: (await client.list(widgets)).resourceVersion });
  const { signal } = new AbortController();
  const over = streamWatch({
    exchange,
    prepared,
    signal,
    resolved: target.resolved,
    form,
    ...sharedByWatches(clock),
    encoded,
  });
  for (const x of ['1', '2']) await client.patch(widgets, 'fan', 'merge', { metadata: { labels: { x } } }, { namespace });
  await over;
  const { type, object } = JSON.parse(written);
  assert.equal([type, object.code, object.message], ['ERROR', 500, 'Internal error occurred: odd content']);
});

test('a widely shared watch gets consecutive events in batches', async () => {
  const { client, registry, target } = await withWidgets(['fan']);
  const batcher = new WatchBatcher();
  const batch = batcher.enter('widgets');
  assert.is(batch.pauseMs(), 0, 'alone');
  const others = Array.from({ length: 399 }, () => batcher.enter('widgets'));
  assert.is(batch.pauseMs(), 200);
  const nodes = Array.from({ length: 400 }, () => batcher.enter('nodes', 'nodes'));
  assert.is(nodes[0]?.pauseMs(), 800);
  assert.is(Array.from({ length: 60 }, () => batcher.enter('slices', 'routes'))[0]?.pauseMs(), 60);
  const clock = new ManualClock();
  const closing = new AbortController();
  const form: Form = {
    view: { type: 'plain' },
    reader: 'external',
    encoding: 'json',
    pretty: false,
    contentType: 'application/json',
  };
  const shared = { resolved: target.resolved, form, ...sharedByWatches(clock), batch };
  const written: string[] = [];
  const exchange = {
    ...{ pendingBytes: 0, open: () => undefined, end: () => undefined, destroy: () => undefined, reset: () => undefined },
    writeAtOnce: (bytes: Buffer) => written.push(bytes.toString()) > 0,
  };
  const prepared = await registry.watch(target, { resourceVersion: '0' });
  const over = streamWatch({ exchange, prepared, signal: closing.signal, ...shared });
  await clock.advance(0);
  const change = async (x: string) => {
    await client.patch(widgets, 'fan', 'merge', { metadata: { labels: { x } } }, { namespace });
    await clock.advance(0);
  };
  const summarize = () => written.map((lines) => [...lines.matchAll(/"x":"(\d)"/g)].map(([, x]) => x).join(''));
  await change('1');
  assert.equal(summarize(), ['', '1'], 'what there was, and the first event, at once');
  await change('2');
  await change('3');
  await clock.advance(150);
  assert.equal(summarize(), ['', '1']);
  await clock.advance(50);
  assert.equal(summarize(), ['', '1', '23']);
  await clock.advance(200);
  await change('4');
  assert.equal(summarize(), ['', '1', '23', '4']);
  for (const other of others) other.leave();
  await change('5');
  assert.equal(summarize().at(-1), '5', 'the others have gone');
  closing.abort();
  await over;
  assert.is(clock.timers, 0);
});

test('gathered events of watches that share a connection leave together, and before any later event', async () => {
  const { client, registry, target } = await withWidgets(['a', 'b', 'own']);
  const clock = new ManualClock();
  const closing = new AbortController();
  const form: Form = {
    view: { type: 'plain' },
    reader: 'external',
    encoding: 'json',
    pretty: false,
    contentType: 'application/json',
  };
  const batchMembership = { pauseMs: () => 200, leave: () => undefined };
  const shared = { resolved: target.resolved, form, ...sharedByWatches(clock) };
  const gathering = new ConnectionBatch();
  const beganMs = clock.monotonicMs();
  const written: string[] = [];
  const watches = ['a', 'b', 'own'].map(async (name) => {
    const writeAtOnce = () => written.push(`${name} ${clock.monotonicMs() - beganMs}`) > 0;
    const exchange = {
      pendingBytes: 0,
      open: () => undefined,
      end: () => undefined,
      destroy: () => undefined,
      reset: () => undefined,
      writeAtOnce,
    };
    const prepared = await registry.watch(target, { fieldSelector: `metadata.name=${name}`, sendInitialEvents: false });
    await streamWatch({
      exchange,
      prepared,
      signal: closing.signal,
      gathering,
      batch: name === 'own' ? undefined : batchMembership,
      ...shared,
    });
  });
  await clock.advance(0);
  for (let step = 0; step < 7; step++) {
    for (const name of step === 0 ? ['a'] : ['a', 'b']) {
      await client.patch(widgets, name, 'merge', { metadata: { labels: { step: String(step) } } }, { namespace });
    }
    await clock.advance(60);
  }
  assert.equal(written.splice(0).sort(), ['a 0', 'a 200', 'a 400', 'b 200', 'b 400']);
  for (const name of ['b', 'own'])
    await client.patch(widgets, name, 'merge', { metadata: { labels: { step: 'last' } } }, { namespace });
  await clock.advance(0);
  assert.equal(written, ['b 420', 'own 420']);
  closing.abort();
  await Promise.all(watches);
  assert.equal([clock.timers, gathering.waiting.size], [0, 0]);
});

test('concurrent requests of a controller start a few at a time', async () => {
  const { client, clock } = await withWidgets(['a']);
  makeSlow(clock);
  let responded = 0;
  const all = Promise.all(
    Array.from({ length: 10 }, async () => {
      await client.get(widgets, 'a', { namespace });
      responded++;
    }),
  );
  await round();
  assert.ok(responded < 10, `${responded} were answered in one round of the event loop`);
  await all;
  const ending = new AbortController();
  const late = Promise.allSettled([1, 2].map(() => client.get(widgets, 'a', { namespace, signal: ending.signal })));
  ending.abort(new Error('enough'));
  assert.is((await late)[1]?.status, 'rejected');
});

test('writes that come, and are stored, in the same moment are read and answered a few at a time', async () => {
  const { registry, store, target, clock } = await withWidgets([]);
  let nowMs = 0;
  clock.monotonicMs = () => nowMs;
  const counts = { read: 0, answered: 0 };
  const most = { read: 0, answered: 0 };
  /** Nothing else takes any time. */
  const work = (kind: 'read' | 'answered') => {
    nowMs += 10;
    most[kind] = Math.max(most[kind], ++counts[kind]);
  };
  const { create } = registry;
  registry.create = (...requested) => {
    work('read');
    return create.apply(registry, requested);
  };
  let open = 20;
  let written = 0;
  let allWritten: () => void = () => undefined;
  const together = new Promise<void>((resolve) => {
    allWritten = resolve;
  });
  const write = store.write.bind(store);
  store.write = async (...requested) => {
    const result = await write(...requested);
    if (++written === 20) void round().then(allWritten);
    await together;
    return result;
  };
  const rounds = (async () => {
    for (; open > 0; await round()) counts.read = counts.answered = 0;
  })();
  const agents = { connect: async () => assert.unreachable() as never };
  const handler = new ResourceHandler({
    registry,
    agents,
    upstreams: registry.context.upstreams as Upstreams,
    logger: silentLogger,
  });
  const route = {
    group: 'test.kontiki',
    version: 'v1',
    resource: 'widgets',
    namespace,
    resolved: target.resolved,
    name: undefined,
    subresource: undefined,
    watch: false,
  };
  const signal = new AbortController().signal;
  await Promise.all(
    Array.from({ length: open }, async (_, number) => {
      const body = JSON.stringify({ apiVersion: 'test.kontiki/v1', kind: 'Widget', metadata: { name: `w-${number}` } });
      const exchange = {
        request: Object.assign(Readable.from([Buffer.from(body)]), { headers: {} }),
        query: new URLSearchParams(),
        header: (name: string) => (name === 'content-length' ? String(body.length) : ''),
        whenOver: () => undefined,
        whenLate: () => undefined,
        send: async () => work('answered'),
      };
      await handler.handle({ exchange: exchange as unknown as Exchange, route, verb: 'create', user: systemUser, signal });
      open--;
    }),
  );
  await rounds;
  assert.equal(most, { read: 1, answered: 1 });
});

test('a list that scans many objects yields, and still returns one consistent state', async () => {
  const { client, registry, target, clock } = await withWidgets(numbered(40));
  makeSlow(clock);
  let rounds = 0;
  let counting = true;
  const count = async () => {
    while (counting) {
      await round();
      rounds++;
    }
  };
  const counted = count();
  const listed = registry.list(target, { labelSelector: 'name', limit: 30 });
  await round();
  const deleted = client.delete(widgets, 'w-020', { namespace });
  const { entries, continue: next } = await listed;
  assert.is(entries.length, 30);
  assert.ok(entries.some(({ object }) => object.metadata.name === 'w-020'));
  assert.ok(next);
  counting = false;
  await Promise.all([deleted, counted]);
  assert.ok(rounds >= 3, `others had ${rounds} rounds of the event loop`);
});

test('tables and metadata cut out of stored bytes are what encoding the object would give', async () => {
  const awkward = '{"metadata":{"a":"\\"}\\\\"}}, ⛵ \\';
  const { client, registry, target } = await withWidgets(['plain']);
  const metadata = { name: 'odd', labels: { a: 'b' }, annotations: { awkward, 'x/y': '}' } };
  await client.create(widgets, { metadata, spec: { color: awkward } }, { namespace });
  const response = await registry.list(target, {});
  const shown = async (view: Form['view']) => {
    let text = '';
    const exchange = {
      send: async (_code: number, _type: string, body: Uint8Array) => {
        text = Buffer.from(body).toString();
      },
    };
    const form: Form = { view, reader: 'external', encoding: 'json', pretty: false, contentType: 'application/json' };
    await sendList(exchange as unknown as Exchange, {
      form,
      resolved: target.resolved,
      result: await registry.list(target, {}),
      nowMs: 0,
      turns: registry.context.turns,
    });
    return JSON.parse(text) as { items?: unknown[]; rows?: { object: unknown }[] };
  };
  const objects = response.entries.map(({ object }) => object);
  const partial = objects.map((object) => ({
    kind: 'PartialObjectMetadata',
    apiVersion: 'meta.k8s.io/v1',
    metadata: object.metadata,
  }));
  assert.equal((await shown({ type: 'plain' })).items, objects);
  assert.equal((await shown({ type: 'partial' })).items, partial);
  const rows = async (include: 'Metadata' | 'Object') =>
    (await shown({ type: 'table', include })).rows?.map(({ object }) => object);
  assert.equal(await rows('Metadata'), partial);
  assert.equal(await rows('Object'), objects);
});

test.run();

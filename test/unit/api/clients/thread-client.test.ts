/** The cross-thread Client behaves like the registry's own. Here both ends of the channel are in one thread. */

import { MessageChannel } from 'node:worker_threads';
import * as assert from 'uvu/assert';
import { InternalRequests } from '../../../../src/api/clients/internal-requests.ts';
import { ThreadClient } from '../../../../src/api/clients/thread-client.ts';
import type { StreamEvents } from '../../../../src/api/clients/thread-protocol.ts';
import { serveThread } from '../../../../src/api/clients/thread-service.ts';
import { backlogMax } from '../../../../src/api/reads/watch-backlog.ts';
import { systemUser } from '../../../../src/api/requests/user.ts';
import { ThreadRpc } from '../../../../src/lib/process/thread-rpc.ts';
import type { WatchEvent } from '../../../../src/machinery/client/client.ts';
import { configMaps, nodes } from '../../../../src/machinery/resources/resources.ts';
import { test } from '../../../support/uvu.ts';
import { failureOf, testRegistry, type Widget, widgets } from '../widgets.ts';

const namespace = 'default';

async function withClient(work: (world: Awaited<ReturnType<typeof connected>>) => Promise<void>): Promise<void> {
  const world = await connected();
  try {
    await work(world);
  } finally {
    world.close();
  }
}

async function connected() {
  const cluster = await testRegistry();
  const { port1, port2 } = new MessageChannel();
  const term = new AbortController();
  serveThread(() => new InternalRequests(cluster.registry, cluster.authorizer, systemUser), port1, {}, term.signal);
  const messages: StreamEvents[] = [];
  const streamEvents = (batch: StreamEvents) => {
    messages.push(batch);
    client.streamEvents(batch);
  };
  const client = new ThreadClient(
    new ThreadRpc(port2, { streamEvents } as Record<string, (argument: never) => unknown>, ['streamEvents']),
  );
  const ending = new AbortController();
  const close = () => {
    ending.abort();
    port1.close();
  };
  return { ...cluster, own: cluster.client, client, messages, term, signal: ending.signal, close };
}

async function take<T>(events: AsyncIterable<T>, count: number): Promise<T[]> {
  const taken: T[] = [];
  for await (const event of events) if (taken.push(event) === count) break;
  return taken;
}

const batch = (events: WatchEvent<Widget>[]) =>
  events.map(({ type, object }) => `${type} ${'name' in object.metadata ? object.metadata.name : ''}`);

test('writes and reads are those of the registry, and so is what it refuses', () =>
  withClient(async ({ client, own }) => {
    const made = await client.create(widgets, { metadata: { name: 'a' }, spec: { size: 1 } }, { namespace });
    assert.equal(made, { ...(await own.get(widgets, 'a', { namespace })), metadata: made.metadata });
    const changed = await client.update(widgets, { ...made, spec: { size: 2 } });
    assert.is(changed.spec?.size, 2);
    assert.is((await client.patch(widgets, 'a', 'merge', { spec: { size: 0 } }, { namespace })).spec?.size, 0);
    assert.is((await client.get(widgets, 'a', { namespace })).spec?.size, 0);
    assert.is((await failureOf(client.update(widgets, made))).reason, 'Conflict');
    assert.is((await failureOf(client.create(widgets, { metadata: { name: 'a' } }, { namespace }))).reason, 'AlreadyExists');
    await client.delete(widgets, 'a', { namespace });
    const { code, message } = await failureOf(client.get(widgets, 'a', { namespace }));
    assert.equal([code, message], [404, 'widgets.test.kontiki "a" not found']);
  }));

test('an update leaves the record of owners, which the other thread does not have, as it is', () =>
  withClient(async ({ client, own }) => {
    await own.create(widgets, { metadata: { name: 'a' }, spec: { size: 1 } }, { namespace, fieldManager: 'somebody' });
    const seen = await client.get(widgets, 'a', { namespace });
    assert.is(seen.metadata.managedFields, undefined);
    await client.update(widgets, { ...seen, metadata: { ...seen.metadata, labels: { x: 'y' } } }, { fieldManager: 'loop' });
    const managers = (await own.get(widgets, 'a', { namespace })).metadata.managedFields as { manager: string }[];
    assert.equal(managers.map(({ manager }) => manager).sort(), ['loop', 'somebody']);
  }));

test('a list and the watch that goes on from it leave nothing out', () =>
  withClient(async ({ client, own, signal }) => {
    await own.create(widgets, { metadata: { name: 'a', labels: { x: '1' } } }, { namespace });
    await own.create(widgets, { metadata: { name: 'b' } }, { namespace });
    const { items, resourceVersion } = await client.list(widgets, { namespace, labelSelector: 'x=1' });
    assert.equal(
      items.map(({ metadata }) => metadata.name),
      ['a'],
    );
    const events = take(client.watch(widgets, { namespace, resourceVersion, signal }), 3);
    await own.patch(widgets, 'a', 'merge', { metadata: { labels: { x: '2' } } }, { namespace });
    await own.create(widgets, { metadata: { name: 'c' } }, { namespace });
    await own.delete(widgets, 'b', { namespace });
    const all = await events;
    assert.equal(batch(all), ['MODIFIED a', 'ADDED c', 'DELETED b']);
    assert.is(Number(all[2]?.object.metadata.resourceVersion) > Number(all[1]?.object.metadata.resourceVersion), true);
  }));

test('an event shared by several watches is sent and parsed once', () =>
  withClient(async ({ client, own, signal, messages }) => {
    const watches = [1, 2].map(() => take(client.watch(widgets, { namespace, signal }), 1));
    // Both watches have started once the registry has answered a later request.
    await client.list(widgets);
    const text = 'x'.repeat(1_000);
    await own.create(widgets, { metadata: { name: 'a', annotations: { text } } }, { namespace });
    const [[first], [second]] = (await Promise.all(watches)) as [[WatchEvent<Widget>], [WatchEvent<Widget>]];
    assert.is(first.object, second.object);
    assert.ok(messages.reduce((sum, { bytes }) => sum + bytes.length, 0) < 2_000);
  }));

test('ownership metadata arrives complete, with the version of the event', () =>
  withClient(async ({ client, own, signal }) => {
    const owner = { apiVersion: 'v1', kind: 'Node', name: 'n', uid: 'n-1' };
    const metadata = { name: 'a', finalizers: ['x/y'], ownerReferences: [owner], labels: { big: 'yes' } };
    const { uid, resourceVersion, finalizers, ownerReferences } = (await own.create(widgets, { metadata }, { namespace }))
      .metadata;
    const options = { namespace, ownershipOnly: true };
    const known = { name: 'a', namespace, uid, finalizers, ownerReferences };
    const seen = async () => JSON.parse(JSON.stringify((await client.list(widgets, options)).items[0]));
    assert.equal(await seen(), { apiVersion: 'test.kontiki/v1', kind: 'Widget', metadata: { ...known, resourceVersion } });
    await own.delete(widgets, 'a', { namespace });
    const { deletionTimestamp, resourceVersion: later = '' } = (await own.get(widgets, 'a', { namespace })).metadata;
    assert.ok(deletionTimestamp);
    assert.equal((await seen()).metadata, { ...known, deletionTimestamp, resourceVersion: later });
    const events = take(client.watch(widgets, { ...options, resourceVersion: later, signal }), 1);
    await own.patch(widgets, 'a', 'merge', { metadata: { finalizers: null } }, { namespace });
    const [event] = await events;
    assert.is(event?.type, 'DELETED');
    assert.ok(Number(event?.object.metadata.resourceVersion) > Number(later));
  }));

test('a watch can leave out what is bound to nothing until it is bound or goes', () =>
  withClient(async ({ client, own, signal }) => {
    const { resourceVersion } = await client.list(widgets, { namespace });
    const options = { namespace, ownershipOnly: true, ownedOnly: true, resourceVersion, signal };
    const events = take(client.watch(widgets, options), 5);
    for (const name of ['a', 'b']) await own.create(widgets, { metadata: { name } }, { namespace });
    await own.create(widgets, { metadata: { name: 'c', annotations: { text: '"finalizers":' } } }, { namespace });
    await own.create(widgets, { metadata: { name: 'd', finalizers: ['x/y'] } }, { namespace });
    await own.patch(widgets, 'a', 'merge', { metadata: { labels: { x: '2' } } }, { namespace });
    await own.patch(widgets, 'b', 'merge', { metadata: { finalizers: ['x/y'] } }, { namespace });
    await own.patch(widgets, 'b', 'merge', { metadata: { finalizers: null } }, { namespace });
    for (const name of ['b', 'c']) await own.delete(widgets, name, { namespace });
    assert.equal(batch(await events), ['ADDED d', 'MODIFIED b', 'MODIFIED b', 'DELETED b', 'DELETED c']);
  }));

test('a thread that watches only ownership sees its own writes before their responses', () =>
  withClient(async ({ client, messages, signal }) => {
    const { resourceVersion } = await client.list(widgets, { namespace });
    const events = take(client.watch(widgets, { namespace, ownershipOnly: true, resourceVersion, signal }), 5);
    await client.list(widgets, { namespace });
    for (let count = 1; count <= 5; count++) {
      await client.create(widgets, { metadata: { name: `w-${count}` } }, { namespace });
      assert.is(messages.flatMap(({ events }) => events).length, 5 * count);
    }
    await events;
  }));

test('a watch from a compacted revision, and one that is too slow, end with 410', () =>
  withClient(async ({ client, own, store, signal }) => {
    const { resourceVersion } = await client.list(widgets);
    await own.create(widgets, { metadata: { name: 'a' } }, { namespace });
    const slow = client.watch(widgets, { namespace, resourceVersion, signal })[Symbol.asyncIterator]();
    assert.is((await slow.next()).value.type, 'ADDED');
    for (let sent = 0; sent < backlogMax + 2; sent += 250) {
      const operations = Array.from({ length: 250 }, (_, index) => ({
        type: 'put' as const,
        key: `/registry/test.kontiki/widgets/${namespace}/w-${sent + index}`,
        value: Buffer.from(`{"apiVersion":"test.kontiki/v1","kind":"Widget","metadata":{"name":"w-${sent + index}"}}`),
      }));
      await store.write({ conditions: [], operations });
    }
    // All events were sent before this response.
    await client.list(widgets);
    const rest = async () => {
      while (!(await slow.next()).done);
    };
    assert.is((await failureOf(rest())).code, 410);
  }));

test('what is asked when the term is over is not done', () =>
  withClient(async ({ client, own, term }) => {
    term.abort(new Error('leadership lost'));
    const pending = client.create(nodes, { metadata: { name: 'late' } });
    const message = await pending.then(
      () => 'done',
      (error: Error) => error.message,
    );
    assert.is(message, 'leadership lost');
    assert.is((await own.list(nodes)).items.length, 0);
  }));

test('a list larger than the queue arrives whole, and only metadata is sent for ownership', () =>
  withClient(async ({ client, own, messages }) => {
    const data = { bulk: 'x'.repeat(900_000) };
    for (let index = 0; index < 12; index++)
      await own.create(configMaps, { metadata: { name: `c${index}` }, data }, { namespace });

    assert.is((await client.list(configMaps, { namespace, ownershipOnly: true })).items.length, 12);
    assert.ok(messages.every(({ bytes }) => bytes.length < 10_000));

    const { items } = await client.list(configMaps, { namespace });
    assert.is(items.filter((item) => item.data?.bulk === data.bulk).length, 12);
  }));

test.run();

/** What agents on other nodes see of Nodes and pods, and when. */

import { createInterface } from 'node:readline';
import * as assert from 'uvu/assert';
import type { KubeObject, Node, Pod } from '../../../../src/machinery/kinds/types.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { suite } from '../../../support/uvu.ts';
import { type ListeningApi, listeningApi } from '../listening.ts';

const test = suite<{ it: ListeningApi }>('network view');
test.before.each(async (context) => {
  context.it = await listeningApi();
});
test.after.each(({ it }) => it.close());

const merge = { 'content-type': 'application/merge-patch+json' };

async function watchEvents<T extends KubeObject>({ open }: ListeningApi, path: string, resourceVersion: string) {
  const response = await open(`${path}&watch=true&resourceVersion=${resourceVersion}`);
  const lines = createInterface({ input: response })[Symbol.asyncIterator]();
  return {
    next: async () => JSON.parse((await lines.next()).value as string) as { type: string; object: T },
    end: () => response.destroy(),
  };
}

test('nodes are notified when the addresses, CIDRs or health of others change, but not their images', async ({ it }) => {
  const change = async (path: string, body: object) => {
    const { code } = await it.request(`/api/v1/nodes/far${path}`, {
      method: 'PATCH',
      headers: merge,
      body: JSON.stringify(body),
    });
    assert.is(code, 200);
  };
  const conditions = (status: string, lastHeartbeatTime: string) => [{ type: 'Ready', status, lastHeartbeatTime }];
  const node = { metadata: { name: 'far', labels: { zone: 'a' }, annotations: { 'other.io/note': 'x' } } };
  const made = await it.request('/api/v1/nodes', {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(node),
  });
  assert.is(made.code, 201);
  const path = '/api/v1/nodes?view=neighbours';
  const since = made.json<Node>().metadata.resourceVersion as string;
  const watch = await watchEvents<Node>(it, path, since);
  const alike = await watchEvents<Node>(it, path, since);
  const whole = await watchEvents<Node>(it, '/api/v1/nodes?view=', since);
  await change('/status', { status: { images: [{ names: ['app:1'], sizeBytes: 1 }] } });
  await change('/status', { status: { conditions: conditions('True', '2026-01-01T00:00:00Z') } });
  await change('/status', { status: { conditions: conditions('True', '2026-01-02T00:00:00Z') } });
  await change('/status', { status: { addresses: [{ type: 'InternalIP', address: '10.0.0.9' }] } });
  const first = await watch.next();
  assert.equal([first.type, first.object.status], ['MODIFIED', { conditions: [{ type: 'Ready', status: 'True' }] }]);
  assert.equal(await alike.next(), first);
  assert.is((await whole.next()).object.status?.images?.length, 1);
  for (const other of [alike, whole]) other.end();
  const { object } = await watch.next();
  assert.equal(object.status?.addresses, [{ type: 'InternalIP', address: '10.0.0.9' }]);
  assert.equal([object.metadata.labels, object.metadata.annotations], [{ zone: 'a' }, undefined]);
  const listed = (await it.request(path)).json<{ items: Node[] }>().items.find(({ metadata }) => metadata.name === 'far');
  assert.equal(listed, object);
  assert.is((await it.request('/api/v1/nodes/far', { method: 'DELETE' })).code, 200);
  assert.is((await watch.next()).type, 'DELETED');
  watch.end();
});

test('they see no commands of pods', async ({ it }) => {
  const pod = { metadata: { name: 'one' }, spec: { containers: [{ name: 'c', image: 'app:1', command: ['secret'] }] } };
  const path = '/api/v1/namespaces/default/pods';
  const headers = { 'content-type': 'application/json' };
  assert.is((await it.request(path, { method: 'POST', headers, body: JSON.stringify(pod) })).code, 201);
  const [seen] = (await it.request(`${path}?view=network`)).json<{ items: Pod[] }>().items;
  assert.equal(seen?.spec, { containers: [{ name: 'c' }] });
});

test('they hear of a pod when it gets an address, other labels, or ends', async ({ it }) => {
  const path = '/api/v1/namespaces/default/pods';
  const send = async (method: string, to: string, body: object) => {
    const headers = method === 'PATCH' ? merge : { 'content-type': 'application/json' };
    const { code, text } = await it.request(path + to, { method, headers, body: JSON.stringify(body) });
    assert.ok(code < 300, text);
  };
  const watch = await watchEvents<Pod>(it, `${path}?view=network`, String(it.store.revision));
  await send('POST', '', {
    metadata: { name: 'one', labels: { is: 'new' } },
    spec: { containers: [{ name: 'c', image: 'app:1' }] },
  });
  await send('PATCH', '/one', { metadata: { labels: { is: 'other' } } });
  await send('POST', '/one/binding', { metadata: { name: 'one' }, target: { name: 'far' } });
  await send('PATCH', '/one/status', { status: { phase: 'Running', podIP: '10.42.0.5' } });
  await send('PATCH', '/one/status', { status: { phase: 'Succeeded' } });
  await send('DELETE', '/one', { gracePeriodSeconds: 0 });
  const received: string[] = [];
  while (!received.at(-1)?.startsWith('DELETED')) {
    const { type, object } = await watch.next();
    received.push(`${type} ${object.metadata.labels?.is} ${object.status?.phase}`);
  }
  assert.equal(received, [
    'MODIFIED other Pending',
    'MODIFIED other Running',
    'MODIFIED other Succeeded',
    'DELETED other Succeeded',
  ]);
  watch.end();
});

test('with many nodes, consecutive changes are batched; a watch with a selector gets them at once', async () => {
  const clock = new ManualClock(Date.now());
  const it = await listeningApi({ clock });
  const path = '/api/v1/namespaces/default/services';
  const create = async (name: string) => {
    const body = JSON.stringify({ metadata: { name, labels: { is: 'new' } }, spec: { ports: [{ port: 80 }] } });
    assert.is((await it.request(path, { method: 'POST', headers: { 'content-type': 'application/json' }, body })).code, 201);
  };
  const since = String(it.store.revision);
  const nodes = await Promise.all(Array.from({ length: 60 }, () => watchEvents(it, `${path}?view=routes`, since)));
  const selection = await watchEvents(it, `${path}?view=routes&labelSelector=is`, since);
  try {
    await create('first');
    for (const { next } of [selection, ...nodes]) assert.is((await next()).object.metadata.name, 'first');
    let received = 0;
    const seconds = nodes.map(({ next }) => next().then(() => received++));
    for (const name of ['second', 'third']) {
      await create(name);
      assert.is((await selection.next()).object.metadata.name, name);
    }
    assert.is(received, 0);
    await clock.advance(60);
    await Promise.all(seconds);
  } finally {
    for (const { end } of [selection, ...nodes]) end();
    await it.close();
  }
});

test('a node may read the names of CRDs, and no more', async ({ it }) => {
  const path = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
  const version = { name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } };
  const spec = { group: 'shop.test', scope: 'Cluster', names: { plural: 'carts', kind: 'Cart' }, versions: [version] };
  const body = JSON.stringify({ metadata: { name: 'carts.shop.test', annotations: { note: 'x' } }, spec });
  const made = await it.request(path, { method: 'POST', headers: { 'content-type': 'application/json' }, body });
  const { apiVersion, kind, metadata } = made.json<KubeObject>();

  const node = it.as(await it.issuer.issue('CN=system:node:n1, O=system:nodes'));
  const { items } = (await it.request(`${path}?view=routes`, {}, node)).json<{ items: KubeObject[] }>();
  const { name, uid, resourceVersion } = metadata;
  assert.equal(
    items.filter((item) => item.metadata.name === name),
    [{ apiVersion, kind, metadata: { name, uid, resourceVersion } }],
  );
  for (const refused of [path, `${path}/${name}?view=routes`]) assert.is((await it.request(refused, {}, node)).code, 403);
});

test.run();

/** Collections of large objects are selected by their outlines, and streamed. */
import { setImmediate as nextRound } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { encode } from '../../../../src/api/http/responses.ts';
import { EncodedEvents } from '../../../../src/api/http/watch-stream.ts';
import { encodeObject } from '../../../../src/api/objects/stored-objects.ts';
import { backlogBytesMax, WatchBacklog } from '../../../../src/api/reads/watch-backlog.ts';
import type { Secret } from '../../../../src/machinery/kinds/types.ts';
import { customResourceDefinitions, secrets } from '../../../../src/machinery/resources/resources.ts';
import { StoreDisk } from '../../../../src/store/disk.ts';
import { survivors } from '../../../support/garbage.ts';
import { test } from '../../../support/uvu.ts';
import { withDir } from '../../store/entries.ts';
import { type ListeningApi, listeningApi } from '../listening.ts';
import { MemoryCluster } from '../memory-cluster.ts';

const path = '/api/v1/namespaces/default/secrets';
const count = 36;
const data = { release: Buffer.alloc(1_000_000, 'helm').toString('base64') };

async function storeRelease(store: MemoryCluster, name: string): Promise<void> {
  const metadata = { name, namespace: 'default', uid: name, labels: { name } };
  const value = encodeObject({ apiVersion: 'v1', kind: 'Secret', metadata, type: 'helm', data } as Secret);
  await store.write({ conditions: [], operations: [{ type: 'put', key: `/registry/core/secrets/default/${name}`, value }] });
}

/** Starts an API on Secrets that are only on disk. `reads` collects the keys that are read from there. */
function withReleases(work: (it: ListeningApi, reads: Set<string>) => Promise<void>): Promise<void> {
  return withDir(async (dir) => {
    const store = await MemoryCluster.open({ dir });
    for (let index = 0; index < count; index++) await storeRelease(store, `r${index}`);
    await store.inner.flush();

    const reads = new Set<string>();
    const { read } = StoreDisk.prototype;
    StoreDisk.prototype.read = function (key) {
      reads.add(key);
      return read.call(this, key);
    };
    const it = await listeningApi({ store });
    try {
      // The outlines are computed without a request.
      for (let round = 0; round < 100 * count && reads.size < count; round++) await nextRound();
      assert.is(reads.size, count);
      reads.clear();
      await work(it, reads);
    } finally {
      StoreDisk.prototype.read = read;
      await it.close();
      await store.inner.close();
    }
  });
}

test("a new leader's lists read no large value, and a selector reads only its matches", () =>
  withReleases(async ({ api, request }, reads) => {
    const client = api.client();
    assert.is((await client.list(secrets, { ownershipOnly: true })).items.length, count);
    assert.equal((await client.list(secrets, { fieldSelector: 'type=kubernetes.io/service-account-token' })).items, []);
    assert.is(reads.size, 0);

    const { items } = (await request(`${path}?labelSelector=name+in+(r3,other)&fieldSelector=type=helm`)).json<{
      items: Secret[];
    }>();
    assert.equal(
      items.map((item) => item.data?.release === data.release),
      [true],
    );
    assert.is(reads.size, 1);

    const outlines = await client.list(customResourceDefinitions, { outlineOnly: true });
    const routes = outlines.items.find(({ spec }) => spec.names.kind === 'HTTPRoute');
    assert.ok(routes?.spec.versions.every(({ name, schema }) => name && !schema));
  }));

test('a large collection is streamed as Protobuf, and deleted with a bounded response', () =>
  withReleases(async ({ request, open }) => {
    const list = (await request(path)).json();
    const response = await open(path, { headers: { accept: 'application/vnd.kubernetes.protobuf' } });
    assert.is(response.headers['content-length'], undefined);
    assert.ok(Buffer.concat(await response.toArray()).equals(await encode(list, { encoding: 'protobuf', pretty: false })));

    const { items } = (await request(path, { method: 'DELETE' })).json<{ items: Secret[] }>();
    assert.equal([items.length, items.filter((item) => item.data).length], [count, 25]);
    assert.equal((await request(path)).json().items, []);
  }));

test('YAML and pretty JSON are the same item by item as when encoded at once', async () => {
  const { api, request, close } = await listeningApi();
  try {
    for (const name of ['a', 'b', 'c', 'd']) {
      const list = (await request(path)).json();
      assert.is((await request(`${path}?pretty=true`)).text, String(await encode(list, { encoding: 'json', pretty: true })));
      const yaml = await request(path, { headers: { accept: 'application/yaml' } });
      assert.is(yaml.text, String(await encode(list, { encoding: 'yaml', pretty: false })));

      await api
        .client()
        .create(secrets, { metadata: { name, annotations: { text: ' two\nlines ä\n\n' } } }, { namespace: 'default' });
    }
  } finally {
    await close();
  }
});

test('only a few large events stay encoded', async () => {
  const cache = new EncodedEvents();
  const record = { key: '/a', value: Buffer.alloc(500_000), createRevision: 1, modRevision: 1 };
  const encodeEvent = () => {
    const event = { type: 'put', record, previous: undefined, revision: 1 } as const;
    const notice = { type: 'ADDED', record, revision: 1, event } as const;
    return new WeakRef(cache.get(notice, { view: { type: 'plain' } } as never, '', () => Buffer.from(record.value)));
  };

  assert.is(await survivors(Array.from({ length: 20 }, encodeEvent)), 2);
  assert.ok(encodeEvent().deref());
});

test('an internal watch ends with 410 when too many bytes wait', async () => {
  const backlog = new WatchBacklog<string>();
  for (const event of ['a', 'b']) backlog.push(event, backlogBytesMax);

  const events = backlog.events(new AbortController().signal);
  assert.is((await events.next()).value, 'a');
  assert.is(await events.next().catch(({ status }) => status.code), 410);
});

test.run();

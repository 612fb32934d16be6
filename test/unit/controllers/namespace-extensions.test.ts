/** A deleted namespace's objects in an extension API server. */
import * as assert from 'uvu/assert';
import { aggregatedForm } from '../../../src/api/aggregation/remote-discovery.ts';
import type { ExtensionServers } from '../../../src/controllers/context.ts';
import { conditionOf } from '../../../src/machinery/objects/conditions.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { ifFound } from '../../../src/machinery/values/status.ts';
import { test } from '../../support/uvu.ts';
import { type World, withControllers } from './real-controllers.ts';

const meters = { group: 'example.com', version: 'v1', resource: 'meters', kind: 'Meter', namespaced: true };
const meter = (namespace: string, name = 'gas') => ({ metadata: { namespace, name, uid: `of-${namespace}` } });
const listing = (...items: object[]) => ({ code: 200, text: JSON.stringify({ items }) });
const responding = (code: number) => ({ code, text: JSON.stringify({ message: 'not now' }) });

type Response = ReturnType<typeof responding>;

/** Deletes the namespace `old`, and runs `meanwhile`. Then the namespace has two minutes to go. */
async function deletion(
  server: { list(world: World): Response | Promise<Response>; delete(): Response; unavailable?: string[] },
  meanwhile?: (world: World) => Promise<void>,
) {
  const outcome = { deletions: [] as unknown[], isGone: false };
  const started = Promise.withResolvers<World>();
  const extensionServers: ExtensionServers = {
    deletableResources: async () => ({ resources: [meters], unavailable: server.unavailable ?? [] }),
    async send({ method, path, body }) {
      if (method === 'GET') return server.list(await started.promise);
      outcome.deletions.push([path, (body as { preconditions: object }).preconditions]);
      return server.delete();
    },
  };

  await withControllers(
    async (world) => {
      const { client, clock } = world;
      started.resolve(world);
      const { uid } = (await client.create(r.namespaces, { metadata: { name: 'old' } })).metadata;
      await client.delete(r.namespaces, 'old');
      await meanwhile?.(world);

      await clock.advance(120_000);
      outcome.isGone = (await ifFound(client.get(r.namespaces, 'old')))?.metadata.uid !== uid;
    },
    { extensionServers },
  );
  return outcome;
}

test('they are deleted before the namespace goes, which waits while the server fails', async () => {
  let [items, code] = [[meter('old')], 503];
  const server = {
    list: () => listing(...items),
    delete() {
      if (code === 200) items = [];
      return responding(code);
    },
  };

  const { deletions, isGone } = await deletion(server, async ({ client, check }) => {
    const refusal = async () => conditionOf(await client.get(r.namespaces, 'old'), 'NamespaceDeletionContentFailure');
    await check(async () => (await refusal())?.message?.includes('not now') === true, 'the failure');
    code = 200;
  });
  assert.equal([items, isGone], [[], true]);
  assert.equal(deletions.at(-1), ['/apis/example.com/v1/namespaces/old/meters/gas', { uid: 'of-old' }]);
});

test('the namespace waits for a server that refuses, keeps failing, or keeps its objects', async () => {
  for (const list of [responding(403), responding(500), listing(meter('old'))])
    assert.not.ok((await deletion({ list: () => list, delete: () => responding(200) })).isGone);
});

test('the namespace waits for an unavailable server, and goes once its APIService does', async () => {
  const server = { list: () => listing(), delete: () => responding(200), unavailable: ['v1.down.test'] };
  const { isGone } = await deletion(server, async ({ client, clock }) => {
    await clock.advance(120_000);
    const refusal = conditionOf(await client.get(r.namespaces, 'old'), 'NamespaceDeletionContentFailure');
    assert.match(refusal?.message ?? '', 'v1.down.test');
    server.unavailable = [];
  });
  assert.ok(isGone);
});

test('nothing is deleted in a server that ignores the namespace, or by a name that leaves the collection', async () => {
  for (const odd of [meter('other'), meter('old', ''), meter('old', '..')]) {
    const { deletions, isGone } = await deletion({ list: () => listing(meter('old'), odd), delete: () => responding(200) });
    assert.equal([deletions, isGone], [[], false]);
  }
});

test('a namespace that is created again during the listing keeps its objects', async () => {
  async function list({ client }: World): Promise<Response> {
    const old = await client.get(r.namespaces, 'old');
    await client.update(r.namespaces, { ...old, spec: { finalizers: [] } }, { subresource: 'finalize' });
    await client.create(r.namespaces, { metadata: { name: 'old' } });
    return listing(meter('old'));
  }
  assert.equal((await deletion({ list, delete: () => responding(200) })).deletions, []);
});

test('a resource whose verbs are null has none', () => {
  const [found] = aggregatedForm(JSON.parse('[{"name": "meters", "namespaced": true, "verbs": null}]'), meters);
  assert.equal(found?.verbs, []);
});

test.run();

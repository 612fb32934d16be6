/** The images of a deleted namespace, with the real API and its history. */
import * as assert from 'uvu/assert';
import { readCatalog, updateCatalog } from '../../../../src/api/imported-images/catalog-store.ts';
import { ownedBy, withRestored } from '../../../../src/api/imported-images/former-images.ts';
import { systemClock as clock } from '../../../../src/lib/time/clock.ts';
import { type ImageVersion, importPaths } from '../../../../src/machinery/pods/imported-images.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { test } from '../../../support/uvu.ts';
import { restoringApi } from '../history/restoring-api.ts';

const namespace = 'shop';
const { signal } = new AbortController();

function imagesOf(repository: string) {
  const config = { digest: `sha256:${repository}`, sizeBytes: 1 };
  const images = [{ platform: { os: 'linux', architecture: 'amd64' }, config, layers: [] }];
  return {
    versions: [{ repository, digest: config.digest, tags: ['1'], images, importedAtMs: 1 }],
    blobs: [{ ...config, id: repository, receivers: [], reservedAtMs: 1 }],
  };
}

test('only a restore gets them, and only an administrator lists or prunes them', async () => {
  const it = await restoringApi();
  const { client, store } = it;
  const listed = async (query: string) =>
    (await it.request(`${importPaths.list}${query}`)).json<ImageVersion[]>().map(({ repository }) => repository);

  async function createWith(repository: string): Promise<number> {
    await client.create(r.namespaces, { metadata: { name: namespace } });
    assert.equal(await listed('?namespace=shop'), []);
    await updateCatalog({ store, clock, namespace, signal }, (catalog) => ({ ...catalog, ...imagesOf(repository) }));
    return store.revision;
  }

  try {
    const first = await createWith('private');
    await it.remove(r.namespaces, namespace);
    await createWith('other');
    assert.equal([await listed('?namespace=shop'), await listed('')], [['other'], ['other', 'private']]);
    assert.equal(
      readCatalog(store, namespace).pruned?.map(({ repository }) => repository),
      ['private'],
    );

    // The second restore follows one that gave the namespace a new UID.
    for (let round = 0; round < 2; round++) {
      await it.remove(r.namespaces, namespace);
      assert.is((await it.restore(`namespace/${namespace}`, first)).state, 'done');
      assert.equal(await listed('?namespace=shop'), ['private']);
    }

    const pruned = await it.request(`${importPaths.prune}?namespace=shop&all=true`, { method: 'POST', body: '{}' });
    assert.equal([pruned.json<{ freedBytes: number }>().freedBytes, await listed('')], [2, []]);
    assert.equal(
      readCatalog(store, namespace).removed.map(({ id }) => id),
      ['private', 'other'],
    );
  } finally {
    await it.close();
  }
});

test('a catalog without a recorded owner belongs to the namespace that exists, or else to a restored one', () => {
  const stored = { ...imagesOf('old'), removed: [] };
  assert.equal(ownedBy(stored, 'present', 0), { ...stored, namespaceUids: ['present'] });

  const successor = ownedBy(ownedBy(stored, undefined, 0), 'new', 0);
  assert.equal([successor.versions, withRestored(successor, 'any').versions], [[], stored.versions]);
});

test.run();

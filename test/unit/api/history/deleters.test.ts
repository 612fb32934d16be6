/** "Deleted by" names who asked for a deletion, whoever completed it. */
import * as assert from 'uvu/assert';
import { historyText } from '../../../../src/cli/history/history-text.ts';
import type { DeletedObjects, ObjectHistory } from '../../../../src/history/client/responses.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { suite } from '../../../support/uvu.ts';
import { type Loose, ownedBy, type RestoringApi, restoringApi } from './restoring-api.ts';

const test = suite<{ it: RestoringApi }>('deleters');
test.before(async (context) => {
  context.it = await restoringApi();
});
test.after(({ it }) => it.close());

const namespace = 'default';
const as = (it: RestoringApi, name: string) => it.api.client({ name, groups: ['system:masters'] });
const create = (it: RestoringApi, resource: r.Resource, name: string, metadata: object = {}, rest: object = {}) =>
  it.client.create(resource, { metadata: { name, ...metadata }, ...rest } as Loose, { namespace, ...metadata });

async function deleter(it: RestoringApi, of: string, within = namespace, headers = {}) {
  const { changes } = await it.query<ObjectHistory>(`?of=${of}&namespace=${within}`, 'GET', headers);
  const { user, alongWith, completedBy } = changes.find(({ type }) => type === 'deleted')!;
  return [user, alongWith, completedBy].filter(Boolean);
}

test('a user with one namespace sees who deleted a PVC, not the controller that removed its finalizer', async ({ it }) => {
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Mi' } } };
  await create(it, r.persistentVolumeClaims, 'data', {}, { spec });
  const roleRef = { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'view' };
  await create(it, r.roleBindings, 'cat', {}, { roleRef, subjects: [{ kind: 'User', name: 'cat' }] });
  await as(it, 'ann').delete(r.persistentVolumeClaims, 'data', { namespace });
  await it.gone(r.persistentVolumeClaims, 'data', namespace);
  assert.equal(await deleter(it, 'pvc/data', namespace, { 'impersonate-user': 'cat' }), ['ann']);
});

test('a graceful deletion, an eviction and the deletion of a collection name their requesters', async ({ it }) => {
  const spec = { nodeName: 'a', containers: [{ name: 'main', image: 'web' }] };
  await it.client.create(r.nodes, { metadata: { name: 'a' } });
  for (const name of ['graceful', 'evicted', 'selected']) await create(it, r.pods, name, { labels: { name } }, { spec });
  const by = (name: string) => ({ 'impersonate-user': name, 'impersonate-group': 'system:masters' });
  const path = `/api/v1/namespaces/${namespace}/pods`;
  const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: 'evicted', namespace } };
  await it.request(`${path}/graceful`, { method: 'DELETE', headers: by('ann') });
  await it.request(`${path}/evicted/eviction`, {
    method: 'POST',
    body: JSON.stringify(eviction),
    headers: { ...by('bob'), 'content-type': 'application/json' },
  });
  await it.request(`${path}?labelSelector=name%3Dselected`, { method: 'DELETE', headers: by('cat') });

  const node = it.api.client({ name: 'system:node:a', groups: ['system:nodes'] });
  for (const name of ['graceful', 'evicted']) await node.delete(r.pods, name, { namespace, gracePeriodSeconds: 0 });
  await as(it, 'dan').delete(r.pods, 'selected', { namespace, gracePeriodSeconds: 0 });
  assert.equal(await deleter(it, 'pod/graceful'), ['admin as ann']);
  assert.equal(await deleter(it, 'pod/evicted'), ['admin as bob']);
  assert.equal(await deleter(it, 'pod/selected'), ['admin as cat', 'dan']);
});

for (const propagationPolicy of ['Background', 'Foreground'] as const) {
  test(`dependents name who deleted their owner: ${propagationPolicy}`, async ({ it }) => {
    const [top = '', middle = '', leaf = ''] = ['top', 'middle', 'leaf'].map(
      (name) => `${name}-${propagationPolicy.toLowerCase()}`,
    );
    const owner = await create(it, r.configMaps, middle, ownedBy(await create(it, r.configMaps, top)));
    await create(it, r.configMaps, leaf, ownedBy(owner));
    await as(it, 'ann').delete(r.configMaps, top, { namespace, propagationPolicy });
    for (const name of [top, leaf]) await it.gone(r.configMaps, name, namespace);
    await create(it, r.configMaps, top);
    await as(it, 'bob').delete(r.configMaps, top, { namespace });

    assert.equal(await deleter(it, `cm/${leaf}`), ['ann', `configmaps/${top}`]);
    const { items } = await it.query<DeletedObjects>('deleted');
    assert.is(items.find(({ name }) => name === leaf)?.user, 'ann');
  });
}

test('the cluster stays the deleter while the owner only waits for a finalizer', async ({ it }) => {
  const owner = await create(it, r.configMaps, 'held', { finalizers: ['example.com/hold'] });
  await create(it, r.configMaps, 'part', ownedBy(owner));
  await as(it, 'ann').delete(r.configMaps, 'held', { namespace });
  await it.remove(r.configMaps, 'part', namespace);
  assert.equal(await deleter(it, 'cm/part'), ['system:apiserver']);

  await as(it, 'operator').patch(r.configMaps, 'held', 'merge', { metadata: { finalizers: null } }, { namespace });
  assert.equal(await deleter(it, 'cm/held'), ['ann', 'operator']);
});

test('the contents of a namespace name who deleted it, unless they were deleted before', async ({ it }) => {
  await it.client.create(r.namespaces, { metadata: { name: 'shop' } });
  for (const name of ['early', 'late']) await create(it, r.configMaps, name, { namespace: 'shop' });
  await it.remove(r.configMaps, 'early', 'shop');
  await as(it, 'ann').delete(r.namespaces, 'shop');
  await it.gone(r.namespaces, 'shop');

  assert.equal(await deleter(it, 'namespace/shop'), ['ann']);
  assert.equal(await deleter(it, 'cm/late', 'shop'), ['ann', 'namespaces/shop']);
  assert.equal(await deleter(it, 'cm/early', 'shop'), ['system:apiserver']);
  const history = await it.query<ObjectHistory>('?of=cm/late&namespace=shop');
  assert.match(historyText(history), /deleted by ann.*, along with namespaces\/shop/);
});

test('custom resources name who deleted their CRD', async ({ it }) => {
  await create(it, await it.define('Gadget'), 'one');
  await as(it, 'ann').delete(r.customResourceDefinitions, 'gadgets.example.com');
  await it.gone(r.customResourceDefinitions, 'gadgets.example.com');
  await it.define('Gadget');
  assert.equal(await deleter(it, 'gadget/one'), ['ann', 'customresourcedefinitions.apiextensions.k8s.io/gadgets.example.com']);
});

test.run();

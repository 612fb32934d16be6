/** Restores among running controllers: owners, retries, identity and Helm releases. */
import { gzipSync } from 'node:zlib';
import * as assert from 'uvu/assert';
import { restore } from '../../../../src/api/history/restore-steps.ts';
import { kinds } from '../../../../src/api/kinds/index.ts';
import type { DeletedObjects } from '../../../../src/history/client/responses.ts';
import type { RestoreStep } from '../../../../src/history/client/restore-plan.ts';
import { runText } from '../../../../src/history/client/restore-text.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import { helmCharts, untrustedWriter } from '../../../../src/machinery/helm/helm-charts.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { ifFound } from '../../../../src/machinery/values/status.ts';
import { suite } from '../../../support/uvu.ts';
import { examples } from '../kinds/examples.ts';
import { listeningApi } from '../listening.ts';
import { type Loose, ownedBy, type RestoringApi, restoringApi, until } from './restoring-api.ts';

const test = suite('restores');
let it: RestoringApi;
let databases: r.Resource;
let namespace: string;
let count = 0;

test.before(async () => {
  it = await restoringApi();
  databases = await it.define('Database');
});
test.before.each(async () => {
  namespace = `team-${++count}`;
  await create(r.namespaces, namespace);
});
test.after(() => it.close());

const within = ({ namespaced }: r.Resource) => (namespaced ? { namespace } : {});
const create = (resource: r.Resource, name: string, metadata = {}, fields: object = examples[resource.kind]?.fields ?? {}) =>
  it.client.create(resource, { metadata: { name, ...metadata }, ...structuredClone(fields) }, within(resource));
const get = (resource: r.Resource, name: string) => it.client.get(resource as r.Resource<Loose>, name, within(resource));
const remove = (resource: r.Resource, name: string) => it.remove(resource, name, within(resource).namespace);
const here = (of: string) => `${of}&namespace=${namespace}`;
const writes = (steps: RestoreStep[]) => steps.filter(({ isAdoption }) => !isAdoption).map(({ title }) => title);

async function restored(of: string, revision: number, headers = {}): Promise<void> {
  const run = await it.restore(here(of), revision, headers);
  assert.is(run.state, 'done', runText(run));
}

/** Runs these steps only, as an attempt that ends early. */
function runSteps(steps: RestoreStep[], plan = async () => steps) {
  return restore(steps, {
    client: it.client,
    plan,
    hasAccount: () => true,
    clock: systemClock,
    signal: new AbortController().signal,
  });
}

/** Returns the revision before the deletion. */
async function deletedDatabase(): Promise<number> {
  const owner = ownedBy(await create(databases, 'db'));
  const shard = ownedBy(await create(databases, 'shard', owner));
  await create(r.secrets, 'password', owner);
  await create(r.persistentVolumeClaims, 'data', shard);
  const { revision } = it.store;
  for (const name of ['db', 'shard']) await remove(databases, name);
  await remove(r.secrets, 'password');
  await remove(r.persistentVolumeClaims, 'data');
  return revision;
}

test('data comes before the custom resource, and gets its owner wherever the restore was interrupted', async () => {
  for (let written = 0; written < 7; written++) {
    namespace = `interrupted-${written}`;
    await create(r.namespaces, namespace);
    const revision = await deletedDatabase();
    const { steps } = await it.plan(here('database/db'), revision);
    assert.equal(writes(steps), [
      'secrets/password',
      'persistentvolumeclaims/data',
      'databases.example.com/shard',
      'databases.example.com/db',
    ]);

    assert.is(await runSteps(steps.slice(0, written)), undefined);
    await restored('database/db', revision);
    for (const [resource, name, owner] of [
      [r.secrets, 'password', 'db'],
      [r.persistentVolumeClaims, 'data', 'shard'],
      [databases, 'shard', 'db'],
    ] as const) {
      const { ownerReferences, annotations } = (await get(resource, name)).metadata;
      assert.equal({ ownerReferences }, ownedBy(await get(databases, owner)));
      assert.not(annotations?.['kontiki.io/awaits-owner']);
    }
  }
});

test('an object with only the name of a former owner or dependent is not taken for it', async () => {
  const revision = await deletedDatabase();
  await create(databases, 'shard');
  await restored('pvc/data', revision);
  assert.is((await get(r.persistentVolumeClaims, 'data')).metadata.ownerReferences, undefined);

  await create(r.secrets, 'password');
  await restored('database/db', revision);
  assert.is((await get(r.secrets, 'password')).metadata.ownerReferences, undefined);
});

test('a PVC that another client creates during the restore fails it', async () => {
  const revision = await deletedDatabase();
  const plan = async () => (await it.plan(here('database/db'), revision)).steps;
  const steps = await plan();
  await create(r.persistentVolumeClaims, 'data');
  assert.equal(await runSteps(steps, plan), { failure: { reason: 'Changed' }, left: [] });
});

test('a dependent that is still being deleted refuses the restore', async () => {
  await create(r.persistentVolumeClaims, 'data', { ...ownedBy(await create(databases, 'db')), finalizers: ['example.com/hold'] });
  const { revision } = it.store;
  await remove(databases, 'db');
  await it.client.delete(r.persistentVolumeClaims, 'data', { namespace });
  assert.is(
    (await it.request(`/kontiki/history/restoration?of=${here('database/db')}&revision=${revision}`, { method: 'POST' })).code,
    409,
  );
});

test('a cluster-scoped owner brings back its dependents, and objects without a CRD are named', async () => {
  const fleets = await it.define('Fleet', 'Cluster');
  await create(r.secrets, 'password', ownedBy(await create(fleets, 'all')));
  await create(await it.define('Boat'), 'raft');
  const { revision } = it.store;
  await remove(fleets, 'all');
  await remove(r.secrets, 'password');
  await remove(r.customResourceDefinitions, 'boats.example.com');

  await restored('fleet/all', revision);
  assert.equal((await get(r.secrets, 'password')).metadata.ownerReferences, ownedBy(await get(fleets, 'all')).ownerReferences);
  assert.match((await it.plan(`ns/${namespace}`, revision)).notes.join(), 'raft');
});

test('a paused Deployment gets its pods back', async () => {
  const pods = async () => (await it.client.list(r.pods, { namespace })).items.length;
  await create(r.deployments, 'web');
  await until(pods);
  await it.client.patch(r.deployments, 'web', 'merge', { spec: { paused: true } }, { namespace });
  await remove(r.namespaces, namespace);
  await restored(`ns/${namespace}`, await it.defaultRevision(`ns/${namespace}`));
  await until(pods);
});

test('a reverted object has its former field managers', async () => {
  const apply = (version: string) => {
    const object = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'app' }, data: { version } };
    return it.client.patch(r.configMaps, 'app', 'apply', object, { namespace, fieldManager: 'helm' });
  };
  await apply('1');
  const { revision } = it.store;
  await apply('2');
  await restored('cm/app', revision);
  assert.equal((await apply('3')).data, { version: '3' });
});

test('a retry after a rollback has the same point in time, and a later deletion has its own', async () => {
  const of = `ns/${namespace}`;
  await create(r.priorityClasses, 'high');
  await create(r.pods, 'web', {}, { spec: { priorityClassName: 'high', containers: [{ name: 'c', image: 'web:1' }] } });
  await remove(r.namespaces, namespace);
  await remove(r.priorityClasses, 'high');
  const revision = await it.defaultRevision(of);
  assert.is((await it.restore(of, revision)).state, 'failed');
  await it.gone(r.namespaces, namespace);
  assert.is(await it.defaultRevision(of), revision);
  assert.is((await it.query<DeletedObjects>('deleted')).items.find(({ name }) => name === namespace)?.revision, revision);

  await create(r.priorityClasses, 'high');
  await restored(of, revision);
  await remove(r.namespaces, namespace);
  assert.ok((await it.defaultRevision(of)) > revision);
});

test('a retry after an interruption has the same point in time', async () => {
  const of = `ns/${namespace}`;
  for (let index = 0; index < 20; index++) await create(r.secrets, `s${index}`);
  await remove(r.namespaces, namespace);
  const revision = await it.defaultRevision(of);

  const other = await listeningApi({ store: it.store, kinds, history: it.history });
  const begun = new Promise<void>((resolve) => {
    it.store.beforeWrite = () => void (it.store.get(`/registry/core/secrets/${namespace}/s0`) && resolve());
  });
  const request = Promise.allSettled([
    other.request(`/kontiki/history/restoration?of=${of}&revision=${revision}`, { method: 'POST' }),
  ]);
  await begun;
  await other.close();
  await request;

  assert.is(await it.defaultRevision(of), revision);
  await restored(of, revision);
  assert.is((await it.request(`/kontiki/history/before-deletion?of=${of}`)).code, 409);
});

test('a PVC is not bound to other storage that has the name of its volume', async () => {
  const spec = (kind: string, fields: object) => ({
    spec: { ...(examples[kind]?.fields.spec as object), storageClassName: '', ...fields },
  });
  const createVolume = (path: string) =>
    create(r.persistentVolumes, 'disk', {}, spec('PersistentVolume', { hostPath: { path } }));
  await createVolume('/ours');
  await create(r.persistentVolumeClaims, 'data', {}, spec('PersistentVolumeClaim', { volumeName: 'disk' }));
  const { revision } = it.store;
  await remove(r.persistentVolumeClaims, 'data');

  for (const [path, withoutData] of [
    ['/theirs', ['data']],
    ['/ours', []],
  ] as const) {
    await remove(r.persistentVolumes, 'disk');
    await createVolume(path);
    assert.equal((await it.plan(here('pvc/data'), revision)).withoutData, withoutData);
  }
});

const asAnn = { 'impersonate-user': 'ann' };
const bindAnn = (kind: string, name: string) =>
  create(r.roleBindings, name, {}, { roleRef: { kind, name }, subjects: [{ kind: 'User', name: 'ann' }] });

test("a namespace's admin restores a Role with its binding", async () => {
  await bindAnn('ClusterRole', 'admin');
  const owner = ownedBy(await create(r.roles, 'reader'));
  await create(r.roleBindings, 'reader', owner, { roleRef: { kind: 'Role', name: 'reader' } });
  const { revision } = it.store;
  await remove(r.roles, 'reader');
  await remove(r.roleBindings, 'reader');
  await restored('role/reader', revision, asAnn);
  await get(r.roleBindings, 'reader');
});

test("a namespace's admin reads its history and restores it, but no other namespace", async () => {
  await bindAnn('ClusterRole', 'admin');
  const deleted: r.Resource[] = [r.configMaps, r.secrets, r.deployments, r.services];
  for (const resource of deleted) await create(resource, 'web');
  const { revision } = it.store;
  for (const resource of deleted) await remove(resource, 'web');

  await restored(`ns/${namespace}`, revision, asAnn);
  for (const resource of deleted) await get(resource, 'web');

  const history = (name: string, headers = {}) => it.request(`/kontiki/history?of=ns/${name}`, { headers });
  assert.equal((await history(namespace, asAnn)).text, (await history(namespace)).text);
  assert.is((await history('default', asAnn)).code, 403);
});

test("a namespace's admin cannot restore an earlier namespace of that name", async () => {
  await create(r.secrets, 'of-others');
  const { revision } = it.store;
  await it.remove(r.namespaces, namespace);
  await it.client.create(r.namespaces, { metadata: { name: namespace } });
  await bindAnn('ClusterRole', 'admin');

  for (const path of ['restoration', 'difference']) {
    const { code } = await it.request(`/kontiki/history/${path}?of=ns/${namespace}&revision=${revision}`, { headers: asAnn });
    assert.is(code, 403, path);
  }
});

/** Installs and uninstalls a release as Helm would. Returns the revision in between. */
async function uninstalledChart(annotations = {}): Promise<number> {
  const released: r.Resource[] = [r.deployments, r.persistentVolumeClaims, r.clusterRoles];
  let manifest = '';
  for (const resource of released) {
    const { apiVersion, kind } = await create(resource, namespace);
    manifest += `---\n# Source: app.yaml\napiVersion: ${apiVersion}\nkind: ${kind}\nmetadata: {name: ${namespace}}\n`;
  }
  const release = gzipSync(JSON.stringify({ manifest })).toString('base64');
  const labels = { owner: 'helm', name: 'app', version: '1', status: 'deployed' };
  await create(r.secrets, 'record', { labels, annotations }, { stringData: { release } });
  await create(r.secrets, 'values');
  await create(r.secrets, 'unrelated', { annotations: { 'meta.helm.sh/release-name': 'app' } });
  await create(helmCharts, 'app', {}, { spec: { chart: 'app', valuesSecrets: [{ name: 'values', keys: ['key'] }] } });

  const { revision } = it.store;
  for (const resource of released) await remove(resource, namespace);
  for (const name of ['record', 'unrelated']) await remove(r.secrets, name);
  await remove(helmCharts, 'app');
  return revision;
}

test('a HelmChart comes back after its release, with the inputs that it had', async () => {
  const revision = await uninstalledChart();
  await it.client.patch(r.secrets, 'values', 'merge', { stringData: { key: 'edited' } }, { namespace });
  assert.equal(writes((await it.plan(here('helmchart/app'), revision)).steps), [
    'secrets/values',
    'secrets/record',
    `persistentvolumeclaims/${namespace}`,
    `clusterroles.rbac.authorization.k8s.io/${namespace}`,
    `deployments.apps/${namespace}`,
    'helmcharts.helm.cattle.io/app',
  ]);

  await bindAnn('ClusterRole', 'cluster-admin');
  assert.is((await it.restore(here('helmchart/app'), revision, asAnn)).state, 'failed');
  assert.is(await ifFound(get(r.secrets, 'record')), undefined);

  await restored('helmchart/app', revision);
  assert.equal((await get(r.secrets, 'values')).data, examples.Secret?.fields.data);
});

test('an untrusted release record selects no objects, and stays untrusted', async () => {
  await restored('helmchart/app', await uninstalledChart({ [untrustedWriter]: 'ann' }));
  assert.is(await ifFound(get(r.clusterRoles, namespace)), undefined);
  assert.is((await get(r.secrets, 'record')).metadata.annotations?.[untrustedWriter], 'ann');
});

test("a namespace's plan names the extension API servers, whose objects have no history", async () => {
  const { spec } = examples.APIService!.fields as { spec: object };
  const groups = ['g.example.com', 'custom.metrics.k8s.io'];
  for (const group of groups) await create(r.apiServices, `v1.${group}`, {}, { spec: { ...spec, group } });
  await remove(r.namespaces, namespace);

  const { notes } = await it.plan(`ns/${namespace}`, await it.defaultRevision(`ns/${namespace}`));
  for (const group of groups) await remove(r.apiServices, `v1.${group}`);
  assert.equal(
    groups.map((group) => notes.join().includes(group)),
    [true, false],
  );
});

test.run();

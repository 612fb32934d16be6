/** Restoring PVCs from the trash, against the whole API and an agent that only lists its trash. */
import { randomUUID } from 'node:crypto';
import { createServer } from 'node:http';
import { duplexPair } from 'node:stream';
import * as assert from 'uvu/assert';
import { kinds } from '../../../../src/api/kinds/index.ts';
import type { HistoryMoment } from '../../../../src/history/client/responses.ts';
import type { Restoration } from '../../../../src/history/client/restore-plan.ts';
import type { RestorationRun } from '../../../../src/history/client/restore-text.ts';
import type { PersistentVolume } from '../../../../src/machinery/kinds/kind-types.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { ifFound, serviceUnavailable } from '../../../../src/machinery/values/status.ts';
import { seriesHistoryOf } from '../../../../src/machinery/volumes/backup-series.ts';
import { backedUp, backupUid } from '../../../../src/machinery/volumes/backups.ts';
import type { DeletedVolumes } from '../../../../src/machinery/volumes/deleted-volumes.ts';
import { localSize, localSource, onNode } from '../../../../src/machinery/volumes/local.ts';
import { fromTrash } from '../../../../src/machinery/volumes/trash.ts';
import { volumeSummary } from '../../../../src/machinery/volumes/volume-summary.ts';
import { suite } from '../../../support/uvu.ts';
import { type ListeningApi, listeningApi } from '../listening.ts';
import { MemoryCluster } from '../memory-cluster.ts';
import { recordedHistory } from './recorded-history.ts';

interface Context {
  it: ListeningApi;
  /** Starts the history anew, and gives the trash entry the summary that an agent records. */
  eraseHistory: (summary?: object) => Promise<void>;
  /** `trash` is undefined while the node is down. */
  node: { trash: object[] | undefined };
}

const test = suite<Context>('volumes in the trash');
const namespace = 'default';
const entry = { handle: 'disk', volume: 'disk', claim: 'default/data', deletedAt: '2100-01-01T00:00:00.000Z' };
const modes = { accessModes: ['ReadWriteOnce'], storageClassName: 'local' };
const asAnn = { 'impersonate-user': 'ann' };

async function createClaim(it: ListeningApi, name: string) {
  const spec = { ...modes, volumeName: 'disk', resources: { requests: { storage: '1Gi' } } };
  return it.api.client().create(r.persistentVolumeClaims, { metadata: { name }, spec }, { namespace });
}
async function deleteClaim(it: ListeningApi, name: string): Promise<void> {
  await it.api.client().delete(r.persistentVolumeClaims, name, { namespace });
  await it.api.client().patch(r.persistentVolumeClaims, name, 'merge', { metadata: { finalizers: null } }, { namespace });
}

test.before.each(async (context) => {
  const node: Context['node'] = { trash: [] };
  const agent = createServer((_, response) => response.setHeader('connection', 'close').end(JSON.stringify(node.trash)));
  const connect = async () => {
    if (!node.trash) throw serviceUnavailable('the node is down');
    const [near, far] = duplexPair();
    agent.emit('connection', far);
    return near;
  };
  const store = await MemoryCluster.open();
  const history = await recordedHistory(store);
  const it = await listeningApi({ store, kinds, history, agents: { connect } });
  Object.assign(context, { it, node });
  const client = it.api.client();
  await client.create(r.nodes, { metadata: { name: 'one' } });
  const { uid, resourceVersion } = (await createClaim(it, 'data')).metadata;
  node.trash = [{ ...entry, claimUid: uid }];
  const volumeSpec = { csi: localSource('disk', 'one'), nodeAffinity: onNode('one'), persistentVolumeReclaimPolicy: 'Delete' };
  await client.create(r.persistentVolumes, {
    metadata: {
      name: 'disk',
      annotations: { [localSize]: '1073741824', [backedUp]: '2027-01-02T03:04:05.678Z', [backupUid]: 'first' },
    },
    spec: { ...modes, ...volumeSpec, capacity: { storage: '1Gi' }, claimRef: { namespace, name: 'data', uid, resourceVersion } },
  });
  await deleteClaim(it, 'data');
  const last = await client.patch<PersistentVolume>(r.persistentVolumes, 'disk', 'merge', { metadata: { finalizers: null } });
  await client.delete(r.persistentVolumes, 'disk');
  context.eraseHistory = async (summary) => {
    node.trash = [{ ...entry, claimUid: uid, summary: { ...volumeSummary(last), ...summary } }];
    Object.assign(history, await recordedHistory(store));
  };
});
test.after.each(({ it }) => it.close());

/** The URL that restores the PVC as it was before its deletion. */
async function addressOf(it: ListeningApi, name: string): Promise<string> {
  const { revision } = (await it.request(`/kontiki/history/before-deletion?of=pvc/${name}`)).json<HistoryMoment>();
  return `/kontiki/history/restoration?of=pvc/${name}&revision=${revision}`;
}
const planOf = async (it: ListeningApi, name = 'data') => (await it.request(await addressOf(it, name))).json<Restoration>();
const claimOf = (it: ListeningApi) => ifFound(it.api.client().get(r.persistentVolumeClaims, 'data', { namespace }));

/** Restores the PVC while the agent answers the new volume with `patch`. */
async function restored(it: ListeningApi, patch: object, headers = {}): Promise<RestorationRun> {
  const address = `${await addressOf(it, 'data')}&id=${randomUUID()}`;
  for (let hasResponse = false; ;) {
    const response = await it.request(address, { method: 'POST', headers });
    assert.is(response.code, 200, response.text);
    const run = response.json<RestorationRun>();
    if (run.state !== 'running') return run;
    if (hasResponse || run.written === 0) continue;
    assert.is(await claimOf(it), undefined, 'the PVC waits for its data');
    await it.api.client().patch(r.persistentVolumes, 'disk', 'merge', patch, { subresource: 'status' });
    hasResponse = true;
  }
}

async function visibleTrash(it: ListeningApi, headers = {}) {
  return (await it.request('/kontiki/history/deleted-volumes', { headers })).json<DeletedVolumes>().items;
}

async function allowAnn(it: ListeningApi, within: string): Promise<void> {
  const post = (path: string, body: object) =>
    it.request(`/apis/rbac.authorization.k8s.io/v1/namespaces/${within}/${path}`, { method: 'POST', body: JSON.stringify(body) });
  await post('roles', {
    metadata: { name: 'pvc' },
    rules: [{ apiGroups: [''], resources: ['persistentvolumeclaims'], verbs: ['*'] }],
  });
  const roleRef = { apiGroup: 'rbac.authorization.k8s.io', kind: 'Role', name: 'pvc' };
  await post('rolebindings', { metadata: { name: 'ann' }, roleRef, subjects: [{ kind: 'User', name: 'ann' }] });
}

test('the trash of an earlier namespace with the same name is hidden, whatever its dates', async ({ it, node }) => {
  const client = it.api.client();
  const team = { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'team' } };
  const inTeam = { namespace: 'team' };
  async function trashOfNewNamespace(deletedAt: string) {
    await client.create(r.namespaces, team);
    const spec = { ...modes, resources: { requests: { storage: '1Gi' } } };
    const { uid } = (await client.create(r.persistentVolumeClaims, { metadata: { name: 'data' }, spec }, inTeam)).metadata;
    await client.delete(r.persistentVolumeClaims, 'data', inTeam);
    await client.patch(r.persistentVolumeClaims, 'data', 'merge', { metadata: { finalizers: null } }, inTeam);

    const common = { ...entry, claim: 'team/data', deletedAt, machine: 'one' };
    const ofEarlierRelease = { ...common, volume: `pvc-${uid}` };
    return [{ ...common, claimUid: uid }, ofEarlierRelease];
  }

  const former = await trashOfNewNamespace('2100-01-01T00:00:00.000Z');
  await client.delete(r.namespaces, 'team');
  await client.update(r.namespaces, { ...team, spec: { finalizers: [] } }, { subresource: 'finalize' });
  const own = await trashOfNewNamespace('2000-01-01T00:00:00.000Z');
  const unidentified = { ...entry, claim: 'team/data' };
  node.trash = [...former, ...own, unidentified];

  await allowAnn(it, 'team');
  assert.equal(await visibleTrash(it, asAnn), own);
  assert.is((await visibleTrash(it)).length, 5);
});

test('a user with rights in one namespace sees its trash and gets the data back', async ({ it, node }) => {
  assert.equal(await visibleTrash(it, asAnn), []);
  await allowAnn(it, namespace);
  assert.equal(await visibleTrash(it, asAnn), [{ ...node.trash?.[0], machine: 'one' }]);
  const run = await restored(it, { metadata: { annotations: { [localSize]: '1073741824' } } }, asAnn);
  const { metadata, spec } = await it.api.client().get(r.persistentVolumes, 'disk');
  assert.equal([run.state, metadata.annotations?.[fromTrash], (await claimOf(it))?.spec?.volumeName], ['done', 'disk', 'disk']);
  assert.is.not(spec?.csi?.volumeHandle, 'disk');
});

test('data that leaves the trash after the plan was made fails the restore', async ({ it }) => {
  const run = await restored(it, { status: { phase: 'Failed', message: 'erased' } });
  assert.equal([run.state, run.failure], ['failed', { reason: 'Refused', object: 'persistentvolumes/disk', message: 'erased' }]);
  assert.is(await claimOf(it), undefined);
  assert.ok((await it.api.client().get(r.persistentVolumes, 'disk')).metadata.deletionTimestamp);
});

test('a node that is down refuses the restore; data that is gone is reported', async ({ it, node }) => {
  node.trash = undefined;
  assert.equal((await planOf(it)).clashes, [
    { object: 'persistentvolumeclaims/data', reason: 'volume', value: 'one', isRefused: true },
  ]);
  assert.is((await it.request(await addressOf(it, 'data'), { method: 'POST' })).code, 409);
  assert.is(await claimOf(it), undefined);
  node.trash = [];
  const { steps, withoutData } = await planOf(it);
  assert.equal([steps.map(({ title }) => title), withoutData], [['persistentvolumeclaims/data'], ['data']]);
});

test('the plan names the last backup of data that is gone, also once an empty PVC has replaced it', async ({ it, node }) => {
  const [[series]] = seriesHistoryOf({ metadata: { name: 'disk', uid: 'first' } } as PersistentVolume);
  const backups = [{ namespace, claim: 'data', name: `2027-01-02T030405Z-${series}.volume` }];
  const address = await addressOf(it, 'data');
  const backupsOfPlan = async () => (await it.request(address)).json<Restoration>().backups;
  assert.equal(await backupsOfPlan(), []);

  node.trash = [];
  assert.equal(await backupsOfPlan(), backups);

  const spec = { ...modes, resources: { requests: { storage: '1Gi' } } };
  await it.api.client().create(r.persistentVolumeClaims, { metadata: { name: 'data' }, spec }, { namespace });
  assert.equal(await backupsOfPlan(), backups);
});

test('a later PVC that only named the volume does not get its data', async ({ it }) => {
  await createClaim(it, 'data');
  await deleteClaim(it, 'data');
  assert.equal(
    (await planOf(it)).steps.map(({ title }) => title),
    ['persistentvolumeclaims/data'],
  );
});

test('without a time, only a deleted object is restored', async ({ it }) => {
  await createClaim(it, 'data');
  const codeOf = async (name: string) => (await it.request(`/kontiki/history/before-deletion?of=pvc/${name}`)).code;
  assert.equal([await codeOf('data'), await codeOf('unknown')], [409, 404]);
});

test('a PVC that the history no longer has is restored from the trash, by a user of its namespace', async ({
  it,
  eraseHistory,
}) => {
  await eraseHistory({ replicas: 2 });
  await allowAnn(it, namespace);
  assert.equal(
    (await visibleTrash(it, asAnn)).map(({ volume, summary }) => [volume, summary]),
    [['disk', undefined]],
  );

  const run = await restored(it, { metadata: { annotations: { [localSize]: '1073741824' } } }, asAnn);
  assert.is(run.state, 'done');
  const spec = { ...modes, volumeName: 'disk', volumeMode: 'Filesystem', resources: { requests: { storage: '1Gi' } } };
  assert.equal((await claimOf(it))?.spec, spec);
  const volume = await it.api.client().get<PersistentVolume>(r.persistentVolumes, 'disk');
  assert.equal([volume.metadata.annotations?.[fromTrash], volumeSummary(volume).replicas], ['disk', 2]);
});

test('without the history, the trash of an earlier namespace stays hidden', async ({ it, eraseHistory }) => {
  await eraseHistory({ boundRevision: it.store.get('/registry/core/namespaces/default')!.createRevision - 1 });
  await allowAnn(it, namespace);
  assert.equal(await visibleTrash(it, asAnn), []);
  for (const path of ['/kontiki/history/before-deletion?of=pvc/data', await addressOf(it, 'data')]) {
    assert.equal([(await it.request(path, { headers: asAnn })).code, (await it.request(path)).code], [404, 200]);
  }
});

test.run();

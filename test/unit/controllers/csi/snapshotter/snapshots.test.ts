/** CSI snapshots: of PVCs, pre-provisioned, as volume sources, and after lost calls. */
import { readdirSync } from 'node:fs';
import * as assert from 'uvu/assert';
import * as r from '../../../../../src/machinery/resources/resources.ts';
import * as s from '../../../../../src/machinery/volumes/snapshots.ts';
import { GrpcError } from '../../../../../src/protocols/grpc/grpc-error.ts';
import type { Call } from '../../../../support/csi-driver.ts';
import { suite } from '../../../../support/uvu.ts';
import { name as driver, namespace, type Storage, withStorage } from '../../csi-storage.ts';

const test = suite('csi snapshots');
const kind = 'VolumeSnapshot';

interface Snapshots {
  storage: Storage;
  take(name: string, source: s.VolumeSnapshot['spec']['source'], snapshotClass?: string): Promise<unknown>;
  found(name: string): s.VolumeSnapshot | undefined;
  contents(): s.VolumeSnapshotContent[];
  ready(name: string): Promise<void>;
  end(name: string): Promise<unknown>;
}

/** Runs with a bound PVC `db` of the driver, and a default class `deletes`. */
const withSnapshots = (run: (snapshots: Snapshots) => Promise<void>) =>
  withStorage(async (storage) => {
    const { client } = storage;
    await storage.defineSnapshots();
    const annotations = { 'snapshot.storage.kubernetes.io/is-default-class': 'true' };
    const parameters = {
      tier: 'cold',
      'csi.storage.k8s.io/snapshotter-secret-name': 'vault',
      // biome-ignore lint/suspicious/noTemplateCurlyInString: the class has it so
      'csi.storage.k8s.io/snapshotter-secret-namespace': '${volumesnapshot.namespace}',
    };
    const given = { metadata: { name: 'deletes', annotations }, driver, deletionPolicy: 'Delete' as const, parameters };
    await client.create<s.VolumeSnapshotClass>(s.volumeSnapshotClasses, given);
    const data = { key: Buffer.from('k').toString('base64') };
    await client.create(r.secrets, { metadata: { name: 'vault' }, data }, { namespace });
    await storage.addDriver('one');
    await storage.storageClass();
    await storage.claim('db');
    await storage.until(() => storage.found('db')?.status?.phase === 'Bound', 'it is bound');
    const found = (name: string) => client.find(s.volumeSnapshots, name, namespace);
    await run({
      storage,
      found,
      take: (name, source, volumeSnapshotClassName) => {
        const spec = { source, ...(volumeSnapshotClassName ? { volumeSnapshotClassName } : {}) };
        return client.create<s.VolumeSnapshot>(s.volumeSnapshots, { metadata: { name }, spec }, { namespace });
      },
      contents: () => client.all(s.volumeSnapshotContents),
      ready: (name) => storage.until(() => found(name)?.status?.readyToUse, `${name} is ready`),
      end: (name) => client.delete(s.volumeSnapshots, name, { namespace }),
    });
  });

test('a snapshot is taken, waited for, restored, and deleted with its object', () =>
  withSnapshots(async ({ storage, take, found, contents, ready, end }) => {
    const { state } = storage;
    state.snapshots.delays = 2;
    await take('monday', { persistentVolumeClaimName: 'db' });
    await ready('monday');
    assert.is(storage.log('CreateSnapshot'), 3);
    const { request } = storage.drivers.get('one')!.calls.find((call) => call.name.endsWith('CreateSnapshot'))!;
    assert.equal([request.parameters, request.secrets], [{ tier: 'cold' }, { key: 'k' }]);
    const { status, metadata } = found('monday')!;
    assert.equal(status, {
      boundVolumeSnapshotContentName: `snapcontent-${metadata.uid}`,
      creationTime: '2023-11-14T22:13:20Z',
      readyToUse: true,
      restoreSize: '1Gi',
    });
    const dataSource = { apiGroup: s.snapshotGroup, kind, name: 'monday' };
    await storage.claim('again', '2Gi', { dataSource });
    await storage.until(() => storage.found('again')?.status?.phase === 'Bound', 'restored');
    const made = storage.drivers.get('one')!.calls.findLast((call) => call.name.endsWith('CreateVolume'))!;
    const snapshotId = `snap-snapshot-${metadata.uid}`;
    assert.equal(made.request.volumeContentSource, { snapshot: { snapshotId } });
    await storage.claim('small', '1Mi', { dataSource });
    await storage.claim('raw', '1Gi', { dataSource, volumeMode: 'Block' });
    const reportedWith = (why: string) =>
      storage.until(() => storage.events('ProvisioningFailed').some((message) => message.includes(why)), why);
    await reportedWith('requested volume size 1Mi is less than the size 1Gi for the source snapshot monday');
    await reportedWith('the PVC changes the volumeMode of the source (Filesystem) without permission');
    for (const each of ['small', 'raw']) await storage.client.delete(r.persistentVolumeClaims, each, { namespace });
    await end('monday');
    await storage.until(() => !found('monday') && contents().length === 0, 'all of it is gone');
    assert.is(state.snapshots.taken.size, 0);
    assert.not(readdirSync(storage.store).includes(snapshotId));
  }));

test('a snapshot that is deleted stays until a claim that waits for it has its content', () =>
  withSnapshots(async ({ storage, take, found, ready, end }) => {
    await take('monday', { persistentVolumeClaimName: 'db' });
    await ready('monday');
    const one = storage.drivers.get('one')!;
    one.before = ({ name }) => {
      if (name.endsWith('CreateVolume')) throw new GrpcError('Unavailable', 'not now');
    };
    await storage.claim('again', '1Gi', { dataSource: { apiGroup: s.snapshotGroup, kind, name: 'monday' } });
    await storage.until(() => storage.events('ProvisioningFailed').length > 0, 'it is tried');
    await end('monday');
    await storage.clock.advance(20_000);
    assert.equal([storage.state.snapshots.taken.size, storage.events('SnapshotDeletePending').length], [1, 1]);
    one.before = () => {};
    await storage.until(() => storage.found('again')?.status?.phase === 'Bound', 'restored');
    await storage.until(() => !found('monday') && storage.state.snapshots.taken.size === 0, 'it is gone');
  }));

test('a volume whose claim is deleted stays until its snapshot is taken', () =>
  withSnapshots(async ({ storage, take, found, ready }) => {
    const { state } = storage;
    const one = storage.drivers.get('one')!;
    one.before = ({ name }) => {
      if (name.endsWith('CreateSnapshot')) throw new GrpcError('Unavailable', 'not now');
    };
    await take('last', { persistentVolumeClaimName: 'db' });
    await storage.until(() => found('last')?.status?.error, 'it is tried');
    await storage.client.delete(r.persistentVolumeClaims, 'db', { namespace });
    await storage.clock.advance(20_000);
    assert.is(state.volumes.size, 1);
    one.before = () => {};
    await ready('last');
    await storage.until(() => state.volumes.size === 0, 'it is deleted');
  }));

test('a snapshot of the driver that was there first gets its object, and is kept', () =>
  withSnapshots(async ({ storage, take, found, contents, ready, end }) => {
    const { state, client } = storage;
    const { id, dir } = [...state.volumes.values()][0]!;
    state.snapshots.create(storage.store, { name: 'old', sourceVolumeId: id }, { dir, bytes: 5 * 2 ** 20 });
    const content = (name: string, snapshotHandle: string, of: string) =>
      client.create<s.VolumeSnapshotContent>(s.volumeSnapshotContents, {
        metadata: { name },
        spec: { deletionPolicy: 'Retain', driver, source: { snapshotHandle }, volumeSnapshotRef: { name: of, namespace } },
      });
    await content('given', 'snap-old', 'old');
    await content('lost', 'snap-none', 'lost');
    await take('old', { volumeSnapshotContentName: 'given' });
    await ready('old');
    assert.is(found('old')?.status?.restoreSize, '5Mi');
    await take('lost', { volumeSnapshotContentName: 'lost' });
    await take('thief', { volumeSnapshotContentName: 'given' });
    await take('nothing', { volumeSnapshotContentName: 'none' });
    const reportedWith = (name: string, why: string) =>
      storage.until(() => found(name)?.status?.error?.message?.includes(why), `${name}: ${why}`);
    await reportedWith('lost', 'can not find snapshot for snapshotID snap-none');
    await reportedWith('thief', 'VolumeSnapshotContent [given] is bound to a different snapshot');
    await reportedWith('nothing', 'VolumeSnapshotContent is missing');
    for (const name of ['old', 'lost', 'thief', 'nothing']) await end(name);
    await storage.until(() => client.all(s.volumeSnapshots).length === 0, 'the objects are gone');
    assert.equal(
      contents()
        .map(({ metadata }) => metadata.name)
        .sort(),
      ['given', 'lost'],
    );
    assert.equal([...state.snapshots.taken.keys()], ['snap-old']);
  }));

test('a snapshot whose creation was never confirmed is not leaked, and a refused one reports why', () =>
  withSnapshots(async ({ storage, take, found, contents, end }) => {
    const one = storage.drivers.get('one')!;
    one.after = ({ name }: Call) => {
      if (name.endsWith('CreateSnapshot')) throw new GrpcError('DeadlineExceeded', 'context deadline exceeded');
    };
    await take('late', { persistentVolumeClaimName: 'db' });
    await storage.until(() => storage.state.snapshots.taken.size === 1, 'it is taken');
    await end('late');
    await storage.clock.advance(1_000);
    one.after = () => {};
    await storage.until(() => !found('late') && contents().length === 0, 'it is gone');
    assert.is(storage.state.snapshots.taken.size, 0);
    one.before = ({ name }: Call) => {
      if (name.endsWith('CreateSnapshot')) throw new GrpcError('ResourceExhausted', 'the shelf is full');
    };
    await take('refused', { persistentVolumeClaimName: 'db' });
    const why = 'rpc error: code = ResourceExhausted desc = the shelf is full';
    await storage.until(() => found('refused')?.status?.error?.message === why, 'reported');
    one.before = () => {};
    await storage.until(() => found('refused')?.status?.readyToUse && !found('refused')?.status?.error, 'taken after all');
  }));

test("what the driver's own side-car does is left to it", () =>
  withSnapshots(async ({ storage, take, contents, end }) => {
    const image = 'registry.k8s.io/sig-storage/csi-snapshotter:v8';
    const volumes = [{ name: 'socket', hostPath: { path: '/var/lib/kubelet/plugins/folders' } }];
    const spec = { nodeName: 'one', volumes, containers: [{ name: 'snapshotter', image }] };
    await storage.client.create(r.pods, { metadata: { name: 'driver' }, spec }, { namespace });
    await take('monday', { persistentVolumeClaimName: 'db' });
    await storage.until(() => contents().length === 1, 'it has its work');
    await storage.clock.advance(60_000);
    assert.is(storage.log('CreateSnapshot'), 0);

    await end('monday');
    await storage.until(() => contents()[0]?.metadata.deletionTimestamp, 'it has to delete');
    // Without this annotation, the sidecar never does.
    assert.is(contents()[0]?.metadata.annotations?.['snapshot.storage.kubernetes.io/volumesnapshot-being-deleted'], 'yes');
  }));

test.run();

/** Controllers delete data only on the API server's current state, whatever their caches show. */

import * as assert from 'uvu/assert';
import { snapshotDefinitions } from '../../../src/api/snapshot-definitions.ts';
import { cleanupFinalizer } from '../../../src/machinery/custom/definition.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { failure } from '../../../src/machinery/values/status.ts';
import { localDriver, localProvisioner } from '../../../src/machinery/volumes/local.ts';
import * as s from '../../../src/machinery/volumes/snapshots.ts';
import { test } from '../../support/uvu.ts';
import { name as driver, namespace, type Storage, withStorage } from './csi-storage.ts';

test('a namespace that was created again keeps its objects while the cache shows the deleted one', () =>
  withStorage(async ({ client, clock }) => {
    const shop = { namespace: 'shop' };
    await client.create(r.namespaces, {
      metadata: { name: 'shop', finalizers: ['example.com/wait'] },
      spec: { finalizers: ['kubernetes'] },
    });
    await client.create(r.configMaps, { metadata: { name: 'stuck', finalizers: ['example.com/wait'] } }, shop);
    await client.delete(r.namespaces, 'shop');
    await clock.until(
      () => client.find(r.configMaps, 'stuck', 'shop')?.metadata.deletionTimestamp !== undefined,
      'it is emptied',
    );
    client.hold(r.namespaces);
    await client.erase(r.namespaces, 'shop');
    await client.create(r.namespaces, { metadata: { name: 'shop' } });
    await client.create(r.configMaps, { metadata: { name: 'new' } }, shop);
    await clock.advance(60_000);
    assert.ok(client.find(r.configMaps, 'new', 'shop'));
  }));

test('an owner whose kind is not served for a moment does not count as deleted', () =>
  withStorage(async (storage) => {
    const { client, clock } = storage;
    await clock.advance(1_000);
    client.hold(r.nodes);
    await storage.addNode('owner');
    const ownerReferences = [
      { apiVersion: 'v1', kind: 'Node', name: 'owner', uid: client.find(r.nodes, 'owner')!.metadata.uid! },
    ];
    client.intercept = ({ resource }) => {
      if (resource === r.nodes.resource) throw failure(404, 'NotFound', 'the server could not find the requested resource');
    };
    await client.create(
      r.services,
      { metadata: { name: 'owned', ownerReferences }, spec: { ports: [{ port: 80 }] } },
      { namespace },
    );
    await clock.advance(10_000);
    assert.ok(client.find(r.services, 'owned', namespace));
  }));

test('an owner of an unknown kind does not count as deleted', () =>
  withStorage(async ({ client, clock }) => {
    const ownerReferences = [{ apiVersion: 'example.com/v1', kind: 'Database', name: 'owner', uid: 'owner' }];
    await client.create(
      r.services,
      { metadata: { name: 'owned', ownerReferences }, spec: { ports: [{ port: 80 }] } },
      { namespace },
    );
    await clock.advance(10_000);
    assert.ok(client.find(r.services, 'owned', namespace));
  }));

async function boundByDriver(storage: Storage): Promise<string> {
  await storage.addDriver('one');
  await storage.storageClass();
  await storage.claim('db');
  await storage.until(() => storage.found('db')?.status?.phase === 'Bound', 'it is bound');
  return storage.found('db')!.spec!.volumeName!;
}

test('a CSI volume that gets the policy Retain just before its deletion stays', () =>
  withStorage(async (storage) => {
    const { client, clock } = storage;
    const volume = await boundByDriver(storage);
    // The provisioner lists these when it has seen the volume released.
    client.intercept = async ({ verb, resource }) => {
      if (verb !== 'list' || resource !== s.volumeSnapshotContents.resource) return;
      client.intercept = undefined;
      await client.patch(r.persistentVolumes, volume, 'merge', { spec: { persistentVolumeReclaimPolicy: 'Retain' } });
    };
    await client.delete(r.persistentVolumeClaims, 'db', { namespace });
    await clock.advance(60_000);
    assert.equal([client.find(r.persistentVolumes, volume)?.status?.phase, storage.log('DeleteVolume')], ['Released', 0]);
  }));

async function boundLocally(storage: Storage): Promise<void> {
  await storage.addNode('one');
  await storage.storageClass({ provisioner: localProvisioner, volumeBindingMode: 'WaitForFirstConsumer' });
  await storage.claim('db');
  await storage.pod('db', 'db');
  await storage.until(() => storage.readyPods().length === 1, 'the volume is in use');
}

/** Takes the snapshot `monday` of the PVC `db`. Returns the name of its content. */
async function takeSnapshot(storage: Storage, of: string, deletionPolicy: 'Delete' | 'Retain'): Promise<string> {
  const { client } = storage;
  await storage.defineSnapshots();
  await client.create<s.VolumeSnapshotClass>(s.volumeSnapshotClasses, { metadata: { name: 'c' }, driver: of, deletionPolicy });
  const spec = { source: { persistentVolumeClaimName: 'db' }, volumeSnapshotClassName: 'c' };
  await client.create<s.VolumeSnapshot>(s.volumeSnapshots, { metadata: { name: 'monday' }, spec }, { namespace });
  await storage.until(() => client.find(s.volumeSnapshots, 'monday', namespace)?.status?.readyToUse, 'it is ready');
  return client.all(s.volumeSnapshotContents)[0]!.metadata.name;
}

/** Deletes the snapshot right after a change of its content, which the controllers' cache shows only later. */
async function deleteAfter({ client, clock }: Storage, change: () => Promise<unknown>): Promise<void> {
  client.hold(s.volumeSnapshotContents);
  await change();
  await client.delete(s.volumeSnapshots, 'monday', { namespace });
  await clock.advance(10_000);
  client.release(s.volumeSnapshotContents);
  await clock.until(() => client.all(s.volumeSnapshots).length === 0, 'the VolumeSnapshot is gone');
  await clock.advance(10_000);
}

const retain = { spec: { deletionPolicy: 'Retain' } };
const localSnapshots = ({ client }: Storage) => client.all(r.persistentVolumes).filter(s.isSnapshot).length;

test('a local snapshot that has just got the policy Retain stays', () =>
  withStorage(async (storage) => {
    await boundLocally(storage);
    const content = await takeSnapshot(storage, localDriver, 'Delete');
    await deleteAfter(storage, () => storage.client.patch(s.volumeSnapshotContents, content, 'merge', retain));
    assert.is(localSnapshots(storage), 1);
  }, true));

for (const [policy, left] of [
  ['Retain', 1],
  ['Delete', 0],
] as const) {
  test(`a local snapshot that is deleted together with its content follows the policy ${policy}`, () =>
    withStorage(async (storage) => {
      await boundLocally(storage);
      const content = await takeSnapshot(storage, localDriver, policy);
      await Promise.all([
        storage.client.delete(s.volumeSnapshotContents, content),
        storage.client.delete(s.volumeSnapshots, 'monday', { namespace }),
      ]);
      await storage.clock.advance(20_000);
      assert.equal([storage.client.all(s.volumeSnapshots).length, localSnapshots(storage)], [0, left]);
    }, true));
}

test('a CSI snapshot that has just got the policy Retain stays, with its content', () =>
  withStorage(async (storage) => {
    await boundByDriver(storage);
    const content = await takeSnapshot(storage, driver, 'Delete');
    await deleteAfter(storage, () => storage.client.patch(s.volumeSnapshotContents, content, 'merge', retain));
    assert.equal([storage.client.all(s.volumeSnapshotContents).length, storage.log('DeleteSnapshot')], [1, 0]);
  }));

test('a CSI snapshot stays when its terminating content gets the policy Retain', () =>
  withStorage(async (storage) => {
    const { client, clock } = storage;
    await boundByDriver(storage);
    const content = await takeSnapshot(storage, driver, 'Delete');
    client.intercept = async ({ verb, resource }) => {
      const isTerminating = client.find(s.volumeSnapshotContents, content)?.metadata.deletionTimestamp;
      if (verb !== 'get' || resource !== s.volumeSnapshotContents.resource || !isTerminating) return;
      client.intercept = undefined;
      await client.patch(s.volumeSnapshotContents, content, 'merge', retain);
    };

    await client.delete(s.volumeSnapshots, 'monday', { namespace });
    await clock.advance(10_000);
    assert.equal([client.intercept, storage.log('DeleteSnapshot')], [undefined, 0]);
  }));

test('a PV is not released while only the cache lacks its PVC', () =>
  withStorage(async (storage) => {
    const { client, clock } = storage;
    await clock.advance(1_000);
    client.hold(r.persistentVolumeClaims);
    await storage.claim('db');
    const claimRef = { namespace, name: 'db', uid: storage.found('db')!.metadata.uid };
    const spec = { claimRef, accessModes: ['ReadWriteOnce'], capacity: { storage: '1Gi' }, hostPath: { path: '/srv/db' } };
    await client.createWithStatus(r.persistentVolumes, { metadata: { name: 'db' }, spec, status: { phase: 'Bound' } });

    await clock.advance(10_000);
    assert.is(client.find(r.persistentVolumes, 'db')?.status?.phase, 'Bound');
  }));

test('a CRD that was created again keeps its objects while the cache shows the deleted one', () =>
  withStorage(async ({ client, clock }) => {
    const { metadata, spec } = snapshotDefinitions.find(({ spec }) => spec.names.kind === s.volumeSnapshotClasses.kind)!;
    const definition = { metadata: { ...metadata, finalizers: [cleanupFinalizer] }, spec };
    await client.create(r.customResourceDefinitions, definition as never);
    await clock.advance(1_000);
    const { status } = await client.get(r.customResourceDefinitions, metadata.name);

    client.intercept = async ({ verb, resource }) => {
      if (verb !== 'get' || resource !== r.customResourceDefinitions.resource) return;
      client.intercept = undefined;
      client.hold(r.customResourceDefinitions);
      await client.patch(r.customResourceDefinitions, metadata.name, 'merge', { metadata: { finalizers: [] } });
      await client.createWithStatus(r.customResourceDefinitions, { ...definition, status } as never);
      await client.create<s.VolumeSnapshotClass>(s.volumeSnapshotClasses, {
        metadata: { name: 'new' },
        driver,
        deletionPolicy: 'Retain',
      });
    };
    await client.delete(r.customResourceDefinitions, metadata.name);
    await clock.advance(10_000);
    assert.ok(client.find(s.volumeSnapshotClasses, 'new'));
  }));

test('an object stays while one of its owners exists', () =>
  withStorage(async (storage) => {
    const { client, clock } = storage;
    await storage.addNode('owner');
    const owner = { apiVersion: 'v1', kind: 'Node', name: 'owner', uid: client.find(r.nodes, 'owner')!.metadata.uid! };
    const ownerReferences = [owner, { ...owner, name: 'gone', uid: 'gone' }];
    await client.create(
      r.services,
      { metadata: { name: 'owned', ownerReferences }, spec: { ports: [{ port: 80 }] } },
      { namespace },
    );

    await clock.advance(10_000);
    assert.equal(client.find(r.services, 'owned', namespace)?.metadata.ownerReferences, [owner]);
  }));

test.run();

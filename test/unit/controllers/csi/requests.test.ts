/** What CSI requests carry besides the PVC's size: the same as from the standard sidecars. */

import * as assert from 'uvu/assert';
import { topologyRequirementsFor } from '../../../../src/controllers/csi/provisioner/topology.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import * as s from '../../../../src/machinery/volumes/snapshots.ts';
import { controllerCapabilities, nodeCapabilities } from '../../../../src/protocols/csi/calls.ts';
import { publishedPath } from '../../../../src/protocols/csi/volumes.ts';
import { suite } from '../../../support/uvu.ts';
import { name, namespace, type Storage, withStorage } from '../csi-storage.ts';

const test = suite('csi-requests');
const isBound =
  (storage: Storage, claim = 'db') =>
  () =>
    storage.found(claim)?.status?.phase === 'Bound';
const volumeOf = (storage: Storage, claim = 'db') =>
  storage.client.find(r.persistentVolumes, storage.found(claim)!.spec!.volumeName!)!;
const without = (...left: (keyof typeof controllerCapabilities)[]) =>
  Object.values(controllerCapabilities).filter((ability) => !left.some((each) => controllerCapabilities[each] === ability));

test('a PVC with a selector gets no new volume, and shows why', () =>
  withStorage(async (storage) => {
    await storage.addDriver('one');
    await storage.storageClass();
    await storage.claim('db', '1Gi', { selector: { matchLabels: { disk: 'old' } } });
    await storage.until(() => storage.events('ProvisioningFailed').length > 0, 'it is reported');
    const why = 'failed to provision volume with StorageClass "folders": claim Selector is not supported';
    assert.is(storage.events('ProvisioningFailed')[0], why);
    assert.is(storage.log('CreateVolume'), 0);
  }));

for (const [what, controller, expected] of [
  ['attached for reading alone', without(), true],
  ['attached as any other when the driver knows no difference', without('publishReadonly'), undefined],
] as const) {
  test(`a volume that is only read is ${what}`, () =>
    withStorage(async (storage) => {
      await storage.addDriver('one', undefined, undefined, [...controller]);
      await storage.storageClass();
      await storage.claim('db', '1Gi', { accessModes: ['ReadOnlyMany'] });
      await storage.until(isBound(storage), 'it is bound');
      assert.is(volumeOf(storage).spec?.csi?.readOnly, expected);
      await storage.pod('db', 'db', 'one');
      await storage.until(() => storage.attached().length === 1, 'it is attached');
      const { calls } = storage.drivers.get('one')!;
      const { request } = calls.find((call) => call.name.endsWith('ControllerPublishVolume'))!;
      assert.is(request.readonly, expected);
    }));
}

test('a volume is expanded on its node when the driver has no controller expansion', () =>
  withStorage(async (storage) => {
    await storage.addDriver('one', undefined, undefined, without('expand'));
    await storage.storageClass();
    await storage.claim('db');
    await storage.until(isBound(storage), 'it is bound');
    const { metadata } = await storage.pod('db', 'db', 'one');
    const path = publishedPath(metadata.uid!, volumeOf(storage).metadata.name).replace('/var/lib/kubelet', '/none');
    [...storage.state.volumes.values()][0]!.published.add(path);
    const spec = { resources: { requests: { storage: '2Gi' } } };
    await storage.client.patch(r.persistentVolumeClaims, 'db', 'merge', { spec }, { namespace });
    await storage.until(() => storage.found('db')?.status?.capacity?.storage === '2Gi', 'it has grown');
    assert.equal([storage.log('ControllerExpandVolume'), storage.log('NodeExpandVolume')], [0, 1]);
  }));

test('a volume that cannot be expanded keeps its size', () =>
  withStorage(async (storage) => {
    await storage.addDriver('one', undefined, undefined, without('expand'), { node: [nodeCapabilities.stage] });
    await storage.storageClass();
    await storage.claim('db');
    await storage.until(isBound(storage), 'it is bound');
    const spec = { resources: { requests: { storage: '2Gi' } } };
    await storage.client.patch(r.persistentVolumeClaims, 'db', 'merge', { spec }, { namespace });
    await storage.clock.advance(60_000);
    assert.is(volumeOf(storage).spec?.capacity?.storage, '1Gi');
  }));

test('a volume that a driver has made without the content of the snapshot is given back', () =>
  withStorage(async (storage) => {
    await storage.addDriver('one');
    await storage.storageClass();
    await storage.claim('db');
    await storage.until(isBound(storage), 'it is bound');
    const [{ id, dir, bytes } = assert.unreachable() as never] = storage.state.volumes.values();
    storage.state.snapshots.create(storage.store, { name: 'old', sourceVolumeId: id }, { dir, bytes });
    const spec = { deletionPolicy: 'Retain', driver: name, source: { snapshotHandle: 'snap-old' } } as const;
    await storage.defineSnapshots();
    const volumeSnapshotRef = { name: 'old', namespace };
    await storage.client.createWithStatus<s.VolumeSnapshotContent>(s.volumeSnapshotContents, {
      metadata: { name: 'old' },
      spec: { ...spec, volumeSnapshotRef },
      status: { snapshotHandle: 'snap-old', readyToUse: true },
    });
    await storage.client.createWithStatus<s.VolumeSnapshot>(
      s.volumeSnapshots,
      {
        metadata: { name: 'old' },
        spec: { source: { volumeSnapshotContentName: 'old' } },
        status: { boundVolumeSnapshotContentName: 'old', readyToUse: true },
      },
      { namespace },
    );
    const driver = storage.drivers.get('one')!;
    const respond = driver.answer.bind(driver);
    let isSilent = true;
    driver.answer = async (method, request) => {
      const response = (await respond(method, request)) as { volume?: { contentSource?: object } };
      if (isSilent) delete response.volume?.contentSource;
      return response;
    };
    await storage.claim('copy', '1Gi', { dataSource: { apiGroup: s.snapshotGroup, kind: 'VolumeSnapshot', name: 'old' } });
    await storage.until(() => storage.events('ProvisioningFailed').length > 0, 'it is reported');
    assert.match(storage.events('ProvisioningFailed')[0]!, 'volume content source missing');
    assert.is(storage.state.volumes.size, 1);
    isSilent = false;
    await storage.until(isBound(storage, 'copy'), 'it is bound');
  }));

for (const [what, spec, expected] of [
  ['ext4 when the driver attaches disks', undefined, 'ext4'],
  ['none when the driver attaches nothing, as for file servers', { attachRequired: false }, undefined],
  ['none when the driver gives files to groups anyway', { fsGroupPolicy: 'File' }, undefined],
] as const) {
  test(`a volume has a file system that its class does not name: ${what}`, () =>
    withStorage(async (storage) => {
      await storage.addDriver('one');
      if (spec) await storage.client.create(r.csiDrivers, { metadata: { name }, spec });
      await storage.storageClass();
      await storage.claim('db');
      await storage.until(isBound(storage), 'it is bound');
      assert.is(volumeOf(storage).spec?.csi?.fsType, expected);
    }));
}

test('a driver gets all topologies of the class, the pod’s first, but only that one for node-local volumes', () => {
  const zoneOf = { a: 'x', b: 'y', c: 'y' } as const;
  const nodes = Object.entries(zoneOf).map(([node, zone]) => ({ metadata: { name: node, labels: { zone, host: node } } }));
  const options = (key: string) => ({
    storageClass: { provisioner: name, metadata: { name: 'folders' } } as never,
    nodes: nodes as never,
    entryOf: () => ({ name, nodeID: 'n', topologyKeys: [key] }),
  });
  const claim = { metadata: { name: 'db' } } as never;
  const [x, y] = ['x', 'y'].map((zone) => ({ segments: { zone } }));
  assert.equal(topologyRequirementsFor(claim, 'c', options('zone')), { requisite: [x, y], preferred: [y, x] });
  const only = [{ segments: { host: 'c' } }];
  assert.equal(topologyRequirementsFor(claim, 'c', options('host')), { requisite: only, preferred: only });
});

test.run();

/** Pending PVCs whose source is a VolumeSnapshot that cannot be restored. */
import * as assert from 'uvu/assert';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { localDriver, localProvisioner } from '../../../../src/machinery/volumes/local.ts';
import { snapshotGroup, volumeSnapshotContents, volumeSnapshots } from '../../../../src/machinery/volumes/snapshots.ts';
import type { Explanation } from '../../../../src/why/explanation.ts';
import { test } from '../../../support/uvu.ts';
import { inShop } from '../../cluster/problems/cases.ts';
import { problemCluster, type Stored, type Viewer } from '../../cluster/problems/cluster.ts';

const dataSource = { apiGroup: snapshotGroup, kind: volumeSnapshots.kind, name: 'monday' };
const error = { message: 'no snapshot has the handle "snapshot-typo"' };

const snapshotWith = (status: object): Stored =>
  inShop(volumeSnapshots, { spec: { source: { volumeSnapshotContentName: 'given' } }, status }, { name: 'monday' });
const contentOf = (driver: string): Stored => [volumeSnapshotContents, { metadata: { name: 'given' }, spec: { driver } }];

/** Lets `stranger` read these in all namespaces. */
function readable(...resources: r.Resource[]): Stored[] {
  const metadata = { name: 'reader' };
  const rules = resources.map(({ group, resource }) => ({ apiGroups: [group], resources: [resource], verbs: ['get', 'list'] }));
  const roleRef = { apiGroup: r.rbacGroup, kind: 'ClusterRole', ...metadata };
  return [
    [r.clusterRoles, { metadata, rules }],
    [r.clusterRoleBindings, { metadata, roleRef, subjects: [{ kind: 'User', name: 'stranger' }] }],
  ];
}

async function why(viewer: Viewer, objects: readonly Stored[], provisioner = localProvisioner): Promise<Explanation> {
  const volumeBindingMode = provisioner === localProvisioner ? 'WaitForFirstConsumer' : 'Immediate';
  await using cluster = await problemCluster([
    [r.storageClasses, { metadata: { name: 'own' }, provisioner, volumeBindingMode }],
    [r.csiNodes, { metadata: { name: 'a' }, spec: { drivers: [{ name: 'san.example.com', nodeID: 'a' }] } }],
    inShop(r.persistentVolumeClaims, { spec: { storageClassName: 'own', dataSource } }),
    ...objects,
  ]);
  return await cluster.why<Explanation>(viewer, 'pvc/web');
}

for (const viewer of ['administrator', 'owner'] as const) {
  test(`the ${viewer} sees the error of the snapshot`, async () => {
    const response = await why(viewer, [snapshotWith({ readyToUse: false, error })]);
    assert.match(response.why.join(), error.message);
  });

  test(`the ${viewer} can tell a missing snapshot from an unready one`, async () => {
    assert.is((await why(viewer, [])).causes?.[0]?.code, 'object-missing');
    assert.is((await why(viewer, [snapshotWith({ readyToUse: false })])).causes?.[0]?.code, 'volume-not-provisioned');
  });
}

test('a PVC of a CSI driver shows the error too', async () => {
  const response = await why('administrator', [snapshotWith({ error })], 'san.example.com');
  assert.match(response.why.join(), error.message);
});

test('a snapshot that the user may not read is neither shown nor called missing', async () => {
  const rights = readable(r.persistentVolumeClaims, r.storageClasses, r.persistentVolumes);
  const response = await why('stranger', [snapshotWith({ error }), ...rights]);
  assert.is(response.causes?.[0]?.code, 'volume-not-provisioned');
  assert.not.match(JSON.stringify(response), 'snapshot-typo');
});

test('a PVC that has its volume no longer needs the snapshot', async () => {
  const claimRef = { kind: 'PersistentVolumeClaim', namespace: 'shop', name: 'web', uid: 'PersistentVolumeClaim' };
  const response = await why('administrator', [[r.persistentVolumes, { metadata: { name: 'clone' }, spec: { claimRef } }]]);
  assert.equal(response.causes ?? [], []);
});

for (const [driver, isMissing] of [
  ['local.kontiki.oi', true],
  ['kontiki.oi/local', true],
  [localDriver, false],
  [localProvisioner, false],
  ['san.example.com', false],
] as const) {
  test(`the driver ${driver} of a content is ${isMissing ? '' : 'not '}blamed`, async () => {
    const { fixes } = await why('administrator', [snapshotWith({ readyToUse: false }), contentOf(driver)]);
    assert.is(fixes.join().includes(driver), isMissing);
  });
}

test('the driver is named only to those who may read the content', async () => {
  const objects = [snapshotWith({ readyToUse: false }), contentOf('local.kontiki.oi')];
  const ofOwner = await why('owner', objects);
  assert.not.match(JSON.stringify(ofOwner), 'local.kontiki.oi');
  assert.match(ofOwner.unchecked?.join() ?? '', volumeSnapshotContents.resource);

  const rights = readable(r.persistentVolumeClaims, volumeSnapshots, volumeSnapshotContents);
  assert.match((await why('stranger', [...objects, ...rights])).why.join(), 'local.kontiki.oi');
});

test.run();

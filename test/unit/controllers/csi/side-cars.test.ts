/** Sidecars are recognized by their image names across registries. If one may serve a driver, the cluster leaves the driver alone. */

import * as assert from 'uvu/assert';
import { rolesOf } from '../../../../src/controllers/csi/side-cars.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { suite } from '../../../support/uvu.ts';
import { name, namespace, type Storage, withStorage } from '../csi-storage.ts';

const test = suite('csi-side-cars');
const digest = `sha256:${'0'.repeat(64)}`;
const driver = { name: 'driver', image: 'example.com/folders:1' };
const address = '--csi-address=/csi/csi.sock';

const roles: [string, { name?: string; image: string; args?: string[] }, string[]][] = [
  ['its own name', { image: 'registry.k8s.io/sig-storage/csi-resizer:v1.13.2' }, ['csi-resizer']],
  ["another maker's name", { image: 'public.ecr.aws/eks-distro/kubernetes-csi/external-provisioner:v5' }, ['csi-provisioner']],
  ['a mirror', { image: 'rancher/mirrored-sig-storage-csi-attacher:v4' }, ['csi-attacher']],
  ['a mirror of the snapshot controller', { image: 'rancher/hardened-snapshot-controller:v8' }, ['snapshot-controller']],
  ['a registry with a port and a digest', { image: `localhost:5000/csi-snapshotter@${digest}` }, ['csi-snapshotter']],
  ["the container's name", { name: 'csi-provisioner', image: `mirror.example.com/a@${digest}` }, ['csi-provisioner']],
  ["the container's short name", { name: 'attacher', image: 'a', args: [address] }, ['csi-attacher']],
  ['its options', { image: 'a', args: [address, '--extra-create-metadata'] }, ['csi-provisioner']],
  ['a leader election alone', { image: 'a', args: ['-csi-address', '/csi.sock', '--leader-election'] }, ['unclear']],
  ['no side-car that makes volumes', { image: 'csi-node-driver-registrar:v2', args: [address] }, []],
  ['a probe', { image: 'rancher/mirrored-sig-storage-livenessprobe:v2', args: [address] }, []],
  ['a monitor', { image: 'csi-external-health-monitor-controller:v1', args: [address, '--leader-election'] }, []],
  ['a provisioner without a driver', { image: 'nfs-subdir-external-provisioner:v4', name: 'provisioner' }, []],
  ['the driver itself', { image: 'csi-driver-nfs:v4', name: 'nfs', args: ['--drivername=nfs.csi.k8s.io'] }, []],
];
for (const [what, container, expected] of roles) {
  test(`a container is recognized by ${what}`, () =>
    assert.equal(rolesOf({ containers: [{ name: 'c', ...container }] }), expected));
}

async function prepare(storage: Storage): Promise<void> {
  await storage.addDriver('one');
  await storage.storageClass();
  const volumes = [{ name: 's', hostPath: { path: '/var/lib/kubelet/plugins/folders/' } }];
  await storage.client.create(r.pods, { metadata: { name: 'node' }, spec: { containers: [driver], volumes } }, { namespace });
}

const deploy = (storage: Storage, containers: object[], replicas: number) =>
  storage.client.create(
    r.deployments,
    {
      metadata: { name: 'controller' },
      spec: {
        replicas,
        selector: { matchLabels: { app: 'controller' } },
        template: { metadata: { labels: { app: 'controller' } }, spec: { containers: containers as never } },
      },
    },
    { namespace },
  );
const isBound = (storage: Storage) => () => storage.found('db')?.status?.phase === 'Bound';

test('the work of a sidecar that is scaled to 0 is not taken over, and the PVC reports that', () =>
  withStorage(async (storage) => {
    await prepare(storage);
    await deploy(storage, [driver, { name: 'p', image: 'eks-distro/kubernetes-csi/external-provisioner:v5' }], 0);
    await storage.claim('db');
    await storage.until(() => storage.events('ProvisioningFailed').length > 0, 'it is reported');
    const why = 'csi-provisioner is responsible for this, but Deployment default/controller is scaled to 0';
    assert.is(storage.events('ProvisioningFailed')[0], `failed to provision volume with StorageClass "folders": ${why}`);
    await storage.clock.advance(120_000);
    assert.is(storage.log('CreateVolume'), 0);
    await storage.client.delete(r.deployments, 'controller', { namespace });
    await storage.until(isBound(storage), 'the cluster does it itself');
  }));

test('a possible sidecar of the driver is left alone, until its CSIDriver declares that there is none', () =>
  withStorage(async (storage) => {
    await prepare(storage);
    await deploy(
      storage,
      [
        { name: 'other', image: 'a' },
        { name: 'p', image: 'csi-provisioner:v5' },
      ],
      1,
    );
    await storage.claim('db');
    await storage.until(() => storage.events('ProvisioningFailed').length > 0, 'it is reported');
    assert.match(storage.events('ProvisioningFailed')[0]!, 'Deployment default/controller may contain csi-provisioner');
    assert.is(storage.log('CreateVolume'), 0);
    const metadata = { name, annotations: { 'kontiki.io/side-cars': 'none' } };
    await storage.client.create(r.csiDrivers, { metadata, spec: {} });
    await storage.until(isBound(storage), 'the cluster does it itself');
  }));

test('the holder that renews a sidecar’s Lease does its work', () =>
  withStorage(async (storage) => {
    await prepare(storage);
    const renewTime = new Date(storage.clock.wallMs()).toISOString();
    const lease = { metadata: { name: 'folders-example-com' }, spec: { holderIdentity: 'somebody', renewTime } };
    await storage.client.create(r.namespaces, { metadata: { name: 'elsewhere' } });
    await storage.client.create(r.leases, lease, { namespace: 'elsewhere' });
    await storage.claim('db');
    await storage.clock.advance(50_000);
    assert.is(storage.log('CreateVolume'), 0);
    await storage.until(isBound(storage), 'nobody renews it any more');
  }));

test.run();

/** PersistentVolumes and PVCs: binding, provisioning and reclaiming. */

import * as assert from 'uvu/assert';
import type {
  PersistentVolume,
  PersistentVolumeClaim,
  StatefulSet,
  StorageClass,
} from '../../../../src/machinery/kinds/kind-types.ts';
import type { Pod, ReplicaSet } from '../../../../src/machinery/kinds/types.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { failure } from '../../../../src/machinery/values/status.ts';
import { selectedNode } from '../../../../src/machinery/volumes/binding.ts';
import {
  awaitsBackup,
  localDriver,
  localProvisioner,
  localSource,
  onNode,
  usedSize,
} from '../../../../src/machinery/volumes/local.ts';
import { moveStep, moveTarget } from '../../../../src/machinery/volumes/moving.ts';
import {
  copyOf,
  isSnapshot,
  sourceVolume,
  type VolumeSnapshot,
  type VolumeSnapshotClass,
  volumeSnapshotClasses,
  volumeSnapshotContents,
  volumeSnapshots,
} from '../../../../src/machinery/volumes/snapshots.ts';
import { suite } from '../../../support/uvu.ts';
import { Cluster } from '../cluster.ts';

const test = suite('persistent volumes');
const namespace = 'default';

type ClaimSpec = NonNullable<PersistentVolumeClaim['spec']>;
type VolumeSpec = NonNullable<PersistentVolume['spec']>;

class Storage extends Cluster {
  claim(name: string, storage = '1Gi', more: Partial<ClaimSpec> = {}, annotations: Record<string, string> = {}) {
    const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage } }, storageClassName: '', ...more };
    const metadata = { name, annotations };
    return this.client.create<PersistentVolumeClaim>(r.persistentVolumeClaims, { metadata, spec }, { namespace });
  }
  volume(name: string, storage = '1Gi', more: Partial<VolumeSpec> = {}, labels: Record<string, string> = {}) {
    const spec = {
      accessModes: ['ReadWriteOnce'],
      capacity: { storage },
      hostPath: { path: `/srv/${name}` },
      persistentVolumeReclaimPolicy: 'Retain',
      ...more,
    };
    const metadata = { name, labels };
    return this.client.create<PersistentVolume>(r.persistentVolumes, { metadata, spec });
  }
  storageClass(name: string, more: Partial<StorageClass> = {}, annotations: Record<string, string> = {}) {
    const given = { provisioner: localProvisioner, reclaimPolicy: 'Delete', volumeBindingMode: 'WaitForFirstConsumer', ...more };
    return this.client.create<StorageClass>(r.storageClasses, { metadata: { name, annotations }, ...given });
  }
  /** Each PVC with its volume and phase, such as `db=disk Bound`. */
  claims(): string {
    const shown = this.client.all(r.persistentVolumeClaims).map(({ metadata, spec, status }) => {
      return `${metadata.name}=${spec?.volumeName ?? ''} ${status?.phase}`;
    });
    return shown.sort().join(', ');
  }
  volumes(): string {
    return this.client
      .all(r.persistentVolumes)
      .map(({ metadata, spec, status }) => `${metadata.name}=${spec?.claimRef?.name ?? ''} ${status?.phase}`)
      .sort()
      .join(', ');
  }
  async shows(wanted: () => boolean, what: string): Promise<void> {
    await this.clock.until(wanted, what);
  }
  async settled(): Promise<void> {
    await this.clock.advance(5_000);
  }
}

async function withStorage(run: (storage: Storage) => Promise<void>, options = { scheduler: false }): Promise<void> {
  const storage = await new Storage(options).start();
  try {
    for (const name of ['one', 'two']) await storage.addNode(name);
    await run(storage);
  } finally {
    await storage.stop();
  }
}

test('a claim gets the smallest volume that will do, and keeps it', () =>
  withStorage(async (storage) => {
    await storage.volume('huge', '100Gi');
    await storage.volume('small', '1Gi');
    await storage.volume('medium', '5Gi');
    await storage.claim('db', '2Gi');
    await storage.shows(() => storage.claims() === 'db=medium Bound', 'the medium one');
    const claim = storage.client.find(r.persistentVolumeClaims, 'db', namespace);
    assert.equal(claim?.status?.capacity, { storage: '5Gi' });
    assert.equal(claim?.status?.accessModes, ['ReadWriteOnce']);
    assert.is(storage.volumes(), 'huge= Available, medium=db Bound, small= Available');
  }));

test('class, mode, access and labels must fit; a claim waits until one does', () =>
  withStorage(async (storage) => {
    await storage.volume('classed', '1Gi', { storageClassName: 'fast' });
    await storage.volume('raw', '1Gi', { volumeMode: 'Block' });
    await storage.volume('shared', '1Gi', { accessModes: ['ReadOnlyMany'] });
    await storage.volume('plain');
    const csi = { driver: 'example.com', volumeHandle: 'tuned' };
    await storage.volume('tuned', '1Gi', { volumeAttributesClassName: 'fast', hostPath: undefined, csi }, { tier: 'gold' });
    await storage.claim('picky', '1Gi', { selector: { matchLabels: { tier: 'gold' } } });
    await storage.settled();
    assert.is(storage.claims(), 'picky= Pending');
    const waiting = 'no persistent volumes available for this claim and no storage class is set';
    assert.is(storage.events('FailedBinding')[0], waiting);
    await storage.volume('gold', '1Gi', {}, { tier: 'gold' });
    await storage.shows(() => storage.claims() === 'picky=gold Bound', 'its labels');
    await storage.claim('tuned', '1Gi', { volumeAttributesClassName: 'fast' });
    await storage.shows(() => storage.claims() === 'picky=gold Bound, tuned=tuned Bound', 'its attributes');
    const { status } = await storage.client.get(r.persistentVolumeClaims, 'tuned', { namespace });
    assert.is(status?.currentVolumeAttributesClassName, 'fast');
  }));

test('a PVC that names a volume gets that one, or shows why not', () =>
  withStorage(async (storage) => {
    await storage.volume('a');
    await storage.volume('b', '1Gi');
    await storage.claim('large', '9Gi', { volumeName: 'a' });
    await storage.claim('right', '1Gi', { volumeName: 'b' });
    await storage.shows(() => storage.claims() === 'large=a Pending, right=b Bound', 'only the right one');
    assert.equal(storage.events('VolumeMismatch'), ['Cannot bind to requested volume "a": requested PV is too small']);
    await storage.claim('tuned', '1Gi', { volumeName: 'a', volumeAttributesClassName: 'fast' });
    const why = 'Cannot bind to requested volume "a": volumeAttributesClassName does not match';
    await storage.shows(() => storage.events('VolumeMismatch').includes(why), 'its attributes differ');
  }));

test('a volume that is reserved for a PVC is bound to no other', () =>
  withStorage(async (storage) => {
    await storage.volume('kept', '1Gi', { claimRef: { namespace, name: 'mine' } });
    await storage.claim('other');
    await storage.settled();
    assert.is(storage.claims(), 'other= Pending');
    await storage.claim('mine');
    await storage.shows(() => storage.claims() === 'mine=kept Bound, other= Pending', 'whom it was kept for');
  }));

test('a claim does not wait for a volume whose backup never came', () =>
  withStorage(async (storage) => {
    await storage.client.create<PersistentVolume>(r.persistentVolumes, {
      metadata: { name: 'restored', annotations: { [awaitsBackup]: 'true' } },
      spec: {
        ...{ accessModes: ['ReadWriteOnce'], capacity: { storage: '1Gi' }, persistentVolumeReclaimPolicy: 'Delete' },
        ...{ csi: localSource('restored', 'one'), nodeAffinity: onNode('one'), claimRef: { namespace, name: 'db' } },
      },
    });
    await storage.volume('free');
    await storage.claim('db');
    await storage.shows(() => storage.claims() === 'db=free Bound', 'it has another one');
    const status = { phase: 'Failed' };
    await storage.client.patch(r.persistentVolumes, 'restored', 'merge', { status }, { subresource: 'status' });
    await storage.shows(() => storage.volumes() === 'free=db Bound', 'the other one is deleted');
  }));

test('a volume outlives its claim when it is to be retained, and a claim whose volume is gone is lost', () =>
  withStorage(async (storage) => {
    await storage.volume('disk');
    await storage.claim('db');
    await storage.shows(() => storage.claims() === 'db=disk Bound', 'bound');
    await storage.client.delete(r.persistentVolumeClaims, 'db', { namespace });
    await storage.shows(() => storage.volumes() === 'disk=db Released', 'released');
    await storage.claim('db');
    await storage.settled();
    assert.is(storage.claims(), 'db= Pending', 'a claim of the same name does not inherit');
    await storage.volume('next');
    await storage.shows(() => storage.claims() === 'db=next Bound', 'the free one');
    const volume = storage.client.find(r.persistentVolumes, 'next') as PersistentVolume;
    await storage.client.update(r.persistentVolumes, { ...volume, metadata: { ...volume.metadata, finalizers: [] } });
    await storage.client.delete(r.persistentVolumes, 'next');
    await storage.shows(() => storage.claims() === 'db=next Lost', 'lost');
    assert.equal(storage.events('ClaimLost'), ['Bound claim has lost its PersistentVolume. Data on the volume is lost!']);
  }));

test('claims that are deleted together share a list of pods, and none goes whose pod the loops do not know yet', () =>
  withStorage(async (storage) => {
    const { client } = storage;
    const names = Array.from({ length: 40 }, (_, number) => `db-${number}`);
    for (const name of [...names, 'later']) await storage.claim(name);
    await storage.settled();
    const use = (claimName: string) => {
      const volumes = [{ name: 'data', persistentVolumeClaim: { claimName } }];
      const spec = { nodeName: 'one', containers: [{ name: 'c', image: 'db:1' }], volumes };
      return client.create<Pod>(r.pods, { metadata: { name: claimName }, spec }, { namespace });
    };
    const lists = () => client.calls.filter(({ verb, resource }) => verb === 'list' && resource === 'pods').length;
    const before = lists();
    client.hold(r.pods);
    client.hold(r.persistentVolumeClaims);
    await use('db-30');
    for (const name of names) await client.delete(r.persistentVolumeClaims, name, { namespace });
    client.release(r.persistentVolumeClaims);
    await storage.shows(() => storage.claims() === 'db-30= Pending, later= Pending', 'the others are gone');
    assert.ok(lists() - before < names.length / 2, `${lists() - before} lists`);
    await use('later');
    await client.delete(r.persistentVolumeClaims, 'later', { namespace });
    await storage.settled();
    assert.is(storage.claims(), 'db-30= Pending, later= Pending');
  }));

test('host files that the cluster does not manage are never deleted', () =>
  withStorage(async (storage) => {
    await storage.volume('disk', '1Gi', { persistentVolumeReclaimPolicy: 'Delete' });
    await storage.claim('db');
    await storage.shows(() => storage.claims() === 'db=disk Bound', 'bound');
    await storage.client.delete(r.persistentVolumeClaims, 'db', { namespace });
    await storage.shows(() => storage.volumes() === 'disk=db Failed', 'failed');
    assert.match(
      storage.events('VolumeFailedDelete')[0] ?? '',
      'host_path deleter only supports /tmp/.+ but received provided /srv/',
    );
    await storage.volume('temporary', '1Gi', { persistentVolumeReclaimPolicy: 'Delete', hostPath: { path: '/tmp/data' } });
    await storage.claim('cache');
    await storage.shows(() => storage.claims().includes('cache=temporary Bound'), 'bound');
    await storage.client.delete(r.persistentVolumeClaims, 'cache', { namespace });
    await storage.shows(() => storage.volumes() === 'disk=db Failed', 'that below /tmp goes');
  }));

test('a volume on a disk is made where the pod goes, grows with its claim, and leaves with it', () =>
  withStorage(async (storage) => {
    await storage.storageClass('local', { allowVolumeExpansion: true });
    const { metadata } = await storage.claim('db', '1Gi', { storageClassName: 'local' });
    await storage.settled();
    assert.is(storage.claims(), 'db= Pending');
    assert.is(storage.events('WaitForFirstConsumer')[0], 'waiting for first consumer to be created before binding');
    const patch = (change: object) => storage.client.patch(r.persistentVolumeClaims, 'db', 'merge', change, { namespace });
    await patch({ metadata: { annotations: { [selectedNode]: 'two' } } });
    const name = `pvc-${metadata.uid}`;
    await storage.shows(() => storage.claims() === `db=${name} Bound`, 'made');
    const volume = storage.client.find(r.persistentVolumes, name);
    assert.equal(volume?.spec?.nodeAffinity?.required?.nodeSelectorTerms[0]?.matchExpressions?.[0]?.values, ['two']);
    assert.equal(storage.events('ProvisioningSucceeded'), [`Successfully provisioned volume ${name} using kontiki.io/local`]);
    await storage.client.patch(r.persistentVolumes, name, 'merge', { metadata: { annotations: { [usedSize]: '5Mi' } } });
    const db = () => storage.client.find(r.persistentVolumeClaims, 'db', namespace);
    await storage.shows(() => db()?.status?.allocatedResources?.[usedSize] === '5Mi', 'its user sees how full it is');
    assert.is(db()?.metadata.annotations?.[usedSize], undefined);
    await patch({ metadata: { annotations: { [usedSize]: '' } } });
    await storage.shows(() => db()?.metadata.annotations?.[usedSize] === '5Mi', 'an annotation that it has is kept current');
    await patch({ spec: { resources: { requests: { storage: '3Gi' } } } });
    const capacity = () => storage.client.find(r.persistentVolumeClaims, 'db', namespace)?.status?.capacity?.storage;
    await storage.shows(() => capacity() === '3Gi', 'grown');
    assert.is(storage.client.find(r.persistentVolumes, name)?.spec?.capacity?.storage, '3Gi');
    await storage.client.delete(r.persistentVolumeClaims, 'db', { namespace });
    await storage.shows(() => storage.volumes() === '', 'gone');
  }));

test('a PVC whose pod goes to one node does not get a free volume of another', () =>
  withStorage(async (storage) => {
    await storage.storageClass('local');
    await storage.volume('free', '1Gi', { storageClassName: 'local', nodeAffinity: onNode('two') });
    await storage.shows(() => storage.volumes() === 'free= Available', 'free');
    const { metadata } = await storage.claim('db', '1Gi', { storageClassName: 'local' }, { [selectedNode]: 'one' });
    await storage.shows(() => storage.claims().endsWith(' Bound'), 'bound');
    assert.is(storage.claims(), `db=pvc-${metadata.uid} Bound`);
  }));

test('a raw block volume is created as one, and is not cloned from a file system', () =>
  withStorage(async (storage) => {
    await storage.storageClass('local');
    const wanted = { storageClassName: 'local', volumeMode: 'Block' };
    const { metadata } = await storage.claim('disk', '1Gi', wanted, { [selectedNode]: 'one' });
    const name = `pvc-${metadata.uid}`;
    await storage.shows(() => storage.claims() === `disk=${name} Bound`, 'made');
    const { spec } = storage.client.find(r.persistentVolumes, name)!;
    assert.equal([spec?.volumeMode, spec?.csi?.volumeHandle, spec?.csi?.fsType], ['Block', `${name}.raw`, undefined]);
    const dataSource = { kind: 'PersistentVolumeClaim', name: 'disk' };
    await storage.claim('files', '1Gi', { storageClassName: 'local', dataSource }, { [selectedNode]: 'one' });
    const why = 'failed to provision volume with StorageClass "local": the data source disk has volumeMode Block';
    await storage.shows(() => storage.events('ProvisioningFailed').includes(why), 'the reason is reported');
  }));

test('a node without free space is deselected, so that another can be chosen', () =>
  withStorage(async (storage) => {
    await storage.storageClass('local');
    storage.full.add('one');
    await storage.claim('db', '1Gi', { storageClassName: 'local' }, { [selectedNode]: 'one' });
    const chosen = () => storage.client.find(r.persistentVolumeClaims, 'db', namespace)?.metadata.annotations?.[selectedNode];
    await storage.shows(() => chosen() === undefined && storage.volumes() === '', 'given up');
    const why = 'failed to provision volume with StorageClass "local": the disk is full';
    assert.is(storage.events('ProvisioningFailed')[0], why);
    const metadata = { annotations: { [selectedNode]: 'two' } };
    await storage.client.patch(r.persistentVolumeClaims, 'db', 'merge', { metadata }, { namespace });
    await storage.shows(() => storage.claims().endsWith(' Bound'), 'made on the other');
  }));

test('two new volumes of a pod are created on one node that has space for both', () =>
  withStorage(
    async (storage) => {
      await storage.storageClass('local');
      storage.volumesMax.set('one', 1);
      for (const name of ['data', 'log']) await storage.claim(name, '1Gi', { storageClassName: 'local' });
      const matchExpressions = [{ key: 'kubernetes.io/hostname', operator: 'In', values: ['one'] }];
      const preferred = [{ weight: 100, preference: { matchExpressions } }];
      const spec = {
        affinity: { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: preferred } },
        containers: [{ name: 'db', image: 'db:1' }],
        volumes: ['data', 'log'].map((claimName) => ({ name: claimName, persistentVolumeClaim: { claimName } })),
      };
      await storage.client.create(r.pods, { metadata: { name: 'db' }, spec }, { namespace });
      await storage.shows(() => storage.readyPods().length === 1, 'a ready pod');
      assert.match(storage.events('ProvisioningFailed')[0]!, 'the disk is full');
      assert.is(storage.readyPods()[0]?.spec?.nodeName, 'two');
      assert.is(storage.client.all(r.persistentVolumes).length, 2);
    },
    { scheduler: true },
  ));

test('a claim without a class gets the default one as soon as there is one', () =>
  withStorage(async (storage) => {
    await storage.claim('db', '1Gi', { storageClassName: undefined as never });
    await storage.claim('none', '1Gi', { storageClassName: '' });
    await storage.settled();
    await storage.storageClass('new', {}, { 'storageclass.kubernetes.io/is-default-class': 'true' });
    const classOf = (name: string) => storage.client.find(r.persistentVolumeClaims, name, namespace)?.spec?.storageClassName;
    await storage.shows(() => classOf('db') === 'new', 'assigned');
    assert.is(classOf('none'), '');
  }));

test('a class that is missing, foreign or unfit is named', () =>
  withStorage(async (storage) => {
    await storage.storageClass('local');
    await storage.storageClass('nfs', { provisioner: 'example.com/nfs', volumeBindingMode: 'Immediate' });
    await storage.claim('a', '1Gi', { storageClassName: 'missing' });
    await storage.claim('b', '1Gi', { storageClassName: 'nfs' });
    const selecting = { storageClassName: 'local', selector: { matchLabels: { disk: 'nas' } } };
    await storage.claim('c', '1Gi', selecting, { [selectedNode]: 'one' });
    const tuned = { storageClassName: 'local', volumeAttributesClassName: 'fast' };
    await storage.claim('d', '1Gi', tuned, { [selectedNode]: 'one' });
    await storage.shows(() => storage.events('ProvisioningFailed').length === 3, 'three are reported');
    const messages = storage.events('ProvisioningFailed').sort();
    assert.match(messages[0] ?? '', /StorageClass "local": .*Selector is not supported$/);
    assert.match(messages[1] ?? '', /StorageClass "local": .* do not support VolumeAttributesClass$/);
    assert.is(messages[2], 'storageclass.storage.k8s.io "missing" not found');
    const foreign = storage.client.find(r.persistentVolumeClaims, 'b', namespace)?.metadata.annotations;
    assert.is(foreign?.['volume.kubernetes.io/storage-provisioner'], 'example.com/nfs');
  }));

test('pods of a StatefulSet return to their volumes, and go where there is space for new ones', () =>
  withStorage(
    async (storage) => {
      await storage.storageClass('local');
      storage.full.add('one');
      const template = {
        metadata: { name: 'data' },
        spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } }, storageClassName: 'local' },
        status: { phase: 'Pending' },
      };
      const labels = { app: 'db' };
      const spec = {
        replicas: 1,
        selector: { matchLabels: labels },
        template: { metadata: { labels }, spec: { containers: [{ name: 'db', image: 'db:1' }] } },
        volumeClaimTemplates: [template],
      };
      await storage.client.create<StatefulSet>(r.statefulSets, { metadata: { name: 'db' }, spec }, { namespace });
      const ready = () => storage.readyPods()[0];
      await storage.shows(() => ready() !== undefined, 'a ready pod');
      assert.is(ready()?.spec?.nodeName, 'two');
      const [volume] = storage.client.all(r.persistentVolumes);
      const first = ready()?.metadata.uid;
      storage.full.clear();
      await storage.addNode('three');
      await storage.client.delete(r.pods, 'db-0', { namespace });
      await storage.shows(() => ready() !== undefined && ready()?.metadata.uid !== first, 'another pod');
      assert.is(ready()?.spec?.nodeName, 'two');
      assert.is(storage.claims(), `data-db-0=${volume?.metadata.name} Bound`);
      const expectReported = (state: string) => {
        const why = `volume "${volume?.metadata.name}" is on the disk of node "two", which is ${state}`;
        return storage.shows(() => storage.events('FailedScheduling').some((message) => message.includes(why)), `told: ${state}`);
      };
      storage.health.set('two', 'dead');
      // A pod that is tied to its node is not evicted.
      await storage.settled();
      await storage.client.delete(r.pods, 'db-0', { namespace, gracePeriodSeconds: 0 });
      await expectReported('not ready');
      await storage.client.delete(r.nodes, 'two');
      await storage.client.delete(r.pods, 'db-0', { namespace, gracePeriodSeconds: 0 });
      await expectReported('gone');
    },
    { scheduler: true },
  ));

test('a pod takes the free volume of its node, and one ReadWriteOncePod volume serves one pod', () =>
  withStorage(
    async (storage) => {
      await storage.storageClass('disks', { provisioner: 'kubernetes.io/no-provisioner' });
      const terms = [{ matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values: ['two'] }] }];
      const nodeAffinity = { required: { nodeSelectorTerms: terms } };
      await storage.volume('disk', '1Gi', { storageClassName: 'disks', accessModes: ['ReadWriteOncePod'], nodeAffinity });
      await storage.claim('db', '1Gi', { storageClassName: 'disks', accessModes: ['ReadWriteOncePod'] });
      const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'db' } }];
      const pod = (name: string, priorityClassName?: string) =>
        storage.client.create<Pod>(
          r.pods,
          {
            metadata: { name },
            spec: { volumes, containers: [{ name: 'db', image: 'db:1' }], priorityClassName },
          },
          { namespace },
        );
      await pod('first');
      await storage.shows(() => storage.readyPods().length === 1, 'it runs');
      assert.is(storage.readyPods()[0]?.spec?.nodeName, 'two');
      assert.is(storage.claims(), 'db=disk Bound');
      await pod('second');
      const why = 'node has pod using PersistentVolumeClaim with the same name and ReadWriteOncePod access mode';
      await storage.shows(() => storage.events('FailedScheduling').some((message) => message.includes(why)), 'refused');
      await storage.client.delete(r.pods, 'first', { namespace });
      await storage.shows(() => storage.readyPods()[0]?.metadata.name === 'second', 'its turn');
      await storage.client.create(r.priorityClasses, { metadata: { name: 'high' }, value: 10 });
      await pod('urgent', 'high');
      await storage.shows(() => storage.readyPods()[0]?.metadata.name === 'urgent', 'a higher priority takes the claim');
      assert.is(storage.pods().length, 1);
    },
    { scheduler: true },
  ));

test('pods that share a claim go where its volume is, also when several volumes were free', () =>
  withStorage(
    async (storage) => {
      await storage.storageClass('disks', { provisioner: 'kubernetes.io/no-provisioner' });
      for (const node of ['one', 'two']) {
        await storage.volume(`disk-${node}`, '1Gi', { storageClassName: 'disks', nodeAffinity: onNode(node) });
      }
      await storage.claim('db', '1Gi', { storageClassName: 'disks' });
      await storage.shows(() => storage.volumes() === 'disk-one= Available, disk-two= Available', 'both are free');
      const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'db' } }];
      storage.client.hold(r.pods);
      for (const name of ['a', 'b']) {
        await storage.client.create<Pod>(
          r.pods,
          {
            metadata: { name },
            spec: { volumes, containers: [{ name, image: 'db:1' }] },
          },
          { namespace },
        );
      }
      storage.client.release(r.pods);
      await storage.shows(() => storage.readyPods().length === 2, 'both run');
      const localVolumeNames = storage.readyPods().map(({ spec }) => `disk-${spec?.nodeName}`);
      const volume = storage.client.find(r.persistentVolumeClaims, 'db', namespace)?.spec?.volumeName;
      assert.equal(localVolumeNames, [volume, volume]);
      await storage.settled();
      assert.match(storage.volumes(), /=db Bound/);
      assert.match(storage.volumes(), /= Available/);
    },
    { scheduler: true },
  ));

test('pods that come together each take another free volume, and none has to try again', () =>
  withStorage(
    async (storage) => {
      const names = ['a', 'b', 'c', 'd', 'e', 'f'];
      await storage.storageClass('disks', { provisioner: 'kubernetes.io/no-provisioner' });
      for (const name of names) {
        await storage.volume(`disk-${name}`, '1Gi', { storageClassName: 'disks', nodeAffinity: onNode('one') });
        await storage.claim(name, '1Gi', { storageClassName: 'disks' });
      }
      await storage.settled();
      storage.client.hold(r.pods);
      for (const name of names) {
        const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: name } }];
        await storage.client.create<Pod>(
          r.pods,
          {
            metadata: { name },
            spec: { volumes, containers: [{ name, image: 'db:1' }] },
          },
          { namespace },
        );
      }
      storage.client.release(r.pods);
      await storage.clock.advance(900);
      assert.equal([storage.readyPods().length, storage.events('FailedScheduling')], [names.length, []]);
    },
    { scheduler: true },
  ));

test('a volume moves to another node: its pods stop when it is copied, and then start on that node', () =>
  withStorage(
    async (storage) => {
      await storage.storageClass('local');
      await storage.claim('db', '1Gi', { storageClassName: 'local' });
      const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'db' } }];
      const labels = { app: 'db' };
      const template = { metadata: { labels }, spec: { volumes, containers: [{ name: 'db', image: 'db:1' }] } };
      const spec = { replicas: 1, selector: { matchLabels: labels }, template };
      await storage.client.create<ReplicaSet>(r.replicaSets, { metadata: { name: 'db' }, spec }, { namespace });
      const ready = () => storage.readyPods()[0];
      await storage.shows(() => ready() !== undefined, 'a pod');
      const from = ready()?.spec?.nodeName;
      const to = from === 'one' ? 'two' : 'one';
      const [{ metadata }] = storage.client.all(r.persistentVolumes) as [PersistentVolume];
      const annotate = (annotations: object) =>
        storage.client.patch(r.persistentVolumes, metadata.name, 'merge', { metadata: { annotations } });
      const left = () => storage.client.find(r.persistentVolumes, metadata.name)?.metadata.annotations?.[moveTarget];
      await annotate({ [moveTarget]: to });
      await storage.settled();
      assert.is(ready()?.spec?.nodeName, from, 'its pod runs while it is copied');
      const cause = 'The disruption budget db needs 1 healthy pods and has 1 currently';
      storage.client.intercept = ({ subresource }) => {
        if (subresource === 'eviction') throw failure(429, 'TooManyRequests', 'no', { causes: [{ message: cause }] });
      };
      await annotate({ [moveStep]: 'copied' });
      const waits = `Pod ${ready()?.metadata.name} keeps the volume on node ${from}: ${cause}`;
      await storage.shows(() => storage.events('VolumeMoveWaits').includes(waits), 'told what it waits for');
      assert.is(ready()?.spec?.nodeName, from);
      storage.client.intercept = undefined;
      const why = `volume "${metadata.name}" is moving to node "${to}"`;
      await storage.shows(() => storage.events('FailedScheduling').some((message) => message.includes(why)), 'no pod starts');
      assert.is(ready(), undefined);
      await annotate({ [moveStep]: 'verified' });
      await storage.shows(() => ready()?.spec?.nodeName === to, 'it runs on the other node');
      assert.is(left(), undefined);
      assert.is(storage.events('VolumeMoved')[0], `The volume was moved from node ${from} to ${to}`);

      const bare = { metadata: { name: 'bare' }, spec: { volumes, containers: [{ name: 'db', image: 'db:1' }] } };
      await storage.client.create<Pod>(r.pods, bare, { namespace });
      await storage.shows(() => storage.readyPods().length === 2, 'a pod of nobody');
      await annotate({ [moveTarget]: from });
      const lonely = 'pod bare uses it and has no controller';
      await storage.shows(() => storage.events('VolumeMoveFailed').some((message) => message.includes(lonely)), 'called off');
      assert.is(left(), undefined);
      await storage.client.delete(r.pods, 'bare', { namespace, gracePeriodSeconds: 0 });

      await annotate({ [moveTarget]: from });
      storage.health.set(from ?? '', 'dead');
      await storage.clock.advance(30_000);
      assert.is(left(), from, 'a node may start anew while it copies');
      storage.health.set(from ?? '', 'alive');
      await storage.clock.advance(10_000);
      await annotate({ [moveStep]: 'copied' });
      storage.health.set(from ?? '', 'dead');
      await storage.shows(() => left() === undefined && ready()?.spec?.nodeName === to, 'it stays when the other is lost');
      const lost = `The volume stays on node ${to}: node ${from} is not ready`;
      await storage.shows(() => storage.events('VolumeMoveFailed').includes(lost), 'reported');
    },
    { scheduler: true },
  ));

for (const isEvictable of [true, false]) {
  test(`a move does not strand a pod that had not mounted the volume, if it ${isEvictable ? 'can' : 'cannot'} be evicted`, () =>
    withStorage(
      async (storage) => {
        await storage.storageClass('local');
        await storage.claim('db', '1Gi', { storageClassName: 'local' });
        const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'db' } }];
        const labels = { app: 'db' };
        const template = { metadata: { labels }, spec: { volumes, containers: [{ name: 'db', image: 'db:1' }] } };
        const spec = { replicas: 1, selector: { matchLabels: labels }, template };
        await storage.client.create<ReplicaSet>(r.replicaSets, { metadata: { name: 'db' }, spec }, { namespace });
        const nodeOfPod = () => storage.readyPods()[0]?.spec?.nodeName;
        await storage.shows(() => nodeOfPod() !== undefined, 'a pod');

        const from = nodeOfPod()!;
        const to = from === 'one' ? 'two' : 'one';
        const volume = () => storage.client.all(r.persistentVolumes)[0]!;
        storage.client.intercept = ({ subresource }) => {
          if (subresource === 'eviction' && !isEvictable) throw failure(429, 'TooManyRequests', 'no');
        };
        const annotations = { [moveTarget]: to, [moveStep]: 'verified' };
        await storage.client.patch(r.persistentVolumes, volume().metadata.name, 'merge', { metadata: { annotations } });

        const node = isEvictable ? to : from;
        await storage.shows(() => !volume().metadata.annotations?.[moveTarget] && nodeOfPod() === node, 'the end of the move');
        assert.equal(volume().spec?.nodeAffinity, onNode(node));
      },
      { scheduler: true },
    ));
}

test('a snapshot holds its own volume, and PVCs can be cloned from it or from each other', () =>
  withStorage(
    async (storage) => {
      const { client } = storage;
      await storage.storageClass('local');
      await storage.defineSnapshots();
      const used = (name: string, more: Partial<ClaimSpec> = {}, size = '2Gi') =>
        storage.claim(name, size, { storageClassName: 'local', ...more });
      const user = (claimName: string) =>
        client.create<Pod>(
          r.pods,
          {
            metadata: { name: claimName },
            spec: {
              volumes: [{ name: 'data', persistentVolumeClaim: { claimName } }],
              containers: [{ name: 'db', image: 'db:1' }],
            },
          },
          { namespace },
        );
      const volumeOf = (name: string) => {
        const { spec } = client.find(r.persistentVolumeClaims, name, namespace) ?? {};
        return client.find(r.persistentVolumes, spec?.volumeName ?? '');
      };
      const nodeOf = (name: string) => storage.readyPods().find(({ metadata }) => metadata.name === name)?.spec?.nodeName;
      await used('db');
      await user('db');
      await storage.shows(() => nodeOf('db') !== undefined, 'a volume in use');

      const snapshot = { metadata: { name: 'monday' }, spec: { source: { persistentVolumeClaimName: 'db' } } };
      await client.create<VolumeSnapshot>(volumeSnapshots, snapshot, { namespace });
      const status = () => client.find(volumeSnapshots, 'monday', namespace)?.status;
      await storage.shows(() => status()?.readyToUse === true, 'ready');
      assert.is(status()?.restoreSize, '2Gi');
      const held = () => client.all(r.persistentVolumes).find(isSnapshot);
      assert.is(held()?.metadata.annotations?.[copyOf], volumeOf('db')?.metadata.name);
      assert.is(held()?.status?.phase, 'Bound');

      const of = { apiGroup: 'snapshot.storage.k8s.io', kind: 'VolumeSnapshot', name: 'monday' };
      await used('restored', { dataSource: of });
      await user('restored');
      await used('cloned', { dataSourceRef: { kind: 'PersistentVolumeClaim', name: 'db' } });
      await user('cloned');
      await used('small', { dataSource: of }, '1Gi');
      await user('small');
      await storage.shows(() => nodeOf('restored') !== undefined && nodeOf('cloned') !== undefined, 'copies');
      assert.is(volumeOf('restored')?.metadata.annotations?.[copyOf], held()?.metadata.name);
      assert.is(volumeOf('cloned')?.metadata.annotations?.[copyOf], volumeOf('db')?.metadata.name);
      assert.equal([nodeOf('restored'), nodeOf('cloned')], [nodeOf('db'), nodeOf('db')]);
      const why = 'requested volume size 1Gi is less than the size 2Gi for the source';
      await storage.shows(() => storage.events('ProvisioningFailed').some((message) => message.includes(why)), 'too small');

      await client.delete(r.persistentVolumeClaims, 'small', { namespace });
      await used('late', { dataSource: of });
      await client.delete(volumeSnapshots, 'monday', { namespace });
      await storage.settled();
      await user('late');
      await storage.shows(() => nodeOf('late') !== undefined, 'a copy of what is deleted');
      await storage.shows(() => held() === undefined && client.all(volumeSnapshotContents).length === 0, 'all of it is gone');
      assert.is(client.find(volumeSnapshots, 'monday', namespace), undefined);
      assert.ok(nodeOf('db') && volumeOf('restored'));
    },
    { scheduler: true },
  ));

test('a new leader keeps what a deleted snapshot is to retain, however late it reads that, apart from its successor', () =>
  withStorage(
    async (storage) => {
      const { client } = storage;
      await storage.storageClass('local');
      await storage.defineSnapshots();
      const keeps = { metadata: { name: 'keeps' }, driver: localDriver, deletionPolicy: 'Retain' as const };
      await client.create<VolumeSnapshotClass>(volumeSnapshotClasses, keeps);
      await storage.claim('db', '1Gi', { storageClassName: 'local' });
      const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'db' } }];
      await client.create<Pod>(
        r.pods,
        {
          metadata: { name: 'db' },
          spec: { volumes, containers: [{ name: 'db', image: 'db:1' }] },
        },
        { namespace },
      );
      await storage.shows(() => storage.readyPods().length === 1, 'a volume in use');
      const spec = { source: { persistentVolumeClaimName: 'db' }, volumeSnapshotClassName: 'keeps' };
      await client.create<VolumeSnapshot>(volumeSnapshots, { metadata: { name: 'monday' }, spec }, { namespace });
      const found = () => client.find(volumeSnapshots, 'monday', namespace);
      await storage.shows(() => found()?.status?.readyToUse === true, 'ready');
      const late = Promise.withResolvers<void>();
      client.intercept = ({ verb, resource }) =>
        verb === 'list' && resource === volumeSnapshotContents.resource ? late.promise : undefined;
      storage.changeLeader();
      await client.delete(volumeSnapshots, 'monday', { namespace });
      await storage.settled();
      late.resolve();
      await storage.shows(() => !found(), 'the object is gone');
      await storage.settled();
      const left = [client.all(r.persistentVolumes).filter(isSnapshot), client.all(volumeSnapshotContents)];
      assert.equal(
        left.map(({ length }) => length),
        [1, 1],
      );

      const dataSource = { apiGroup: 'snapshot.storage.k8s.io', kind: 'VolumeSnapshot', name: 'monday' };
      const source = () =>
        sourceVolume({ metadata: { name: 'copy', namespace }, spec: { dataSource } } as never, client.all(r.persistentVolumes));
      assert.is(source(), undefined);
      await client.create<VolumeSnapshot>(volumeSnapshots, { metadata: { name: 'monday' }, spec }, { namespace });
      await storage.shows(() => found()?.status?.readyToUse === true, 'its successor is ready');
      assert.is(source()?.spec?.claimRef?.uid, found()?.metadata.uid);
    },
    { scheduler: true },
  ));

for (const isDefault of [false, true]) {
  test(`a ${isDefault ? 'default' : 'named'} VolumeSnapshotClass may have the provisioner of the StorageClass as its driver`, () =>
    withStorage(
      async (storage) => {
        const { client } = storage;
        await storage.storageClass('local');
        await storage.defineSnapshots();
        const metadata = { name: 'own', annotations: { 'snapshot.storage.kubernetes.io/is-default-class': String(isDefault) } };
        const own = { metadata, driver: 'kontiki.io/local', deletionPolicy: 'Retain' as const };
        await client.create<VolumeSnapshotClass>(volumeSnapshotClasses, own);
        await storage.claim('db', '1Gi', { storageClassName: 'local' });
        const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'db' } }];
        await client.create<Pod>(
          r.pods,
          {
            metadata: { name: 'db' },
            spec: { volumes, containers: [{ name: 'db', image: 'db:1' }] },
          },
          { namespace },
        );
        await storage.shows(() => storage.readyPods().length === 1, 'a volume in use');
        const spec = { source: { persistentVolumeClaimName: 'db' }, ...(!isDefault && { volumeSnapshotClassName: 'own' }) };
        await client.create<VolumeSnapshot>(volumeSnapshots, { metadata: { name: 'monday' }, spec }, { namespace });
        await storage.shows(() => client.find(volumeSnapshots, 'monday', namespace)?.status?.readyToUse === true, 'ready');
        const contents = client.all(volumeSnapshotContents).map((content) => [content.spec.driver, content.spec.deletionPolicy]);
        assert.equal(contents, [[localDriver, 'Retain']]);
      },
      { scheduler: true },
    ));
}

test('an ephemeral volume has a claim that comes and goes with its pod, in a zone that its class allows', () =>
  withStorage(
    async (storage) => {
      const zone = (name: string) => (node: { metadata: { labels?: Record<string, string> } }) => {
        node.metadata.labels = { ...node.metadata.labels, zone: name };
      };
      await storage.addNode('far', zone('b'));
      await storage.addNode('near', zone('a'));
      const allowedTopologies = [{ matchLabelExpressions: [{ key: 'zone', values: ['a', 'c'] }] }];
      await storage.storageClass('local', { allowedTopologies });
      const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } }, storageClassName: 'local' };
      const volumeClaimTemplate = { metadata: { labels: { app: 'cache' } }, spec };
      const pod = (name: string) =>
        storage.client.create<Pod>(
          r.pods,
          {
            metadata: { name },
            spec: {
              volumes: [{ name: 'scratch', ephemeral: { volumeClaimTemplate } }],
              containers: [{ name: 'web', image: 'web:1' }],
            },
          },
          { namespace },
        );
      const { metadata } = await pod('web');
      await storage.shows(() => storage.readyPods().length === 1, 'it runs');
      assert.is(storage.readyPods()[0]?.spec?.nodeName, 'near');
      const claim = storage.client.find(r.persistentVolumeClaims, 'web-scratch', namespace);
      assert.equal(claim?.metadata.labels, { app: 'cache' });
      assert.is(claim?.metadata.ownerReferences?.[0]?.uid, metadata.uid);
      await storage.client.delete(r.pods, 'web', { namespace });
      await storage.shows(() => storage.claims() === '' && storage.volumes() === '', 'both are gone');
      await storage.claim('other-scratch');
      await pod('other');
      const why = 'PVC default/other-scratch was not created for pod default/other (pod is not owner)';
      await storage.shows(() => storage.events('FailedBinding').includes(`ephemeral volume scratch: ${why}`), 'not taken');
      await storage.shows(
        () => storage.events('FailedScheduling').some((message) => message.includes(why)),
        'nor by the scheduler',
      );
    },
    { scheduler: true },
  ));

test.run();

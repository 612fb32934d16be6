/** The lifecycle of CSI volumes, with a driver that rejects every out-of-order call. */
import { readdirSync } from 'node:fs';
import * as assert from 'uvu/assert';
import type { PersistentVolumeClaim } from '../../../../src/machinery/kinds/kind-types.ts';
import { attributesClassProtection } from '../../../../src/machinery/objects/finalizers.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { serviceUnavailable } from '../../../../src/machinery/values/status.ts';
import { controllerCapabilities } from '../../../../src/protocols/csi/calls.ts';
import { publishedPath } from '../../../../src/protocols/csi/volumes.ts';
import { GrpcError } from '../../../../src/protocols/grpc/grpc-error.ts';
import type { Call } from '../../../support/csi-driver.ts';
import { suite } from '../../../support/uvu.ts';
import { name, namespace, withStorage } from '../csi-storage.ts';

const test = suite('csi');
/** The operation in progress on the PVC's storage. */
const inProgress = (claim: PersistentVolumeClaim | undefined) =>
  (claim?.status?.conditions ?? []).filter(({ type }) => type !== 'Unused');

test('a claim gets a volume from its driver, grows it, and takes it along when it goes', () =>
  withStorage(async (storage) => {
    await storage.client.create(r.namespaces, { metadata: { name: 'keys' } });
    await storage.addDriver('one');
    await storage.client.create(
      r.secrets,
      {
        metadata: { name: 'db' },
        data: { token: Buffer.from('x').toString('base64') },
      },
      { namespace: 'keys' },
    );
    const secret = {
      // biome-ignore lint/suspicious/noTemplateCurlyInString: the class has it so
      'csi.storage.k8s.io/provisioner-secret-name': '${pvc.name}',
      'csi.storage.k8s.io/provisioner-secret-namespace': 'keys',
    };
    await storage.storageClass({ parameters: { kind: 'fast', 'csi.storage.k8s.io/fstype': 'xfs', ...secret } });
    await storage.claim('db');
    await storage.until(() => storage.found('db')?.status?.phase === 'Bound', 'it is bound');
    const volume = storage.client.find(r.persistentVolumes, storage.found('db')!.spec!.volumeName!)!;
    assert.is(volume.metadata.name, `pvc-${storage.found('db')!.metadata.uid}`);
    assert.equal(volume.spec?.capacity, { storage: '1Gi' });
    assert.equal(storage.events('ProvisioningSucceeded'), [`Successfully provisioned volume ${volume.metadata.name}`]);
    const id = `id-${volume.metadata.name}`;
    assert.equal(volume.spec?.csi, {
      driver: name,
      volumeHandle: id,
      fsType: 'xfs',
      volumeAttributes: { made: volume.metadata.name },
    });
    const { request } = storage.drivers.get('one')!.calls.find((call) => call.name.endsWith('CreateVolume'))!;
    const about = { 'pvc/name': 'db', 'pvc/namespace': namespace, 'pv/name': volume.metadata.name };
    const added = Object.fromEntries(Object.entries(about).map(([key, value]) => [`csi.storage.k8s.io/${key}`, value]));
    assert.equal([request.parameters, request.secrets], [{ kind: 'fast', ...added }, { token: 'x' }]);
    const resources = { requests: { storage: '2Gi' } };
    await storage.client.patch(r.persistentVolumeClaims, 'db', 'merge', { spec: { resources } }, { namespace });
    await storage.until(() => inProgress(storage.found('db'))[0]?.type === 'FileSystemResizePending', 'it waits for a pod');
    assert.is(storage.state.volumes.get(id)?.bytes, 2 * 2 ** 30);
    await storage.client.delete(r.persistentVolumeClaims, 'db', { namespace });
    await storage.until(() => storage.client.all(r.persistentVolumes).length === 0, 'the volume is gone');
    assert.equal(readdirSync(storage.store), []);
  }));

test("a volume can grow again after a driver's side-car has grown it: nothing is left under way", () =>
  withStorage(async (storage) => {
    await storage.addDriver('one');
    await storage.storageClass();
    await storage.claim('db');
    await storage.until(() => storage.found('db')?.status?.phase === 'Bound', 'it is bound');
    const volume = storage.found('db')!.spec!.volumeName!;
    const { metadata } = await storage.pod('db', 'db', 'one');
    const path = publishedPath(metadata.uid!, volume).replace('/var/lib/kubelet', '/none');
    storage.state.volumes.get(`id-${volume}`)!.published.add(path);
    await storage.until(() => storage.readyPods().length === 1, 'it runs');
    const grown = { storage: '2Gi' };
    await storage.client.patch(r.persistentVolumes, volume, 'merge', { spec: { capacity: grown } });
    const conditions = [{ type: 'FileSystemResizePending', status: 'True' }];
    const status = { conditions, allocatedResources: grown, allocatedResourceStatuses: { storage: 'NodeResizePending' } };
    await storage.client.patch(r.persistentVolumeClaims, 'db', 'merge', { status }, { namespace, subresource: 'status' });
    await storage.client.patch(
      r.persistentVolumeClaims,
      'db',
      'merge',
      { spec: { resources: { requests: grown } } },
      { namespace },
    );
    await storage.until(() => storage.found('db')?.status?.capacity?.storage === '2Gi', 'the node has done its part');
    assert.is(storage.found('db')?.status?.allocatedResourceStatuses, undefined);
  }));

test('a class can name one secret for all calls, and others for some', () =>
  withStorage(async (storage) => {
    await storage.client.create(r.namespaces, { metadata: { name: 'keys' } });
    await storage.addDriver('one');
    for (const each of ['all', 'stage'])
      await storage.client.create(r.secrets, { metadata: { name: each } }, { namespace: 'keys' });
    await storage.storageClass({
      parameters: {
        'csi.storage.k8s.io/secret-name': 'all',
        'csi.storage.k8s.io/secret-namespace': 'keys',
        'csi.storage.k8s.io/node-stage-secret-name': 'stage',
        'csi.storage.k8s.io/node-stage-secret-namespace': 'keys',
      },
    });
    await storage.claim('db');
    await storage.until(() => storage.found('db')?.status?.phase === 'Bound', 'it is bound');
    const { csi } = storage.client.all(r.persistentVolumes)[0]!.spec!;
    const names = [csi?.controllerPublishSecretRef, csi?.nodeStageSecretRef, csi?.nodePublishSecretRef].map((ref) => ref?.name);
    assert.equal(names, ['all', 'stage', 'all']);
  }));

test('a class can name the file system in the old form: without one no group of a pod gets the files', () =>
  withStorage(async (storage) => {
    await storage.addDriver('one');
    await storage.storageClass({ parameters: { fsType: 'ext4' } });
    await storage.claim('db');
    await storage.until(() => storage.found('db')?.status?.phase === 'Bound', 'it is bound');
    assert.is(storage.client.all(r.persistentVolumes)[0]?.spec?.csi?.fsType, 'ext4');
    const { request } = storage.drivers.get('one')!.calls.find((call) => call.name.endsWith('CreateVolume'))!;
    assert.is((request.parameters as Record<string, string>).fsType, 'ext4');
  }));

test('a volume is deleted although the secret of its class has gone with the namespace of the claim', () =>
  withStorage(async (storage) => {
    await storage.addDriver('one');
    await storage.client.create(r.secrets, { metadata: { name: 'key' }, data: {} }, { namespace });
    const secret = {
      'csi.storage.k8s.io/provisioner-secret-name': 'key',
      'csi.storage.k8s.io/provisioner-secret-namespace': namespace,
    };
    await storage.storageClass({ parameters: secret });
    await storage.claim('db');
    await storage.until(() => storage.found('db')?.status?.phase === 'Bound', 'it is bound');
    await storage.client.delete(r.secrets, 'key', { namespace });
    await storage.client.delete(r.persistentVolumeClaims, 'db', { namespace });
    await storage.until(() => storage.client.all(r.persistentVolumes).length === 0, 'the volume is gone');
    assert.is(storage.state.volumes.size, 0);
  }));

test('a volume is fully expanded for a pod whose init container fails until there is more space', () =>
  withStorage(async (storage) => {
    await storage.addDriver('one');
    storage.silent.add('one');
    await storage.storageClass();
    await storage.claim('db');
    await storage.until(() => storage.found('db')?.status?.phase === 'Bound', 'it is bound');
    const { metadata } = await storage.pod('db', 'db', 'one');
    const [volume] = storage.state.volumes.values();
    volume!.published.add(
      publishedPath(metadata.uid!, storage.found('db')!.spec!.volumeName!).replace('/var/lib/kubelet', '/none'),
    );
    const resources = { requests: { storage: '2Gi' } };
    await storage.client.patch(r.persistentVolumeClaims, 'db', 'merge', { spec: { resources } }, { namespace });
    const pending = () => inProgress(storage.found('db'))[0]?.type === 'FileSystemResizePending';
    await storage.until(pending, 'it waits for the pod');
    const failed = { state: { waiting: { reason: 'CrashLoopBackOff' } }, lastState: { terminated: { exitCode: 1 } } };
    const status = { phase: 'Pending', initContainerStatuses: [failed] };
    await storage.client.patch(r.pods, 'db', 'merge', { status }, { namespace, subresource: 'status' });
    await storage.until(() => storage.found('db')?.status?.capacity?.storage === '2Gi', 'it has grown');
  }));

test('a volume that is smaller than requested is released, and its PVC shows why', () =>
  withStorage(async (storage) => {
    await storage.addDriver('one');
    await storage.storageClass();
    const driver = storage.drivers.get('one')!;
    const respond = driver.answer.bind(driver);
    let bytes = 5;
    driver.answer = async (method, request) => {
      const response = (await respond(method, request)) as { volume?: object };
      return method.endsWith('CreateVolume') ? { volume: { ...response.volume, capacityBytes: bytes } } : response;
    };
    await storage.claim('db');
    const why = 'created volume capacity 5 less than requested capacity 1073741824';
    await storage.until(() => storage.events('ProvisioningFailed').some((message) => message.endsWith(why)), 'it is reported');
    assert.equal([storage.state.volumes.size, storage.client.all(r.persistentVolumes)], [0, []]);
    bytes = 2 ** 30;
    await storage.until(() => storage.found('db')?.status?.phase === 'Bound', 'it is bound');
  }));

test('volumes that are too small are not made again and again for a claim that is gone', () =>
  withStorage(async (storage) => {
    await storage.addDriver('one');
    await storage.storageClass();
    const driver = storage.drivers.get('one')!;
    const respond = driver.answer.bind(driver);
    driver.answer = async (method, request) => {
      const response = (await respond(method, request)) as { volume?: object };
      return method.endsWith('CreateVolume') ? { volume: { ...response.volume, capacityBytes: 5 } } : response;
    };
    driver.after = ({ name: method }) => {
      if (method.endsWith('CreateVolume')) throw new GrpcError('DeadlineExceeded', 'context deadline exceeded');
    };
    await storage.claim('db');
    await storage.until(() => storage.state.volumes.size === 1, 'it is made');
    await storage.client.delete(r.persistentVolumeClaims, 'db', { namespace });
    await storage.clock.advance(1_000);
    driver.after = () => {};
    await storage.until(() => storage.state.volumes.size === 0, 'it is given back');
    const calls = storage.log('CreateVolume');
    await storage.clock.advance(120_000);
    assert.is(storage.log('CreateVolume'), calls);
  }));

test('a PVC reports that its volume was expanded, even if the first write of that failed', () =>
  withStorage(async (storage) => {
    await storage.addDriver('one');
    await storage.storageClass();
    const driver = storage.drivers.get('one')!;
    const respond = driver.answer.bind(driver);
    driver.answer = async (method, request) => {
      const response = await respond(method, request);
      return method.endsWith('ExpandVolume') ? { ...response, nodeExpansionRequired: false } : response;
    };
    await storage.claim('db');
    await storage.until(() => storage.found('db')?.status?.phase === 'Bound', 'it is bound');
    const grown = () => storage.client.all(r.persistentVolumes)[0]?.spec?.capacity?.storage === '2Gi';
    let refusals = 1;
    storage.client.intercept = ({ verb, resource }) => {
      if (verb === 'update' && resource === 'persistentvolumeclaims' && grown() && refusals-- > 0) throw serviceUnavailable('no');
    };
    const resources = { requests: { storage: '2Gi' } };
    await storage.client.patch(r.persistentVolumeClaims, 'db', 'merge', { spec: { resources } }, { namespace });
    await storage.until(() => storage.found('db')?.status?.capacity?.storage === '2Gi', 'it says so');
    assert.equal([refusals < 1, inProgress(storage.found('db'))], [true, []]);
  }));

test('a volume moves with its pod, and is detached only when the node has released it', () =>
  withStorage(async (storage) => {
    for (const node of ['one', 'two']) await storage.addDriver(node);
    await storage.storageClass();
    await storage.claim('db');
    await storage.until(() => storage.found('db')?.status?.phase === 'Bound', 'it is bound');
    const id = `id-${storage.found('db')!.spec!.volumeName}`;
    const foreign = { attacher: 'other.example.com', nodeName: 'none', source: { persistentVolumeName: 'none' } };
    await storage.client.create(r.volumeAttachments, { metadata: { name: 'foreign' }, spec: foreign });
    await storage.pod('first', 'db', 'one');
    await storage.until(() => storage.attachments()[0]?.status?.attached, 'it is attached');
    assert.equal(storage.attachments()[0]?.status?.attachmentMetadata, { device: `${id}@id-one` });
    storage.mounted.set('one', new Set([id]));
    await storage.pod('second', 'db', 'two');
    await storage.until(() => storage.events('FailedAttachVolume').length > 0, 'it is reported');
    assert.match(storage.events('FailedAttachVolume')[0]!, 'Volume is already used by pod(s) first');
    await storage.client.delete(r.pods, 'first', { namespace });
    await storage.clock.advance(10_000);
    assert.equal(storage.attached(), [`${id}@id-one`], 'it is still mounted there');
    storage.mounted.clear();
    await storage.until(() => storage.attached().join() === `${id}@id-two`, 'it has moved');
    await storage.client.delete(r.pods, 'second', { namespace });
    await storage.until(() => storage.attachments().length === 0, 'it is detached');
    assert.is(storage.client.all(r.volumeAttachments).length, 1, 'that of others stays');
    assert.equal(storage.attached(), []);
  }));

test('of two nodes whose pods want a volume at the same moment, only one gets it', () =>
  withStorage(async (storage) => {
    // The driver itself would not refuse the second.
    for (const node of ['one', 'two']) await storage.addDriver(node, undefined, undefined, [controllerCapabilities.createDelete]);
    await storage.storageClass();
    await storage.claim('db');
    await storage.until(() => storage.found('db')?.status?.phase === 'Bound', 'it is bound');
    await Promise.all([storage.pod('first', 'db', 'one'), storage.pod('second', 'db', 'two')]);
    await storage.until(() => storage.events('FailedAttachVolume').length > 0, 'the other is told of it');
    assert.is(storage.attachments().length, 1);
    const { nodeName } = storage.attachments()[0]!.spec!;
    await storage.client.delete(r.pods, nodeName === 'one' ? 'first' : 'second', { namespace });
    const isMoved = () => storage.attachments().some(({ spec, status }) => spec?.nodeName !== nodeName && status?.attached);
    await storage.until(isMoved, 'it follows');
  }));

test('what a side-car of the driver does is left to it', () =>
  withStorage(async (storage) => {
    await storage.addDriver('one');
    await storage.storageClass();
    const containers = [{ name: 'driver', image: 'example.com/folders:1' }];
    const path = '/var/lib/kubelet/plugins/folders/';
    await storage.client.create(
      r.pods,
      { metadata: { name: 'node' }, spec: { containers, volumes: [{ name: 's', hostPath: { path } }] } },
      { namespace },
    );
    const sideCars = ['provisioner', 'attacher'].map((each) => ({
      name: each,
      image: `registry.example.com/sig-storage/csi-${each}:v5@sha256:1`,
    }));
    await storage.client.create(
      r.pods,
      { metadata: { name: 'controller' }, spec: { containers: [...containers, ...sideCars] } },
      { namespace },
    );
    await storage.claim('db');
    await storage.until(() => storage.events('ExternalProvisioning').length > 0, 'it is left');
    await storage.clock.advance(10_000);
    assert.is(storage.log('CreateVolume'), 0);
    await storage.client.delete(r.pods, 'controller', { namespace, gracePeriodSeconds: 0 });
    await storage.until(() => storage.found('db')?.status?.phase === 'Bound', 'the cluster does it itself');
  }));

test('a volume has the attributes of its class, and gets those of another one while it is in use', () =>
  withStorage(async (storage) => {
    await storage.addDriver('one');
    await storage.storageClass();
    const addClass = (of: string, iops: string, driverName = name) =>
      storage.client.create(r.volumeAttributesClasses, {
        metadata: { name: of, finalizers: [attributesClassProtection] },
        driverName,
        parameters: { iops },
      });
    const classes = () => storage.client.all(r.volumeAttributesClasses).map(({ metadata }) => metadata.name);
    const change = (volumeAttributesClassName: string) =>
      storage.client.patch(r.persistentVolumeClaims, 'db', 'merge', { spec: { volumeAttributesClassName } }, { namespace });
    const isModified = (to: string) => () => {
      const { status } = storage.found('db')!;
      return status?.currentVolumeAttributesClassName === to && !status.modifyVolumeStatus;
    };
    const setting = () => [...storage.state.volumes.values()][0]?.mutable;
    await addClass('silver', '100');
    await addClass('gold', '1000');
    await storage.claim('db', '1Gi', { volumeAttributesClassName: 'silver' });
    await storage.until(isModified('silver'), 'it is bound');
    const volume = () => storage.client.find(r.persistentVolumes, storage.found('db')!.spec!.volumeName!)!;
    assert.equal([setting(), volume().spec?.volumeAttributesClassName], [{ iops: '100' }, 'silver']);
    assert.is(storage.log('ControllerModifyVolume'), 0);

    await change('gold');
    await storage.until(isModified('gold'), 'it is gold');
    assert.equal([setting(), volume().spec?.volumeAttributesClassName], [{ iops: '1000' }, 'gold']);
    assert.equal(inProgress(storage.found('db')), []);
    assert.equal(storage.events('VolumeModifySuccessful'), ['external resizer modified volume db with vac gold successfully']);
    for (const each of ['silver', 'gold']) await storage.client.delete(r.volumeAttributesClasses, each);
    await storage.until(() => classes().join() === 'gold', 'the one in use stays');

    await change('platinum');
    await storage.until(() => storage.events('VolumeModifyFailed').length === 1, 'it is reported');
    assert.equal(storage.events('VolumeModifyFailed'), ['VAC platinum does not exist.']);
    const state = () => storage.found('db')?.status?.modifyVolumeStatus;
    assert.equal(state(), { status: 'Pending', targetVolumeAttributesClassName: 'platinum' });
    await addClass('platinum', 'endless');
    await storage.until(() => state()?.status === 'Infeasible', 'the driver refuses it');
    const refused = 'rpc error: code = InvalidArgument desc = iops=endless is not supported';
    const [condition] = inProgress(storage.found('db'));
    assert.equal(
      [condition?.type, condition?.message],
      ['ModifyVolumeError', `ModifyVolume failed with error: ${refused}. Waiting for retry.`],
    );
    await change('gold');
    await storage.until(isModified('gold'), 'it is called off');
    await storage.client.delete(r.persistentVolumeClaims, 'db', { namespace });
    await storage.client.delete(r.volumeAttributesClasses, 'platinum');
    await storage.until(() => classes().length === 0, 'nobody uses the classes');
  }));

test('a change of attributes that was never confirmed is made again', () =>
  withStorage(async (storage) => {
    await storage.addDriver('one');
    await storage.storageClass();
    await storage.claim('db');
    await storage.until(() => storage.found('db')?.status?.phase === 'Bound', 'it is bound');
    await storage.client.create(r.volumeAttributesClasses, {
      metadata: { name: 'gold' },
      driverName: name,
      parameters: { iops: '9' },
    });
    const driver = storage.drivers.get('one')!;
    driver.after = ({ name: method }) => {
      if (method.endsWith('ModifyVolume')) throw new GrpcError('DeadlineExceeded', 'context deadline exceeded');
    };
    const spec = { volumeAttributesClassName: 'gold' };
    await storage.client.patch(r.persistentVolumeClaims, 'db', 'merge', { spec }, { namespace });
    await storage.until(() => storage.events('VolumeModifyFailed').length > 0, 'it is reported');
    assert.is(storage.found('db')?.status?.modifyVolumeStatus?.status, 'InProgress');
    driver.after = () => {};
    await storage.until(() => storage.found('db')?.status?.currentVolumeAttributesClassName === 'gold', 'it is gold');
  }));

test('a driver that cannot modify volumes is reported as such', () =>
  withStorage(async (storage) => {
    const { modify: _modify, ...others } = controllerCapabilities;
    await storage.addDriver('one', undefined, undefined, Object.values(others));
    await storage.storageClass();
    const metadata = { name: 'gold' };
    await storage.client.create(r.volumeAttributesClasses, { metadata, driverName: name, parameters: { iops: '9' } });
    await storage.claim('plain');
    await storage.claim('db', '1Gi', { volumeAttributesClassName: 'gold' });
    await storage.until(() => storage.events('ProvisioningFailed').length > 0, 'no volume is made');
    const why = 'CSI driver does not support VolumeAttributesClass: controller MODIFY_VOLUME capability is not reported';
    assert.is(storage.events('ProvisioningFailed')[0], `failed to provision volume with StorageClass "folders": ${why}`);
    await storage.until(() => storage.found('plain')?.status?.phase === 'Bound', 'the other one is bound');
    const spec = { volumeAttributesClassName: 'gold' };
    await storage.client.patch(r.persistentVolumeClaims, 'plain', 'merge', { spec }, { namespace });
    await storage.until(() => storage.events('VolumeModifyFailed').length > 0, 'none is changed');
    assert.is(storage.events('VolumeModifyFailed')[0], why);
    assert.is(storage.log('ControllerModifyVolume'), 0);
  }));

test('a driver that hangs delays no other, and is asked again', () =>
  withStorage(async (storage) => {
    await storage.addDriver('one');
    await storage.storageClass();
    const driver = storage.drivers.get('one')!;
    driver.before = ({ name: method }) => {
      if (method.endsWith('CreateVolume')) throw new GrpcError('DeadlineExceeded', 'context deadline exceeded');
    };
    await storage.claim('db');
    await storage.until(() => storage.events('ProvisioningFailed').length > 0, 'it is reported');
    const why =
      'failed to provision volume with StorageClass "folders": rpc error: code = DeadlineExceeded desc = context deadline exceeded';
    assert.is(storage.events('ProvisioningFailed')[0], why);
    driver.before = () => {};
    await storage.until(() => storage.found('db')?.status?.phase === 'Bound', 'it is bound');
    assert.is(storage.state.volumes.size, 1);
  }));

test('a volume whose making was never confirmed is deleted, even if its claim is gone', () =>
  withStorage(async (storage) => {
    await storage.addDriver('one');
    await storage.storageClass();
    const driver = storage.drivers.get('one')!;
    const late = ({ name: method }: Call) => {
      if (method.endsWith('CreateVolume')) throw new GrpcError('DeadlineExceeded', 'context deadline exceeded');
    };
    driver.after = late;
    await storage.claim('db');
    await storage.until(() => storage.state.volumes.size === 1, 'it is made');
    await storage.client.delete(r.persistentVolumeClaims, 'db', { namespace });
    await storage.clock.advance(1_000);
    driver.after = () => {};
    await storage.until(() => storage.state.volumes.size === 0, 'it is deleted');
  }));

test('a PVC that reuses a name gets its own volume, although its predecessor’s was never confirmed', () =>
  withStorage(async (storage) => {
    await storage.addDriver('one');
    await storage.storageClass();
    const driver = storage.drivers.get('one')!;
    driver.after = ({ name: method }) => {
      if (method.endsWith('CreateVolume')) throw new GrpcError('DeadlineExceeded', 'context deadline exceeded');
    };
    await storage.claim('db');
    await storage.until(() => storage.state.volumes.size === 1, 'it is made');
    await storage.client.erase(r.persistentVolumeClaims, 'db', namespace);
    await storage.claim('db');
    await storage.clock.advance(1_000);
    driver.after = () => {};
    await storage.until(() => storage.found('db')?.status?.phase === 'Bound', 'it is bound');
    assert.is(storage.found('db')?.spec?.volumeName, `pvc-${storage.found('db')?.metadata.uid}`);
    await storage.until(() => storage.state.volumes.size === 1, 'the other one is deleted');
  }));

test('volumes are made where their pods run, and a node has no more than its driver can attach', () =>
  withStorage(async (storage) => {
    for (const node of ['one', 'two']) await storage.addDriver(node, 1);
    await storage.storageClass({ volumeBindingMode: 'WaitForFirstConsumer' });
    const nodeOf = (pod: string) => storage.client.find(r.pods, pod, namespace)?.spec?.nodeName;
    for (const each of ['a', 'b', 'c']) {
      await storage.claim(each);
      await storage.pod(each, each);
      if (each !== 'c') await storage.until(() => nodeOf(each), `${each} is placed`);
    }
    assert.equal([nodeOf('a'), nodeOf('b')].sort(), ['one', 'two']);
    const { spec } = storage.client.find(r.persistentVolumes, storage.found('a')!.spec!.volumeName!)!;
    const matchExpressions = [{ key: 'example.com/host', operator: 'In', values: [nodeOf('a')] }];
    assert.equal(spec?.nodeAffinity?.required?.nodeSelectorTerms, [{ matchExpressions }]);
    await storage.until(() => storage.events('FailedScheduling').length > 0, 'the third waits');
    assert.match(storage.events('FailedScheduling')[0]!, '2 node(s) exceed max volume count');
    await storage.client.delete(r.pods, 'a', { namespace });
    await storage.until(() => nodeOf('c'), 'there is space');
  }, true));

test('a driver can keep pods from nodes on which it does not run', () =>
  withStorage(async (storage) => {
    await storage.addNode('without');
    await storage.storageClass({ volumeBindingMode: 'WaitForFirstConsumer' });
    const spec = { preventPodSchedulingIfMissing: true };
    await storage.client.create(r.csiDrivers, { metadata: { name }, spec });
    await storage.claim('db');
    await storage.pod('db', 'db');
    await storage.until(() => storage.events('FailedScheduling').length > 0, 'it waits');
    assert.match(storage.events('FailedScheduling')[0]!, `1 ${name} CSI driver is not installed on the node`);
    await storage.addDriver('with');
    await storage.until(() => storage.client.find(r.pods, 'db', namespace)?.spec?.nodeName === 'with', 'it is placed');
  }, true));

test('volumes of a StatefulSet that are created before their pods are spread round-robin over the topology', () =>
  withStorage(async (storage) => {
    for (const node of ['one', 'two', 'three']) await storage.addDriver(node, 5);
    await storage.storageClass();
    const claims = ['data-db-0', 'data-db-1', 'data-db-2'];
    for (const each of claims) await storage.claim(each);
    await storage.until(() => claims.every((each) => storage.found(each)?.status?.phase === 'Bound'), 'they are bound');
    const made = [...storage.drivers.values()].flatMap(({ calls }) => calls.filter((call) => call.name.endsWith('CreateVolume')));
    const wanted = made.map(({ request }) => request.accessibilityRequirements as { preferred: { segments: object }[] });
    const first = wanted.map(({ preferred }) => Object.values(preferred[0]!.segments)[0]);
    assert.equal(first.sort(), ['one', 'three', 'two']);
  }));

test('a driver that reports its capacity gets no PVCs that it cannot hold', () =>
  withStorage(async (storage) => {
    await storage.addDriver('one', 5, 2 ** 30);
    await storage.addDriver('two', 5, 8 * 2 ** 30);
    await storage.storageClass({ volumeBindingMode: 'WaitForFirstConsumer' });
    await storage.client.create(r.csiDrivers, { metadata: { name }, spec: { storageCapacity: true } });
    await storage.until(() => storage.client.all(r.csiStorageCapacities).length === 2, 'its space is known');
    await storage.claim('large', '5Gi');
    await storage.pod('large', 'large');
    await storage.until(() => storage.client.find(r.pods, 'large', namespace)?.spec?.nodeName === 'two', 'it is placed');
    await storage.claim('vast', '9Gi');
    await storage.pod('vast', 'vast');
    await storage.until(() => storage.events('FailedScheduling').length > 0, 'it waits');
    assert.match(storage.events('FailedScheduling')[0]!, '2 node(s) did not have enough free storage');
  }, true));

test.run();

/** CSI volumes, with a driver that rejects out-of-order calls. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import * as r from '../../../src/machinery/resources/resources.ts';
import { controllerCapabilities } from '../../../src/protocols/csi/calls.ts';
import { attachmentName } from '../../../src/protocols/csi/volumes.ts';
import { GrpcError } from '../../../src/protocols/grpc/grpc-error.ts';
import { type Call, CsiDriver } from '../../support/csi-driver.ts';
import { suite } from '../../support/uvu.ts';
import { getText } from '../agent/support/agent-client.ts';
import { AgentLab, image, mountsOf, until } from '../agent/support/agent-lab.ts';
import { claimSpec, volumeSpec } from '../agent/support/bound-volumes.ts';
import { openDriverVolumes } from '../agent/support/driver-volumes.ts';

const test = suite('csi');
const namespace = 'default';
const name = 'folders.example.com';
let lab: AgentLab;
let driver: CsiDriver;
let store: string;
let kubelet: string;
test.before(async () => {
  lab = await AgentLab.open();
  store = mkdtempSync(join(tmpdir(), 'kontiki-store-'));
  kubelet = join(lab.dataDir, 'kubelet');
  driver = new CsiDriver({ name, nodeId: 'machine-7', kubelet, store, maxVolumes: 3, topology: { 'example.com/rack': 'r1' } });
  await driver.start();
  await registered(1);
});
test.after(async () => {
  for (const { metadata } of (await lab.api.list(r.pods)).items) await lab.deletePod(metadata.name);
  await until('no pod has a volume', () => podsHere().length === 0);
  await driver.stop();
  execFileSync('umount', ['--lazy', kubelet]);
  await lab.close();
  rmSync(store, { recursive: true });
});

/** Waits until the agent has registered the driver's current state. */
const registered = (drivers: number) =>
  until(
    'the node reports its drivers',
    async () => (await lab.api.get(r.csiNodes, lab.options.nodeName)).spec.drivers.length === drivers,
  );
const podsHere = () => (existsSync(join(kubelet, 'pods')) ? readdirSync(join(kubelet, 'pods')) : []);

/** A PV, its PVC, and its attachment to this node, as the controllers create them. */
async function bound(volume: string, csi: object = {}, spec: object = {}): Promise<string> {
  const created = { name: volume, capacityRange: { requiredBytes: 1 << 20 }, volumeCapabilities: [{ accessMode: { mode: 1 } }] };
  const handle = `id-${volume}`;
  driver.state.volumes.delete(handle);
  await call('csi.v1.Controller/CreateVolume', created);
  const claim = await lab.create(r.persistentVolumeClaims, {
    metadata: { name: volume, namespace },
    spec: { ...claimSpec, volumeName: volume },
    status: { phase: 'Bound' },
  });
  const source = { driver: name, volumeHandle: handle, volumeAttributes: { made: volume }, fsType: 'ext4', ...csi };
  await lab.create(r.persistentVolumes, {
    metadata: { name: volume },
    spec: {
      ...volumeSpec,
      claimRef: { namespace, name: volume, uid: claim.metadata.uid },
      csi: source,
      ...spec,
    },
    status: { phase: 'Bound' },
  });
  return handle;
}

async function attach(handle: string): Promise<void> {
  const request = { volumeId: handle, nodeId: 'machine-7', volumeCapability: { accessMode: { mode: 1 } } };
  const { publishContext } = (await call('csi.v1.Controller/ControllerPublishVolume', request)) as {
    publishContext: Record<string, string>;
  };
  const nodeName = lab.options.nodeName;
  await lab.create(r.volumeAttachments, {
    metadata: { name: attachmentName(name, handle, nodeName) },
    spec: { attacher: name, nodeName, source: { persistentVolumeName: handle } },
    status: { attached: true, attachmentMetadata: publishContext },
  });
}

const call = (method: string, request: object) => driver.answer(method as never, request as never);

const pod = (claimName: string, more: object = {}) => ({
  volumes: [{ name: 'data', persistentVolumeClaim: { claimName } }],
  containers: [{ name: 'main', image, command: ['sleep', '1000'], volumeMounts: [{ name: 'data', mountPath: '/data' }] }],
  ...more,
});

async function end(name: string): Promise<void> {
  await lab.deletePod(name);
  await until('its directory is gone', () => !readdirSync(join(lab.dataDir, 'pods')).includes(name) && podsHere().length === 0);
}

test('a driver is known by the cluster as by a kubelet', async () => {
  const { spec, metadata } = await lab.api.get(r.csiNodes, lab.options.nodeName);
  assert.equal(spec.drivers, [{ name, nodeID: 'machine-7', topologyKeys: ['example.com/rack'], allocatable: { count: 3 } }]);
  assert.is(metadata.ownerReferences?.[0]?.kind, 'Node');
  const node = await lab.api.get(r.nodes, lab.options.nodeName);
  assert.is(node.metadata.labels?.['example.com/rack'], 'r1');
  assert.is(node.metadata.annotations?.['csi.volume.kubernetes.io/nodeid'], JSON.stringify({ [name]: 'machine-7' }));
});

test('a volume is staged once for all pods, waits for its attachment, and outlives pods and agents', async () => {
  const handle = await bound('shared');
  await lab.createPod('one', pod('shared', { securityContext: { fsGroup: 3000 } }));
  await until('its agent waits', () => podsHere().length === 1);
  assert.not(driver.log.includes('NodeStageVolume'));
  await attach(handle);
  await lab.running('one');
  assert.is(await lab.shell('one', 'stat -c %g /data; echo kept > /data/file'), '3000\n');
  const used = 'kubelet_volume_stats_used_bytes{namespace="default",persistentvolumeclaim="shared"} 4096\n';
  // A driver that responds late is omitted.
  await until('its use is reported', async () => (await getText(lab.options.agentSocket, '/metrics')).text.includes(used));
  await lab.createPod('two', pod('shared'));
  await lab.running('two');
  await lab.stopAgent();
  const written: string[] = [];
  lab.nodeClient.intercept = ({ verb, resource }) => {
    if (!['get', 'list', 'watch'].includes(verb)) written.push(resource);
  };
  await lab.startAgent();
  await lab.deletePod('one');
  await until('one is gone', () => podsHere().length === 1);
  assert.is(await lab.shell('two', 'cat /data/file'), 'kept\n');
  assert.not(driver.log.includes('NodeUnstageVolume'));
  await end('two');
  const { staged, published } = driver.state.volumes.get(handle)!;
  assert.equal([...staged, ...published], []);
  assert.not(written.includes('csinodes'), 'the driver was known all the time');
  lab.nodeClient.intercept = undefined;
});

test("an inline volume passes the pod's identity to its driver, and is deleted with the pod", async () => {
  const spec = {
    requiresRepublish: true,
    podInfoOnMount: true,
    volumeLifecycleModes: ['Ephemeral'],
    tokenRequests: [{ audience: 'vault' }],
    fsGroupPolicy: 'None',
  };
  await lab.create(r.csiDrivers, { metadata: { name }, spec });
  await lab.create(r.secrets, {
    metadata: { name: 'key', namespace },
    data: { password: Buffer.from('ü').toString('base64') },
  });
  await lab.create(r.serviceAccounts, { metadata: { name: 'runner', namespace } });
  const csi = { driver: name, volumeAttributes: { size: '1' }, nodePublishSecretRef: { name: 'key' } };
  const made = await lab.createPod('inline', pod('', { volumes: [{ name: 'data', csi }], serviceAccountName: 'runner' }));
  await lab.running('inline');
  const { request } = driver.calls.findLast((each) => each.name === 'csi.v1.Node/NodePublishVolume')!;
  const { 'csi.storage.k8s.io/serviceAccount.tokens': tokens, ...context } = request.volumeContext as Record<string, string>;
  assert.equal(context, {
    size: '1',
    'csi.storage.k8s.io/pod.name': 'inline',
    'csi.storage.k8s.io/pod.namespace': namespace,
    'csi.storage.k8s.io/pod.uid': made.metadata.uid,
    'csi.storage.k8s.io/serviceAccount.name': 'runner',
    'csi.storage.k8s.io/ephemeral': 'true',
  });
  assert.equal(Object.keys(JSON.parse(tokens!).vault), ['token', 'expirationTimestamp']);
  assert.equal(request.secrets, { password: 'ü' });
  const published = () => driver.log.filter((method) => method === 'NodePublishVolume').length;
  const before = published();
  await lab.stopAgent();
  await lab.api.patch(r.csiDrivers, name, 'merge', { spec: { serviceAccountTokenInSecrets: true } });
  await lab.startAgent();
  await until('the driver can renew it', () => published() > before);
  const renewed = driver.calls.findLast((each) => each.name === 'csi.v1.Node/NodePublishVolume')!.request;
  const tokensKey = 'csi.storage.k8s.io/serviceAccount.tokens';
  assert.equal(Object.keys(renewed.secrets as object).sort(), [tokensKey, 'password']);
  assert.not(tokensKey in (renewed.volumeContext as object));
  await end('inline');
  assert.is(driver.state.volumes.has(`id-${request.volumeId}`), false);
  const handle = await bound('persistent');
  await attach(handle);
  await lab.createPod('refused', pod('persistent'));
  const reported = await until('reported', () =>
    lab.events.find((event) => event.pod === 'refused' && event.reason === 'FailedMount'),
  );
  assert.match(reported.message, `volume mode "Persistent" not supported by driver ${name} (only supports ["Ephemeral"])`);
  await lab.deletePod('refused');
  await lab.api.delete(r.csiDrivers, name);
});

test('a raw device of a driver is one in its pod, also after the agent has started anew', async () => {
  const handle = await bound('raw', {}, { volumeMode: 'Block' });
  await attach(handle);
  const volumeDevices = [{ name: 'data', devicePath: '/dev/xvda' }];
  const container = { name: 'main', image, command: ['sleep', '1000'], volumeDevices };
  await lab.createPod('raw', pod('raw', { containers: [container], securityContext: { fsGroup: 3000 } }));
  await lab.running('raw');
  const { request } = driver.calls.findLast((each) => each.name === 'csi.v1.Node/NodePublishVolume')!;
  assert.equal(request.volumeCapability, { block: {}, accessMode: { mode: 7 } });
  const write = 'printf kept | dd of=/dev/xvda conv=fsync 2>/dev/null; head -c 4 /dev/xvda';
  assert.is(await lab.shell('raw', write), 'kept');
  await lab.stopAgent();
  await lab.startAgent();
  assert.is(await lab.shell('raw', 'head -c 4 /dev/xvda'), 'kept');
  await end('raw');
  const { staged, published, device } = driver.state.volumes.get(handle)!;
  assert.equal([...staged, ...published, device], [undefined]);
});

test('only its own pods wait for a driver that hangs or fails, and it may restart meanwhile', async () => {
  await attach(await bound('slow'));
  driver.before = ({ name: method }) => (method.endsWith('NodeStageVolume') ? new Promise(() => {}) : undefined);
  await lab.createPod('waits', pod('slow'));
  await until('it hangs', () => driver.log.at(-1) === 'NodeStageVolume');
  await lab.createPod('other', { containers: [{ name: 'main', image, command: ['sleep', '1000'] }] });
  await lab.running('other');
  driver.before = ({ name: method }) => {
    if (method.endsWith('NodeStageVolume')) throw new GrpcError('Internal', 'the shelf is jammed');
  };
  await driver.stop();
  await driver.start();
  const why = 'rpc error: code = Internal desc = the shelf is jammed';
  await until('reported', () => lab.events.find(({ pod: of, message }) => of === 'waits' && message.includes(why)));
  driver.before = () => {};
  await lab.running('waits');
  await lab.deletePod('other');
  await end('waits');
});

test('a pod that is deleted does not wait for a driver that hangs while it mounts', async () => {
  const handle = await bound('stuck');
  await attach(handle);
  driver.before = ({ name: method }) => (method.endsWith('NodePublishVolume') ? new Promise(() => {}) : undefined);
  await lab.createPod('stuck', pod('stuck'));
  await until('it hangs', () => driver.log.at(-1) === 'NodePublishVolume');
  await end('stuck');
  driver.before = () => {};
  assert.is(driver.state.volumes.get(handle)!.staged.size, 0);
});

test("driver pods find the kubelet's directories, and share their mounts with the host", async () => {
  const container = { name: 'main', image, command: ['sleep', '1000'], securityContext: { privileged: true } };
  const dir = '/var/lib/kubelet/pods';
  await lab.createPod('driver', {
    volumes: [{ name: 'pods', hostPath: { path: dir, type: 'Directory' } }],
    containers: [{ ...container, volumeMounts: [{ name: 'pods', mountPath: dir, mountPropagation: 'Bidirectional' }] }],
  });
  await lab.running('driver');
  assert.is(await lab.shell('driver', `mkdir ${dir}/x && mount -t tmpfs t ${dir}/x && touch ${dir}/x/seen`), '');
  assert.equal(readdirSync(join(kubelet, 'pods', 'x')), ['seen']);
  assert.is(await lab.shell('driver', `umount ${dir}/x && rmdir ${dir}/x`), '');
  await lab.deletePod('driver');
  await until('it is gone', () => readdirSync(join(lab.dataDir, 'pods')).length === 0);
});

test('a process killed in the middle of a call leaves nothing that its successor does not finish', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'kontiki-killed-'));
  const controller = [controllerCapabilities.createDelete];
  const options = { name: 'killed.example.com', nodeId: 'n', kubelet: join(dataDir, 'kubelet'), store, controller };
  const other = new CsiDriver(options);
  await other.start();
  const volumes = await openDriverVolumes(dataDir, options.name);
  const program = join(import.meta.dirname, 'volume-child.ts');
  /** Each volume has a call in flight when the process is killed, before or after the driver has done its work. */
  const calls = [
    { step: 'mount', method: 'NodeStageVolume', when: 'before' },
    { step: 'mount', method: 'NodeStageVolume', when: 'after' },
    { step: 'mount', method: 'NodePublishVolume', when: 'after' },
    { step: 'release', method: 'NodeUnpublishVolume', when: 'after' },
    { step: 'release', method: 'NodeUnstageVolume', when: 'after' },
  ].map((call) => ({ ...call, volume: `${call.method}-${call.when}`.toLowerCase() }));
  let child: ChildProcess | undefined;
  const ended = Promise.withResolvers<unknown>();
  const inFlight = new Set<string>();
  const strike =
    (when: string) =>
    async ({ name: method, request }: Call) => {
      const call = calls.find(({ volume }) => request.volumeId === `id-${volume}`);
      if (!child || call?.when !== when || !method.endsWith(call.method)) return;
      inFlight.add(call.volume);
      if (inFlight.size === calls.length) child.kill('SIGKILL');
      await ended.promise;
    };
  [other.before, other.after] = [strike('before'), strike('after')];
  try {
    for (const { step, volume } of calls) {
      await other.answer('csi.v1.Controller/CreateVolume', { name: volume, volumeCapabilities: [{ accessMode: { mode: 1 } }] });
      if (step === 'release') await volumes.mount(volume);
    }
    const steps = calls.map(({ step, volume }) => `${step} ${volume}`);
    child = spawn(process.execPath, [program, dataDir, options.name, ...steps], { stdio: 'inherit' });
    child.once('exit', (...how) => ended.resolve(how));
    assert.equal(await ended.promise, [null, 'SIGKILL']);
    child = undefined;
    for (const name of readdirSync(join(options.kubelet, 'pods'))) await volumes.release(name);
    assert.equal(mountsOf(options.kubelet), []);
    execFileSync('umount', ['--lazy', options.kubelet]);
    assert.equal(
      [...other.state.volumes.values()].flatMap(({ staged, published }) => [...staged, ...published]),
      [],
    );
    assert.is(other.state.volumes.size, calls.length);
  } finally {
    await volumes.close();
    await other.stop();
    rmSync(dataDir, { recursive: true });
  }
});

test('a partitioned node releases attached volumes, and its pods get them back later', async () => {
  let remainingMs = 3_000;
  const peer = createServer((_, response) => response.end(JSON.stringify({ remainingMs })));
  lab.options.leaseSocket = join(lab.dataDir, 'lease.sock');
  await new Promise<void>((resolve) => peer.listen(lab.options.leaseSocket, resolve));
  await lab.stopAgent();
  await lab.startAgent();
  const handle = await bound('fenced');
  await attach(handle);
  await lab.createPod('fenced', pod('fenced'));
  // If the host stalls for long, the lease expires and the pod restarts.
  const waitForOutput = (script: string, text: string) => until(script, async () => (await lab.shell('fenced', script)) === text);
  await waitForOutput('echo kept > /data/file; cat /data/file', 'kept\n');
  const { staged } = driver.state.volumes.get(handle)!;
  await until('it is staged', () => staged.size === 1);
  remainingMs = 0;
  await until('the volume is free', () => staged.size === 0);
  await lab.podUntil('fenced', 'has stopped', ({ containerStatuses }) => !containerStatuses?.[0]?.state?.running);
  remainingMs = 3_000;
  await waitForOutput('cat /data/file', 'kept\n');
  await end('fenced');
  const closed = once(peer, 'close');
  peer.close();
  // The agent keeps polling, and would keep its connection open.
  peer.closeAllConnections();
  await closed;
});

test('a pod that cannot end without its driver names it, and shows that its containers have stopped', async () => {
  await attach(await bound('left'));
  await lab.createPod('stuck', pod('left'));
  await lab.running('stuck');
  await driver.stop();
  await registered(0);

  await lab.api.delete(r.pods, 'stuck', { namespace, gracePeriodSeconds: 1 });
  const event = await until('reported', () => lab.events.find((each) => each.pod === 'stuck' && each.reason === 'FailedUnmount'));
  assert.match(event.message, name);
  const { status } = await lab.podUntil('stuck', 'stopped', (now) => now.containerStatuses?.[0]?.state?.terminated);
  assert.is(status?.phase, 'Running');

  await driver.start();
  await until('it is gone', async () => (await lab.api.list(r.pods)).items.every(({ metadata }) => metadata.name !== 'stuck'));
});

test('a driver that has gone is forgotten, and a new Node has its drivers', async () => {
  await driver.stop();
  await registered(0);
  await driver.start();
  await registered(1);
  const { nodeName } = lab.options;
  await lab.api.delete(r.csiNodes, nodeName);
  await lab.api.delete(r.nodes, nodeName);
  await registered(1);
});

test.run();

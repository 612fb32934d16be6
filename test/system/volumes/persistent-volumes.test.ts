/** Persistent volumes with real file systems: their size is enforced, their data persists, their space is reclaimed. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { readBoundingSet } from '../../../src/agent/runtime/capabilities.ts';
import type { PersistentVolume } from '../../../src/machinery/kinds/kind-types.ts';
import type { PodSpec } from '../../../src/machinery/kinds/types.ts';
import { persistentVolumeClaims, persistentVolumes } from '../../../src/machinery/resources/resources.ts';
import { bindCompleted } from '../../../src/machinery/volumes/binding.ts';
import { localFinalizer, localSize, localSource, wantedSize } from '../../../src/machinery/volumes/local.ts';
import { suite } from '../../support/uvu.ts';
import { getText } from '../agent/support/agent-client.ts';
import { AgentLab, image, until } from '../agent/support/agent-lab.ts';
import { claimSpec, localVolume, releaseVolume, volumeSpec } from '../agent/support/bound-volumes.ts';

const test = suite('persistent volumes');
const namespace = 'default';
const mebibyte = 1 << 20;
let lab: AgentLab;
test.before(async () => {
  lab = await AgentLab.open();
});
test.after(async () => {
  await lab.close();
  await noLoops();
});

const loops = () =>
  execFileSync('losetup', ['--list', '--noheadings', '--output', 'BACK-FILE'], { encoding: 'utf8' })
    .split('\n')
    .filter((line) => line.includes(lab.dataDir))
    .join();
/** The kernel frees a device once no process has it open, and no container that is being created has a copy of its mount. */
const noLoops = () => until('no loop device is left', () => loops() === '');
const fileOf = (name: string) => join(lab.dataDir, 'volumes', `${name}.ext4`);
const volumeNamed = (name: string) => lab.api.get<PersistentVolume>(persistentVolumes, name);

/** A PVC and its PV, as the controller binds them. */
async function bound(name: string, source: object, storage = '32Mi', more: object = {}): Promise<void> {
  const status = { phase: 'Bound' };
  const spec = { ...claimSpec, volumeName: name };
  const claim = await lab.create(persistentVolumeClaims, {
    metadata: { name, namespace },
    spec,
    status,
  });
  const claimRef = { namespace, name, uid: claim.metadata.uid };
  await lab.create(persistentVolumes, {
    metadata: { name, finalizers: [localFinalizer] },
    spec: { ...volumeSpec, capacity: { storage }, claimRef, persistentVolumeReclaimPolicy: 'Delete', ...source, ...more },
    status,
  });
}

/** Creates a volume on this node's disk. */
async function made(name: string, storage?: string, more?: object): Promise<void> {
  await bound(name, { csi: localSource(name, lab.options.nodeName) }, storage, more);
  await until('it is made', async () => (await volumeNamed(name)).metadata.annotations?.[localSize]);
}

async function run(pod: string, claimName: string, more: Partial<PodSpec> = {}, readOnly = false): Promise<void> {
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName, readOnly } }];
  const container = { name: 'main', image, command: ['sleep', '1000'], volumeMounts: [{ name: 'data', mountPath: '/data' }] };
  await lab.createPod(pod, { volumes, containers: [container], ...more });
  await lab.running(pod);
}

async function end(pod: string): Promise<void> {
  await lab.deletePod(pod);
  await until('its directory is gone', () => readdirSync(join(lab.dataDir, 'pods')).length === 0);
}

const letGo = (name: string) => until('the agent has let it go', () => !lab.api.find(persistentVolumes, name));

test('a file outlives its pod, in a volume of the declared size', async () => {
  await made('db');
  assert.is(statSync(fileOf('db')).blocks * 512 >= 32 * mebibyte, true, 'its space is taken from the disk');
  await run('first', 'db');
  assert.is(await lab.shell('first', 'ls -A /data; echo kept > /data/file; stat -c %a /data'), '777\n');
  assert.match(await lab.shell('first', 'dd if=/dev/zero of=/data/large bs=1M count=40; rm /data/large'), 'No space left');
  const used = /^kubelet_volume_stats_capacity_bytes\{namespace="default",persistentvolumeclaim="db"\} (\d+)$/m;
  const capacity = Number(used.exec((await getText(lab.options.agentSocket, '/metrics')).text)?.[1]);
  assert.ok(capacity > 24 * mebibyte && capacity < 32 * mebibyte, `its metrics say ${capacity}`);
  const { text } = await getText(lab.options.agentSocket, '/stats/summary');
  assert.match(text, '"name":"data","pvcRef":{"name":"db","namespace":"default"}');
  await end('first');
  await noLoops();
  await run('next', 'db', { securityContext: { fsGroup: 3000 } }, true);
  assert.is(
    await lab.shell('next', 'cat /data/file; stat -c "%g %a" /data/file; touch /data/other'),
    ['kept\n3000 664\n', 'touch: /data/other: Read-only file system\n'].join(''),
  );
  await end('next');
});

test('it grows under a running pod and at rest', async () => {
  await made('growing', '16Mi');
  await run('user', 'growing');
  const request = (size: string) =>
    lab.api.patch(persistentVolumes, 'growing', 'merge', { metadata: { annotations: { [wantedSize]: size } } });
  const grown = (bytes: number) =>
    until('it has grown', async () => Number((await volumeNamed('growing')).metadata.annotations?.[localSize]) === bytes);
  await lab.shell('user', 'chmod 700 /data; echo kept > /data/file');
  await request('48Mi');
  if (!(await readBoundingSet()).has('CAP_SYS_RESOURCE')) {
    // Then it grows only offline: the next pod finds it larger.
    const resizeFailedEvent = () => lab.events.find(({ reason }) => reason === 'VolumeResizeFailed');
    assert.match((await until('reported', resizeFailedEvent)).message, /^the volume will be expanded when no pod uses it: /);
    await end('user');
    await run('user', 'growing');
  }
  await grown(48 * mebibyte);
  assert.is(await lab.shell('user', 'dd if=/dev/zero of=/data/large bs=1M count=30 2>/dev/null && echo fits'), 'fits\n');
  await end('user');
  await request('96Mi');
  await grown(96 * mebibyte);
  await run('later', 'growing');
  const script = 'dd if=/dev/zero of=/data/more bs=1M count=40 2>/dev/null && cat /data/file; stat -c %a /data; ls /data';
  assert.is(await lab.shell('later', script), 'kept\n700\nfile\nlarge\nmore\n');
  await end('later');
});

test('its files go when it is released, but not under a pod, and not when they are to be retained', async () => {
  await made('used');
  await made('retained', '16Mi', { persistentVolumeReclaimPolicy: 'Retain' });
  await run('user', 'used');
  await releaseVolume(lab, 'used');
  await releaseVolume(lab, 'retained');
  await letGo('retained');
  assert.ok(existsSync(fileOf('retained')));
  assert.is(await lab.shell('user', 'echo still > /data/file; cat /data/file'), 'still\n');
  assert.ok(existsSync(fileOf('used')));
  await end('user');
  await letGo('used');
  assert.is(existsSync(fileOf('used')), false);
});

test('a disk that cannot hold it reports that', async () => {
  await bound('vast', { csi: localSource('vast', lab.options.nodeName) }, '8Ei');
  const { status } = await until('refused', async () => {
    const volume = await volumeNamed('vast');
    return volume.status?.phase === 'Failed' ? volume : undefined;
  });
  assert.match(status?.message ?? '', /^the disk is too small for 8Ei: its capacity for volumes is \d+[MGT]i$/);
  assert.equal(
    readdirSync(join(lab.dataDir, 'volumes')).filter((name) => name.startsWith('vast')),
    [],
  );
});

test('an agent takes up what the one before has left half done, and never replaces what is lost', async () => {
  await lab.stopAgent();
  mkdirSync(join(lab.dataDir, 'volumes'), { recursive: true });
  writeFileSync(`${fileOf('half')}.new`, 'the start of a file system');
  await bound('half', { csi: localSource('half', lab.options.nodeName) });
  await lab.startAgent();
  await run('user', 'half');
  await lab.shell('user', 'echo kept > /data/file');
  await lab.stopAgent();
  await lab.startAgent();
  assert.is(await lab.shell('user', 'cat /data/file'), 'kept\n');
  await end('user');
  rmSync(fileOf('half'));
  await lab.createPod('widow', {
    volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'half' } }],
    containers: [{ name: 'main', image }],
  });
  const event = await until('reported', () => lab.events.find(({ pod, reason }) => pod === 'widow' && reason === 'FailedMount'));
  assert.match(event.message, "volume half not found on this node's disk");
  assert.is(existsSync(fileOf('half')), false);
  await end('widow');
});

test('a host directory is used as it is, and outlives pods and volumes', async () => {
  const host = mkdtempSync(join(tmpdir(), 'kontiki-host-'));
  try {
    await bound('path', { hostPath: { path: join(host, 'made'), type: 'DirectoryOrCreate' } });
    await bound('disk', localVolume(lab, host));
    await run('a', 'path');
    await lab.shell('a', 'echo one > /data/file');
    await end('a');
    await run('b', 'disk');
    assert.is(await lab.shell('b', 'cat /data/made/file'), 'one\n');
    await end('b');
    assert.is(readFileSync(join(host, 'made', 'file'), 'utf8'), 'one\n');
  } finally {
    rmSync(host, { recursive: true });
  }
});

test('a pod does not wait for the phase of its claim, which is written last', async () => {
  await bound('early', { hostPath: { path: tmpdir() } });
  const patch = { metadata: { annotations: { [bindCompleted]: 'yes' } }, status: { phase: 'Pending' } };
  await lab.api.patch(persistentVolumeClaims, 'early', 'merge', patch, { namespace, subresource: 'status' });
  await run('early', 'early');
  assert.equal(
    lab.events.filter(({ pod, reason }) => pod === 'early' && reason === 'FailedMount'),
    [],
  );
  await end('early');
});

test('an ephemeral volume uses its own PVC, never one that something else has created', async () => {
  const volumes = [{ name: 'data', ephemeral: { volumeClaimTemplate: { spec: claimSpec } } }];
  const container = { name: 'main', image, command: ['sleep', '1000'], volumeMounts: [{ name: 'data', mountPath: '/data' }] };
  await made('web-data', '16Mi');
  const { metadata } = await lab.createPod('web', { volumes, containers: [container] });
  const refused = () => lab.events.find(({ pod, reason }) => pod === 'web' && reason === 'FailedMount');
  assert.match((await until('reported', refused)).message, 'was not created for pod default/web (pod is not owner)');
  const owner = { apiVersion: 'v1', kind: 'Pod', name: 'web', uid: metadata.uid, controller: true };
  const patch = { metadata: { ownerReferences: [owner] } };
  await lab.api.patch(persistentVolumeClaims, 'web-data', 'merge', patch, { namespace });
  await lab.running('web');
  assert.match(await lab.shell('web', 'df /data'), '/dev/loop');
  await end('web');
});

test('a volume that belongs to another claim is not given out', async () => {
  await made('theirs');
  const spec = { ...claimSpec, volumeName: 'theirs' };
  await lab.create(persistentVolumeClaims, { metadata: { name: 'thief', namespace }, spec, status: { phase: 'Bound' } });
  await lab.createPod('thief', {
    volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'thief' } }],
    containers: [{ name: 'main', image }],
  });
  const event = await until('reported', () => lab.events.find(({ pod, reason }) => pod === 'thief' && reason === 'FailedMount'));
  assert.match(event.message, 'error processing PVC default/thief: PVC is not bound');
  await end('thief');
});

test.run();

/** What add-ons see of pods: logs, volumes and network namespaces. The host's directories are temporary ones. */
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import { removeHostEntries } from '../../../src/agent/layout/host-entries.ts';
import { netnsName } from '../../../src/agent/layout/names.ts';
import { rotateLog } from '../../../src/agent/pod-facts/linux/log-rotation.ts';
import { podPaths } from '../../../src/agent/pod-facts/record.ts';
import { mountsBelow } from '../../../src/host/linux/file-systems/mounts.ts';
import type { Volume } from '../../../src/machinery/kinds/types.ts';
import { persistentVolumeClaims, persistentVolumes, services } from '../../../src/machinery/resources/resources.ts';
import { test } from '../../support/uvu.ts';
import { getText } from './support/agent-client.ts';
import { AgentLab, image, mountsOf, until } from './support/agent-lab.ts';
import { claimSpec, localVolume, volumeSpec } from './support/bound-volumes.ts';

const foreign = ['log/pods/default_other_1234', 'log/containers/other.log', 'netns/cni-other'];
let host: string;
let lab: AgentLab;

test.before(async () => {
  host = fs.mkdtempSync(join(tmpdir(), 'kontiki-host-'));
  for (const dir of ['log/pods', 'log/containers', 'netns', 'disk']) fs.mkdirSync(join(host, dir), { recursive: true });
  for (const path of foreign) fs.symlinkSync('/nowhere', join(host, path));
  lab = await AgentLab.open({ hostDirs: { logs: join(host, 'log'), netns: join(host, 'netns') } });
});

test.after(async () => {
  await lab.close();
  execFileSync('umount', [join(host, 'netns')]);
  fs.rmSync(host, { recursive: true });
});

const hostEntries = () =>
  ['log/pods', 'log/containers', 'netns'].flatMap((dir) => fs.readdirSync(join(host, dir)).map((name) => join(dir, name)));

/** Runs a pod that prints its name, with each volume at the path that is its key. */
async function run(name: string, mounts: Record<string, Volume> = {}) {
  const volumeMounts = Object.entries(mounts).map(([mountPath, volume]) => ({
    name: volume.name,
    mountPath,
    mountPropagation: volume.name === 'following' ? 'HostToContainer' : 'None',
    readOnly: volume.name === 'logs',
  }));
  const command = ['sh', '-c', `echo ${name}; exec sleep 1000`];
  const containers = [{ name: 'main', image, command, volumeMounts }];
  await lab.createPod(name, { containers, volumes: Object.values(mounts), terminationGracePeriodSeconds: 0 });

  const { metadata, status } = await lab.running(name);
  const paths = podPaths(lab.dataDir, metadata.uid!);
  await until('its line', () => fs.statSync(paths.log('main', 0)).size > 0);
  const id = status!.containerStatuses![0]!.containerID!.split('://')[1];
  const logs = [`pods/default_${name}_${paths.uid}/main/0.log`, `containers/${name}_default_main-${id}.log`];
  return { name, paths, logs };
}

async function remove(...pods: Awaited<ReturnType<typeof run>>[]): Promise<void> {
  for (const { name } of pods) await lab.deletePod(name);
  await until('they are gone', () => pods.every(({ paths }) => !fs.existsSync(paths.dir)));
}

test("a shipper and the host find a later pod's log and network namespace, until it is deleted", async () => {
  const shipper = await run('shipper', {
    '/var/log': { name: 'logs', hostPath: { path: join(host, 'log') } },
    '/direct': { name: 'direct', hostPath: { path: join(host, 'log/pods/') } },
  });
  const app = await run('app');

  for (const log of app.logs) {
    assert.match(await lab.shell('shipper', `cat /var/log/${log}`), / stdout F app\n$/);
    assert.match(fs.readFileSync(join(host, 'log', log), 'utf8'), / stdout F app\n$/);
  }
  assert.match(await lab.shell('shipper', 'cat /direct/default_app_*/main/0.log'), / stdout F app\n$/);
  assert.match(await lab.shell('shipper', 'touch /var/log/pods/x'), 'Read-only');
  assert.match((await getText(lab.options.agentSocket, `/system-logs/${app.logs[0]}`)).text, / stdout F app\n$/);
  assert.is(fs.statSync(join(host, 'netns', netnsName(lab.dataDir, app.paths.uid))).ino, fs.statSync(app.paths.netns).ino);

  await remove(app, shipper);
  assert.equal(hostEntries(), foreign);
  const retained = [app, shipper].flatMap(({ paths }) =>
    ['', 'main.0.log', 'pod.json'].map((file) => join('retained', paths.uid, file)),
  );
  const left = fs.readdirSync(join(lab.dataDir, 'logs'), { recursive: true });
  assert.equal(left.sort(), ['containers', 'pods', 'retained', ...retained.sort()]);
});

test('the log of a pod from an earlier release moves while it runs; a reset removes only our entries', async () => {
  const old = await run('old');
  await lab.stopAgent();
  removeHostEntries(lab.dataDir, lab.options.hostDirs);
  assert.equal(hostEntries(), foreign);

  const link = join(old.paths.dir, 'main');
  const dir = fs.realpathSync(link);
  fs.unlinkSync(link);
  fs.renameSync(dir, link);
  fs.chmodSync(link, 0o700);
  fs.writeFileSync(join(link, '0.log.1'), '', { mode: 0o600 });
  fs.rmSync(join(lab.dataDir, 'logs'), { recursive: true });
  const leftover = join(lab.dataDir, 'logs/pods/default_deleted_5678');
  fs.mkdirSync(leftover, { recursive: true });

  await lab.startAgent();
  await until('its three entries', () => hostEntries().length === foreign.length + 3);
  assert.not.ok(fs.existsSync(leftover));
  const modeOf = (name: string) => fs.statSync(join(link, name)).mode & 0o777;
  assert.equal(['.', '0.log.19700101-000000'].map(modeOf), [0o755, 0o640]);
  assert.is((await getText(lab.options.agentSocket, '/logs/default/old/main')).text, 'old\n');

  assert.ok(await rotateLog(old.paths, 'main', 0, 0));
  await until('a new file', () => fs.existsSync(old.paths.log('main', 0)));
  assert.equal(['0.log', '0.log.19700101-000000.gz'].map(modeOf), [0o640, 0o640]);
  await lab.shell('old', 'echo later >/proc/1/fd/1');
  await until('the line', () => fs.readFileSync(join(host, 'log', old.logs[1]!), 'utf8').includes('F later'));
  await remove(old);
});

test('a subPath that a process of the host uses stays mounted, and its pod ends only after that process', async () => {
  const path = fs.mkdtempSync(join(host, 'share-'));
  const volumeMounts = [{ name: 'share', mountPath: '/share', subPath: 'data' }];
  const containers = [{ name: 'main', image, command: ['sleep', '1000'], volumeMounts }];
  await lab.createPod('busy', { containers, volumes: [{ name: 'share', hostPath: { path } }] });
  const paths = podPaths(lab.dataDir, (await lab.running('busy')).metadata.uid!);
  const point = join(paths.subPathsOf('main', 0), '0');

  const held = fs.openSync(join(point, 'file'), 'w');
  try {
    await lab.deletePod('busy');
    const isReported = () => lab.events.some(({ pod, reason }) => pod === 'busy' && reason === 'FailedUnmount');
    await until('the end of the first attempt', () => isReported() || !fs.existsSync(paths.dir));
    assert.equal(await mountsBelow(paths.dir), [point]);
  } finally {
    fs.closeSync(held);
  }
  await until('the pod is removed', () => !fs.existsSync(paths.dir));
  assert.ok(fs.existsSync(join(path, 'data/file')));
});

test('pods start although /var/log is read-only, and /var/log/pods can still be mounted', async () => {
  const dir = join(host, 'log');
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'ro', 'none', dir]);
  try {
    const pod = await run('plain', {
      '/var/log': { name: 'logs', hostPath: { path: dir } },
      '/pods': { name: 'direct', hostPath: { path: join(dir, 'pods') } },
    });
    assert.match(await lab.shell('plain', `cat /${pod.logs[0]}`), 'F plain');
    assert.ok(lab.events.some(({ reason }) => reason === 'HostLogsNotWritable'));
    await remove(pod);
  } finally {
    execFileSync('umount', [dir]);
  }
});

test('a backup agent sees the volumes of earlier and later pods; their deletion keeps the data and ends its mounts', async () => {
  const claim = await lab.create(persistentVolumeClaims, {
    metadata: { name: 'data', namespace: 'default' },
    spec: { ...claimSpec, volumeName: 'disk' },
    status: { phase: 'Bound' },
  });
  const claimRef = { namespace: 'default', name: 'data', uid: claim.metadata.uid };
  const spec = { ...volumeSpec, ...localVolume(lab, join(host, 'disk')), claimRef };
  await lab.create(persistentVolumes, { metadata: { name: 'disk' }, spec });
  const kubelet = join(lab.dataDir, 'kubelet');
  const hostPath = { path: '/var/lib/kubelet/pods' };

  const earlier = await run('earlier', { '/data': { name: 'data', persistentVolumeClaim: { claimName: 'data' } } });
  assert.equal(mountsOf(kubelet), [], 'no mounts without a reader');
  const backup = await run('backup', { '/pods': { name: 'following', hostPath }, '/private': { name: 'private', hostPath } });
  const later = await run('later', { '/data': { name: 'scratch', emptyDir: {} } });

  await lab.shell('backup', `echo one >/pods/${earlier.paths.uid}/volumes/kubernetes.io~local-volume/disk/f`);
  await lab.shell('backup', `echo two >/pods/${later.paths.uid}/volumes/kubernetes.io~empty-dir/scratch/f`);
  assert.is(await lab.shell('earlier', 'cat /data/f'), 'one\n');
  assert.is(await lab.shell('later', 'cat /data/f'), 'two\n');

  await lab.stopAgent();
  await lab.startAgent();
  await remove(earlier, later);
  assert.is(fs.readFileSync(join(host, 'disk/f'), 'utf8'), 'one\n');
  assert.not.match(await lab.shell('backup', 'cat /proc/self/mountinfo'), 'kubernetes.io~');

  await remove(backup);
  assert.equal(fs.readdirSync(join(kubelet, 'pods')), []);
  execFileSync('umount', ['--lazy', kubelet]);
});

test("a pod reads the node's settings in config.yaml, also where an earlier release has made a directory of it", async () => {
  const file = join(lab.dataDir, 'kubelet/config.yaml');
  await lab.stopAgent();
  fs.rmSync(file);
  fs.mkdirSync(file);
  // Otherwise the DNS Service would start a server.
  lab.options.disabled = ['dns'];
  await lab.startAgent();

  await lab.create(services, {
    metadata: { name: 'kube-dns', namespace: 'kube-system' },
    spec: { clusterIP: '10.43.0.10', ports: [{ port: 53 }] },
  });
  await until('the DNS server', () => parse(fs.readFileSync(file, 'utf8')).clusterDNS[0] === '10.43.0.10');

  const reader = await run('reader', { '/config': { name: 'config', hostPath: { path: '/var/lib/kubelet/config.yaml' } } });
  const { kubeletconfig } = JSON.parse((await getText(lab.options.agentSocket, '/configz')).text);
  assert.equal(parse(await lab.shell('reader', 'cat /config')), kubeletconfig);

  await remove(reader);
  execFileSync('umount', ['--lazy', join(lab.dataDir, 'kubelet')]);
});

test('a seccomp profile that an add-on has installed in /var/lib/kubelet takes effect', async () => {
  const profile = { defaultAction: 'SCMP_ACT_ALLOW', syscalls: [{ names: ['mkdir', 'mkdirat'], action: 'SCMP_ACT_ERRNO' }] };
  fs.mkdirSync(join(lab.dataDir, 'kubelet/seccomp'), { recursive: true });
  fs.writeFileSync(join(lab.dataDir, 'kubelet/seccomp/installed.json'), JSON.stringify(profile));

  await lab.createPod('confined', {
    securityContext: { seccompProfile: { type: 'Localhost', localhostProfile: 'installed.json' } },
    containers: [{ name: 'main', image, command: ['sleep', '1000'] }],
  });
  await lab.running('confined');
  assert.match(await lab.shell('confined', 'mkdir /x'), 'not permitted');
});

test.run();

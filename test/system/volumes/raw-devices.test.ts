/** Raw block volumes in containers, under both runtimes. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { Container, PodSpec } from '../../../src/machinery/kinds/types.ts';
import { persistentVolumeClaims, persistentVolumes } from '../../../src/machinery/resources/resources.ts';
import { localFinalizer, localSize, localSource, wantedSize } from '../../../src/machinery/volumes/local.ts';
import { suite } from '../../support/uvu.ts';
import { getText } from '../agent/support/agent-client.ts';
import { AgentLab, image, until } from '../agent/support/agent-lab.ts';
import { claimSpec, localVolume, releaseVolume, volumeSpec } from '../agent/support/bound-volumes.ts';

const namespace = 'default';
const mebibyte = 1 << 20;
const loops = (dir: string) =>
  execFileSync('losetup', ['--list', '--noheadings', '--output', 'BACK-FILE'], { encoding: 'utf8' })
    .split('\n')
    .filter((line) => line.includes(dir));
/** The kernel frees a device once no process has it open. */
const noLoops = (dir: string) => until('no loop device is left', () => loops(dir).length === 0);

for (const runtime of ['crun', 'runc'] as const) {
  const test = suite(`raw devices with ${runtime}`);
  let lab: AgentLab;
  test.before(async () => {
    lab = await AgentLab.open({ runtime });
  });
  test.after(async () => {
    await lab.close();
    await noLoops(lab.dataDir);
  });

  /** A PVC and its PV, as the controller binds them. */
  async function bound(name: string, source: object, more: object = {}): Promise<void> {
    const [status, volumeMode] = [{ phase: 'Bound' }, 'Block'];
    const claim = await lab.create(persistentVolumeClaims, {
      metadata: { name, namespace },
      spec: { ...claimSpec, volumeName: name, volumeMode },
      status,
    });
    const claimRef = { namespace, name, uid: claim.metadata.uid };
    await lab.create(persistentVolumes, {
      metadata: { name, finalizers: [localFinalizer] },
      spec: {
        ...volumeSpec,
        capacity: { storage: '8Mi' },
        claimRef,
        persistentVolumeReclaimPolicy: 'Delete',
        volumeMode,
        ...source,
        ...more,
      },
      status,
    });
  }

  const annotationsOf = async (name: string) => (await lab.api.get(persistentVolumes, name)).metadata.annotations ?? {};
  const made = async (name: string) => {
    await bound(name, { csi: localSource(name, lab.options.nodeName, 'Block') });
    await until('it is made', async () => (await annotationsOf(name))[localSize]);
  };

  const pod = (claimName: string, { readOnly = false, ...more }: Partial<Container> & { readOnly?: boolean } = {}): PodSpec => ({
    volumes: [{ name: 'data', persistentVolumeClaim: { claimName, readOnly } }],
    containers: [
      {
        ...{ name: 'main', image, command: ['sleep', '1000'], volumeDevices: [{ name: 'data', devicePath: '/dev/xvda' }] },
        ...more,
      },
    ],
  });

  async function run(name: string, spec: PodSpec): Promise<void> {
    await lab.createPod(name, spec);
    await lab.running(name);
  }

  async function end(...names: string[]): Promise<void> {
    for (const name of names) await lab.deletePod(name);
    await until('their directories are gone', () => readdirSync(join(lab.dataDir, 'pods')).length === 0);
  }

  const write = (text: string, device = '/dev/xvda') =>
    `printf ${text} | dd of=${device} conv=notrunc,fsync 2>/dev/null && head -c ${text.length} ${device}`;

  test('pods share a device of the size that was asked for, which outlives them and their agent', async () => {
    await made('raw');
    await run('one', pod('raw', { securityContext: { runAsUser: 1000, runAsGroup: 1000 } }));
    await run('two', pod('raw', { volumeDevices: [{ name: 'data', devicePath: '/disks/data' }] }));
    const size = 'f=$(wc -c < /dev/xvda); echo $f';
    assert.is(await lab.shell('one', `${size}; stat -c "%F %u:%g" /dev/xvda`), `${8 * mebibyte}\nblock special file 1000:1000\n`);
    assert.is(await lab.shell('one', write('kept')), 'kept');
    assert.is(await lab.shell('two', 'head -c 4 /disks/data'), 'kept', 'it has no cache of its own');
    assert.is(loops(lab.dataDir).length, 1);
    await lab.stopAgent();
    await lab.startAgent();
    await lab.deletePod('two');
    assert.is(await lab.shell('one', 'head -c 4 /dev/xvda'), 'kept');
    await lab.api.patch(persistentVolumes, 'raw', 'merge', { metadata: { annotations: { [wantedSize]: '16Mi' } } });
    await until('it has grown', async () => (await annotationsOf('raw'))[localSize] === String(16 * mebibyte));
    assert.is(await lab.shell('one', size), `${16 * mebibyte}\n`);
    const { text } = await getText(lab.options.agentSocket, '/metrics');
    assert.not.match(text, 'persistentvolumeclaim="raw"', 'nobody knows how full it is');
    await end('one');
    await noLoops(lab.dataDir);
    await run('reader', pod('raw', { readOnly: true }));
    assert.match(await lab.shell('reader', `head -c 4 /dev/xvda; ${write('gone')}; true`), /^kept(?!gone)/);
    await end('reader');
  });

  // The rest is the same under any runtime.
  if (runtime !== 'crun') {
    test.run();
    continue;
  }

  test("a backup agent reads and restores the device at the kubelet's path, and does not keep it attached", async () => {
    const volumeMounts = [{ name: 'pods', mountPath: '/pods', mountPropagation: 'HostToContainer' }];
    await run('backup', {
      volumes: [{ name: 'pods', hostPath: { path: '/var/lib/kubelet/pods' } }],
      containers: [{ name: 'main', image, command: ['sleep', '1000'], volumeMounts, securityContext: { privileged: true } }],
    });
    await made('saved');
    await run('app', pod('saved'));
    const { metadata } = await lab.running('app');
    const device = `/pods/${metadata.uid}/volumeDevices/kubernetes.io~csi/saved`;

    await lab.shell('app', write('old'));
    assert.is(await lab.shell('backup', `test -b ${device} && head -c 3 ${device}`), 'old');
    await lab.shell('backup', write('new', device));
    assert.is(await lab.shell('app', 'head -c 3 /dev/xvda'), 'new');

    await lab.stopAgent();
    await lab.startAgent();
    await lab.deletePod('app');
    await noLoops(lab.dataDir);

    await end('backup');
    assert.equal(readdirSync(join(lab.dataDir, 'kubelet/pods')), []);
    execFileSync('umount', ['--lazy', join(lab.dataDir, 'kubelet')]);
  });

  test('what was deleted cannot be read in the next volume', async () => {
    await made('secret');
    await run('writer', pod('secret'));
    await lab.shell('writer', 'yes secret | head -c 8388608 > /dev/xvda; sync');
    await end('writer');
    await releaseVolume(lab, 'secret');
    await until('it is gone', () => !existsSync(join(lab.dataDir, 'volumes', 'secret.raw')));
    await made('next');
    await run('reader', pod('next'));
    assert.is(await lab.shell('reader', 'tr -d "\\0" < /dev/xvda | wc -c'), '0\n');
    await end('reader');
  });

  test('a host device is used as it is', async () => {
    const host = mkdtempSync(join(tmpdir(), 'kontiki-host-'));
    const file = join(host, 'disk');
    execFileSync('truncate', ['--size', '4M', file]);
    const device = execFileSync('losetup', ['--find', '--show', file], { encoding: 'utf8' }).trim();
    try {
      await bound('disk', localVolume(lab, device));
      await run('user', pod('disk', { securityContext: { privileged: true } }));
      assert.is(await lab.shell('user', write('there')), 'there');
      await end('user');
      assert.is(execFileSync('head', ['-c', '5', device], { encoding: 'utf8' }), 'there');
      await bound('folder', localVolume(lab, host));
      await lab.createPod('wrong', pod('folder'));
      const failedMountEvent = () => lab.events.find((event) => event.pod === 'wrong' && event.reason === 'FailedMount');
      const why = `MapVolume.SetUpDevice failed for volume "data" : path "${host}" is not a block device`;
      assert.is((await until('reported', failedMountEvent)).message, why);
      await end('wrong');
    } finally {
      execFileSync('losetup', ['--detach', device]);
      rmSync(host, { recursive: true });
    }
  });

  test('a device cannot be used as a directory, nor a directory as a device', async () => {
    await made('device');
    await bound('files', { hostPath: { path: tmpdir() } }, { volumeMode: 'Filesystem' });
    const mounted = { volumeDevices: [], volumeMounts: [{ name: 'data', mountPath: '/data' }] };
    await lab.createPod('as-folder', pod('device', mounted));
    await lab.createPod('as-device', pod('files'));
    const failedMountEvent = (name: string) =>
      until('reported', () => lab.events.find((event) => event.pod === name && event.reason === 'FailedMount'));
    assert.match(
      (await failedMountEvent('as-folder')).message,
      'volume data has volumeMode Block, but is specified in volumeMounts',
    );
    assert.match(
      (await failedMountEvent('as-device')).message,
      'volume data has volumeMode Filesystem, but is specified in volumeDevices',
    );
    await end('as-folder', 'as-device');
  });

  test.run();
}

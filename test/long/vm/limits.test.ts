/** A pod's limits under cgroup v2, what `why` learns from their counters, and programs that manage cgroups themselves. */
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { pods } from '../../../src/machinery/resources/resources.ts';
import type { CauseCode } from '../../../src/why/explanation.ts';
import { create, isReady, when } from '../../support/api-objects.ts';
import { test } from '../../support/uvu.ts';
import { MistakeCluster } from '../../system/why/cluster.ts';
import { namespace, pod, shell } from '../../system/why/objects.ts';

const lab = new MistakeCluster();

test.before(() => lab.prepare());
test.after(() => lab.down());

async function start(name: string, container: object, spec: object = {}): Promise<string> {
  await create(lab, pod(name, container, spec));
  return (await when(lab, pods, name, isReady, namespace))!.metadata.uid!;
}

const inPod = (name: string, script: string) => lab.ok(['exec', '-n', namespace, name, '--', '/bin/sh', '-ec', script]);

async function isExplained(name: string, wanted: CauseCode): Promise<void> {
  await lab.eventually(`${wanted} of ${name}`, async () => {
    const { causes, text } = await lab.why(`pod/${name}`, 'edit');
    assert.ok(
      causes?.some(({ code }) => code === wanted),
      text,
    );
    return true;
  });
  await lab.ok(['delete', 'pod', '-n', namespace, name]);
}

test('a busy loop is throttled', async () => {
  await start('throttled', { ...shell('while :; do :; done'), resources: { limits: { cpu: '30m' } } });
  await isExplained('throttled', 'cpu-throttled');
});

test('a container is killed when a child process exceeds its memory limit', async () => {
  const script = 'dd if=/dev/zero of=/dev/null bs=200M count=1; exec sleep 9999';
  await create(lab, pod('workers', { ...shell(script), resources: { limits: { memory: '16Mi' } } }));
  await isExplained('workers', 'out-of-memory');
});

test('a pod cannot exceed its PID limit', async () => {
  const uid = await start(
    'forking',
    shell('until [ -e /go ]; do sleep 1; done; (while :; do sleep 9999 & done); exec sleep 9999'),
  );
  const [file = ''] = globSync(`/sys/fs/cgroup/kontiki*/**/*${uid}/pids.max`);
  assert.ok(Number(readFileSync(file, 'utf8')) > 1_000);

  // Each process of the VM is one of the host.
  writeFileSync(file, '30');
  await inPod('forking', 'touch /go');
  await isExplained('forking', 'pid-limit');
});

/** These pods have the VM's programs, since an image of them would take minutes to import. */
function startWithHostPrograms(name: string, script: string): Promise<string> {
  const links = '/bin/busybox ln -s usr/lib usr/lib64 usr/sbin /; export PATH=/usr/sbin:/usr/bin';
  const volumes = [
    { name: 'usr', hostPath: { path: '/usr' } },
    { name: 'run', emptyDir: { medium: 'Memory' } },
    { name: 'data', emptyDir: {} },
  ];
  const volumeMounts = volumes.map((volume) => ({
    name: volume.name,
    mountPath: `/${volume.name}`,
    readOnly: 'hostPath' in volume,
  }));
  return start(
    name,
    { command: ['/bin/sh', '-c', `${links}; ${script}`], securityContext: { privileged: true }, volumeMounts },
    { volumes },
  );
}

/** A privileged container sees the host's cgroups, as in Kubernetes. */
const inOwnCgroups = (command: string) =>
  `exec /usr/bin/unshare --cgroup sh -c 'umount /sys/fs/cgroup && mount -t cgroup2 cgroup2 /sys/fs/cgroup && ${command}'`;

test('systemd runs in a pod, and limits a service', async () => {
  await startWithHostPrograms('systemd', inOwnCgroups('container=oci exec /usr/lib/systemd/systemd --unit=basic.target'));

  const service =
    'systemd-run --quiet --wait -p DefaultDependencies=no -p MemoryMax=32M -p StandardOutput=file:/run/limit -u one';
  const script = `${service} /usr/bin/cat /sys/fs/cgroup/system.slice/one.service/memory.max; cat /run/limit`;
  assert.is(await lab.eventually('the service', () => inPod('systemd', script)), `${32 * 2 ** 20}\n`);
  await lab.ok(['delete', 'pod', '-n', namespace, 'systemd']);
});

test('dockerd runs in a pod, and limits a container', async () => {
  await startWithHostPrograms('docker', 'exec dockerd --data-root /data --bridge none --iptables=false --ip6tables=false');

  await lab.eventually('an image', () => inPod('docker', 'tar -c /bin | docker import - inner'));
  const limit = await inPod('docker', 'docker run --rm --memory 32m inner /bin/cat /sys/fs/cgroup/memory.max');
  assert.is(limit, `${32 * 2 ** 20}\n`);
  await lab.ok(['delete', 'pod', '-n', namespace, 'docker']);
});

test.run();

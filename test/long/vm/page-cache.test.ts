/** A pod near its memory limit rewrites a large file, on a host that is short of memory, while its volume is copied in every way. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { peerOf } from '../../../src/local-cluster/state/state.ts';
import { persistentVolumeClaims, persistentVolumes } from '../../../src/machinery/resources/resources.ts';
import { replicaRecordOf } from '../../../src/machinery/volumes/replica-record.ts';
import { podsReady } from '../../support/api-objects.ts';
import { execute, Lab } from '../../support/lab.ts';
import { test } from '../../support/uvu.ts';

const lab = new Lab();
const image = 'busybox:1';
const ballast = join(lab.dir, 'ballast');
/** Eviction begins at 100 MiB, and a command takes about as much. */
const availableMiB = 300;

/** The file `table` never changes. Each round writes `bulk` anew, reads it back from the disk, and adds a line to `rounds`. */
const writer = `dd if=/dev/zero of=/memory/used bs=1M count=96; cd /data
  [ -e sum ] || { dd if=/dev/urandom of=table bs=1M count=8; md5sum table >sum; sync; }
  while :; do
    dd if=/dev/urandom of=/memory/piece bs=1M count=1
    pieces() { for n in $(seq 4); do cat $(yes /memory/piece | head -n 16); done; }
    pieces | dd of=bulk bs=64k conv=fsync
    [ "$(dd if=bulk bs=1M iflag=direct | md5sum)" = "$(pieces | md5sum)" ]
    echo >>rounds
  done`;

const apply = (...items: object[]) =>
  lab.ok(['apply', '-f', '-'], { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }) });

const claim = (name: string, storageClassName: string, more = {}) => ({
  apiVersion: 'v1',
  kind: 'PersistentVolumeClaim',
  metadata: { name },
  spec: { storageClassName, accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '600Mi' } }, ...more },
});

function pod(claimName: string, script: string) {
  const volumes = [
    { name: 'memory', emptyDir: { medium: 'Memory' } },
    { name: 'data', persistentVolumeClaim: { claimName } },
  ];
  const volumeMounts = volumes.map(({ name }) => ({ name, mountPath: `/${name}` }));
  const resources = { limits: { memory: '128Mi' } };
  const containers = [{ name: 'main', image, command: ['sh', '-ec', script], resources, volumeMounts }];
  // Backups use this node's API. On the VM's one busy CPU the nodes lose their connection at times, which ends a relayed transfer.
  // Only a preference, since replicas are placed where the pod may run.
  const preference = { matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values: ['peer-1'] }] };
  const affinity = { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, preference }] } };
  const spec = { restartPolicy: 'Never', terminationGracePeriodSeconds: 0, affinity, containers, volumes };
  return { apiVersion: 'v1', kind: 'Pod', metadata: { name: claimName }, spec };
}

async function kontiki(...args: string[]): Promise<void> {
  const { code, stdout, stderr } = await execute('./kontiki', args, { env: lab.asAdministrator });
  assert.is(code, 0, `kontiki ${args.join(' ')}: ${stdout}${stderr}`);
}

/** The pod is never restarted, so an OOM kill, an eviction or a wrong checksum fails this. */
async function completesRound(name: string): Promise<void> {
  const rounds = async () => (await lab.ok(['exec', name, '--', 'sh', '-c', 'touch /data/rounds; cat /data/rounds'])).length;
  const before = await rounds();
  await lab.eventually(`another round of ${name}`, async () => (await rounds()) > before || undefined);
}

async function hasTable(name: string): Promise<void> {
  await apply(pod(name, 'cd /data; md5sum -c sum'));
  await lab.prints('Succeeded', ['get', 'pod', name, '-o', 'jsonpath={.status.phase}']);
  await lab.ok(['delete', `pod/${name}`, `pvc/${name}`]);
}

const hasReplicas = (count: number) =>
  lab.eventually(`${count} replicas in sync`, () =>
    lab.request(async (client) => {
      const { spec } = await client.get(persistentVolumeClaims, 'mirrored', { namespace: 'default' });
      const volume = await client.get(persistentVolumes, spec?.volumeName ?? '');
      return replicaRecordOf(volume)?.current.length === count || undefined;
    }),
  );

/** Files in a ramfs can neither be dropped nor swapped. */
function takeMemory(): void {
  const freeMiB = Number(/^MemAvailable: +(\d+)/m.exec(readFileSync('/proc/meminfo', 'utf8'))?.[1]) >> 10;
  const count = Math.max(0, freeMiB - availableMiB);
  execFileSync('dd', [
    'if=/dev/zero',
    `of=${ballast}/file`,
    'bs=1M',
    `count=${count}`,
    'oflag=append',
    'conv=notrunc',
    'status=none',
  ]);
}

test.before(async () => {
  await lab.up(2);
  writeImageArchive(join(lab.dir, 'image.tar'), busyboxImage(image));
  await lab.dev('image', 'import', join(lab.dir, 'image.tar'));
  mkdirSync(ballast);
  execFileSync('mount', ['-t', 'ramfs', 'ballast', ballast]);
});
test.after(async () => {
  execFileSync('umount', [ballast]);
  await lab.down();
});

for (const name of ['local', 'mirrored']) {
  test(`${name}: the pod writes on`, async () => {
    await apply(claim(name, name), pod(name, writer));
    await podsReady(lab, name);
    if (name === 'mirrored') await hasReplicas(2);
    await completesRound(name);

    takeMemory();
    await completesRound(name);
  });

  test(`${name}: also during a snapshot and a backup, which have its data`, async () => {
    const snapshot = { apiGroup: 'snapshot.storage.k8s.io', kind: 'VolumeSnapshot', name };
    const spec = { source: { persistentVolumeClaimName: name } };
    await apply({ apiVersion: `${snapshot.apiGroup}/v1`, kind: snapshot.kind, metadata: { name }, spec });
    await lab.prints('true', ['get', 'volumesnapshot', name, '-o', 'jsonpath={.status.readyToUse}']);

    const config = join(peerOf(lab.state, '1').dataDir, '..', 'config.yaml');
    const backup = join(lab.dir, `${name}.zst`);
    await kontiki('volume', 'backup', 'create', name, backup, '--config', config);
    await completesRound(name);

    await apply(claim(`${name}-snapshot`, 'local', { dataSource: snapshot }));
    await hasTable(`${name}-snapshot`);
    await kontiki('volume', 'backup', 'restore', `${name}-backup`, backup, '--class', 'local', '--config', config);
    await hasTable(`${name}-backup`);

    if (name === 'local') await lab.ok(['delete', 'pod/local', 'pvc/local']);
  });
}

test('mirrored: also during a resync, after which the replicas are equal', async () => {
  for (const count of [1, 2]) {
    await kontiki('volume', 'mirror', 'mirrored', '--replicas', String(count));
    await hasReplicas(count);
  }

  await completesRound('mirrored');
  await kontiki('volume', 'verify', 'mirrored');
  await lab.ok(['delete', 'pod/mirrored']);
});

test('the kernel has killed nothing, and seen no I/O error', () => {
  assert.match(readFileSync('/proc/vmstat', 'utf8'), /^oom_kill 0$/m);
  assert.not.match(execFileSync('dmesg', { encoding: 'utf8' }), /I\/O error|EXT4-fs error|blocked for more than/);
});

test.run();

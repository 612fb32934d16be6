/** Deleted PVCs and namespaces come back with their data on a cluster of three nodes, and the trash yields before a pod is evicted. */

import { execFileSync } from 'node:child_process';
import { appendFileSync, existsSync, readdirSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { withDiskDefaults } from '../../../src/config/eviction-settings.ts';
import { peerOf } from '../../../src/local-cluster/state/state.ts';
import type { Node } from '../../../src/machinery/kinds/types.ts';
import { fullDiskOf } from '../../../src/machinery/nodes/full-disk.ts';
import { persistentVolumeClaims, persistentVolumes } from '../../../src/machinery/resources/resources.ts';
import { replicaRecordOf } from '../../../src/machinery/volumes/replica-record.ts';
import { openBrowser, signInLink } from '../../support/browser.ts';
import { installedConfig } from '../../support/installed-defaults.ts';
import { execute, Lab } from '../../support/lab.ts';
import { test } from '../../support/uvu.ts';

const lab = new Lab();
const mebibyte = 1 << 20;
const diskMiB = 700;
const run = (...args: string[]) => execute('./kontiki', args, { env: lab.asAdministrator });
async function kontiki(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await run(...args);
  assert.is(code, 0, `kontiki ${args.join(' ')}: ${stdout}${stderr}`);
  return stdout;
}
const apply = (...items: object[]) =>
  lab.ok(['apply', '-f', '-'], { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }) });
const volumesDirectory = (node: string) => join(peerOf(lab.state, node).dataDir, 'agent', 'volumes');
const filesOn = (node: string) => (existsSync(volumesDirectory(node)) ? readdirSync(volumesDirectory(node)) : []);

interface Row {
  claim: string;
  machine: string;
  allocatedBytes: number;
}
const trash = async () => JSON.parse(await kontiki('volume', 'list', '--deleted', '-o', 'json')) as Row[];
/** Resolves when the trash has these PVCs and no others. */
const trashHas = (...claims: string[]) =>
  lab.eventually(`${claims.join()} in the trash`, async () => {
    const rows = await trash();
    assert.equal(rows.map(({ claim }) => claim).sort(), claims);
    return rows;
  });

const claimSpec = (storageClassName: string, storage: string, volumeMode = 'Filesystem') => ({
  ...{ storageClassName, volumeMode, accessModes: ['ReadWriteOnce'] },
  resources: { requests: { storage } },
});
const claim = (name: string, spec: object) => ({ apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name }, spec });
const sleeper = { name: 'c', image: 'busybox:test', command: ['sleep', '3600'] };
/** A pod on one node, with the volume at /data. */
const pod = (name: string, node: string, source: object = { persistentVolumeClaim: { claimName: name } }) => ({
  ...{ apiVersion: 'v1', kind: 'Pod', metadata: { name } },
  spec: {
    terminationGracePeriodSeconds: 0,
    nodeSelector: { 'kubernetes.io/hostname': node },
    containers: [{ ...sleeper, volumeMounts: [{ name: 'data', mountPath: '/data' }] }],
    volumes: [{ name: 'data', ...source }],
  },
});
async function shell(name: string, script: string, namespace = 'default'): Promise<string> {
  await lab.prints('Running', ['get', 'pod', name, '-n', namespace, '-o', 'jsonpath={.status.phase}']);
  return lab.ok(['exec', name, '-n', namespace, '--', 'sh', '-c', script]);
}
/** Makes a local PVC, runs the script on it, and deletes it. */
async function deleted(name: string, node: string, script: string, spec = claimSpec('local', '200Mi')): Promise<void> {
  await apply(claim(name, spec), pod(name, node));
  await shell(name, script);
  const volume = await lab.ok(['get', 'pvc', name, '-o', 'jsonpath={.spec.volumeName}']);
  await lab.ok(['delete', `pod/${name}`, `pvc/${name}`]);
  await lab.prints('', ['get', 'pv', volume, '--ignore-not-found']);
}

test.before(async () => {
  // A local cluster turns the thresholds off, so the defaults must be spelled out.
  const { eviction } = withDiskDefaults(installedConfig().agent, diskMiB * mebibyte);
  await lab.up(3, { agent: { eviction, imageMinimumGCAgeSeconds: 0 } }, diskMiB);
  const archive = join(lab.dir, 'image.tar');
  writeImageArchive(archive, busyboxImage('busybox:test'));
  await lab.dev('image', 'import', archive);
});
test.after(() => lab.vanish());

test('a deleted namespace comes back with the data of its local, mirrored and raw volumes, also a second time', async () => {
  const templates = {
    local: claimSpec('local', '80Mi'),
    mirrored: claimSpec('mirrored', '80Mi'),
    raw: claimSpec('local', '16Mi', 'Block'),
  };
  const container = {
    ...sleeper,
    volumeMounts: ['local', 'mirrored', 'scratch'].map((name) => ({ name, mountPath: `/${name}` })),
    volumeDevices: [{ name: 'raw', devicePath: '/dev/raw' }],
  };
  const scratch = { name: 'scratch', ephemeral: { volumeClaimTemplate: { spec: claimSpec('local', '8Mi') } } };
  await apply(
    { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'shop' } },
    {
      ...{ apiVersion: 'apps/v1', kind: 'StatefulSet', metadata: { name: 'db', namespace: 'shop' } },
      spec: {
        selector: { matchLabels: { app: 'db' } },
        template: {
          metadata: { labels: { app: 'db' } },
          spec: { terminationGracePeriodSeconds: 0, containers: [container], volumes: [scratch] },
        },
        volumeClaimTemplates: Object.entries(templates).map(([name, spec]) => ({ metadata: { name }, spec })),
      },
    },
  );
  const write = (text: string) => `echo ${text} | tee /local/row /mirrored/row /scratch/row /dev/raw; sync /dev/raw`;
  const read = 'cat /local/row /mirrored/row; head -n 1 /dev/raw; ls /scratch';
  const twoReplicas = () =>
    lab.eventually('two replicas', async () => {
      const { spec } = await lab.request((client) => client.get(persistentVolumeClaims, 'mirrored-db-0', { namespace: 'shop' }));
      const volume = await lab.request((client) => client.get(persistentVolumes, spec?.volumeName ?? ''));
      return replicaRecordOf(volume)?.current.length === 2 || undefined;
    });
  await shell('db-0', write('one'), 'shop');
  await twoReplicas();
  const early = await lab.ok(['get', 'pod', 'db-0', '-n', 'shop', '-o', 'jsonpath={.metadata.resourceVersion}']);

  await lab.ok(['delete', 'namespace', 'shop']);
  const rows = await trashHas('shop/local-db-0', 'shop/mirrored-db-0', 'shop/mirrored-db-0', 'shop/raw-db-0');
  for (const { claim, allocatedBytes } of rows) assert.ok(allocatedBytes < 12 * mebibyte, `${claim} takes ${allocatedBytes}`);
  await lab.prints('', ['get', 'pv', '-o', 'name']);
  await kontiki('restore', 'namespace/shop', '--yes');
  assert.is(await shell('db-0', read, 'shop'), 'one\none\none\n');
  await twoReplicas();
  await trashHas();

  // The restore follows the deletion at once, and names a time in the volumes' first lifetime.
  await shell('db-0', write('two'), 'shop');
  await lab.ok(['delete', 'namespace', 'shop']);
  await kontiki('restore', 'namespace/shop', '--at', early, '--yes');
  assert.is(await shell('db-0', read, 'shop'), 'two\ntwo\ntwo\n');
  await twoReplicas();
  await trashHas();
  await lab.ok(['delete', 'namespace', 'shop']);
  await trashHas('shop/local-db-0', 'shop/mirrored-db-0', 'shop/mirrored-db-0', 'shop/raw-db-0');
  await kontiki('volume', 'purge', '--all', '--yes');
  await lab.eventually('no file is left', async () => {
    assert.equal(['1', '2', '3'].flatMap(filesOn), []);
    return true;
  });
});

test('a new PVC of the same name is empty, and a restore waits for the node that has the data', async () => {
  await deleted('data', 'peer-3', 'echo old > /data/row');
  const refusedDeletion = await run('volume', 'purge', 'data');
  assert.is.not(refusedDeletion.code, 0, 'purge needs a confirmation');
  await apply(claim('data', claimSpec('local', '200Mi')), pod('data', 'peer-3'));
  assert.is(await shell('data', 'ls /data'), '');
  const exists = await run('restore', 'pvc/data', '--yes');
  const [, revision = ''] = /--at (\d+)$/m.exec(exists.stderr) ?? [];
  assert.ok(exists.code !== 0 && revision, exists.stderr);
  await lab.ok(['delete', 'pod/data', 'pvc/data']);
  await trashHas('default/data', 'default/data');

  await lab.dev('stop', '3');
  const down = await run('restore', 'pvc/data', '--at', revision, '--yes');
  assert.ok(down.code !== 0 && down.stdout.includes('peer-3'), down.stdout + down.stderr);
  assert.is(await lab.ok(['get', 'pvc', '-o', 'name'], { peer: 1 }), '');
  await lab.startPeer('3');
  await trashHas('default/data', 'default/data');
  await kontiki('restore', 'pvc/data', '--at', revision, '--yes');
  await apply(pod('data', 'peer-3'));
  assert.is(await shell('data', 'cat /data/row'), 'old\n');

  await lab.ok(['delete', 'pod/data', 'pvc/data']);
  await trashHas('default/data', 'default/data');
  await kontiki('volume', 'purge', 'data', '--yes');
  const empty = await run('restore', 'pvc/data', '--yes');
  assert.ok(empty.code === 0 && empty.stderr.includes('data'), 'it warns of the empty PVC');
  await lab.ok(['delete', 'pvc/data']);
});

test('the cluster setting turns the trash off, a StorageClass overrides it, the dashboard lists it, and purge erases left-behind files', async () => {
  const retention = (trashRetention: string) =>
    lab.ok([
      'patch',
      'clustersettings',
      'cluster',
      '--type=merge',
      '-p',
      JSON.stringify({ spec: { volumes: { trashRetention } } }),
    ]);
  await retention('0');
  await apply({
    ...{ apiVersion: 'storage.k8s.io/v1', kind: 'StorageClass', metadata: { name: 'kept' }, provisioner: 'kontiki.io/local' },
    ...{ volumeBindingMode: 'WaitForFirstConsumer', parameters: { trashRetention: '1h' } },
  });
  await Promise.all([deleted('erased', 'peer-1', 'true'), deleted('kept', 'peer-1', 'true', claimSpec('kept', '8Mi'))]);
  await trashHas('default/kept');
  await retention('7d');
  const browser = await openBrowser(lab);
  try {
    const page = await (await browser.newContext({ ignoreHTTPSErrors: true })).newPage();
    page.setDefaultTimeout(240_000);
    await page.goto(await signInLink(lab, 1));
    await page.getByRole('link', { name: 'Deleted' }).click();
    await page.getByRole('region', { name: 'Volume trash' }).getByText('default/kept').waitFor();
  } finally {
    await browser.close();
  }

  const orphan = 'pvc-1-orphan-20260101T000000Z';
  writeFileSync(join(volumesDirectory('1'), `${orphan}.ext4`), 'data');
  await kontiki('volume', 'purge', '--all', '--yes');
  assert.equal(filesOn('1'), [`${orphan}.ext4`]);
  await kontiki('volume', 'purge', orphan, '--yes');
  assert.equal(filesOn('1'), []);
});

test('the trash yields, oldest first, before a pod is evicted or a PVC refused', async () => {
  // A volume with much space left to fill would make the trash yield already, while it is in use.
  const fill = `head -c ${95 * mebibyte} /dev/urandom > /data/file`;
  for (const name of ['a', 'b', 'c']) await deleted(name, 'peer-2', fill, claimSpec('local', '120Mi'));
  await apply(pod('bystander', 'peer-2', { emptyDir: {} }));
  await shell('bystander', 'true');
  await trashHas('default/a', 'default/b', 'default/c');
  const filler = join(peerOf(lab.state, '2').dataDir, 'filler');
  const { bavail, blocks, bsize } = statfsSync(volumesDirectory('2'));
  // Both eviction thresholds are crossed in one step.
  execFileSync('fallocate', ['--length', String(Math.floor((bavail - blocks * 0.09) * bsize)), filler]);
  await trashHas('default/b', 'default/c');

  await apply(claim('new', claimSpec('local', '200Mi')), pod('new', 'peer-2'));
  await shell('new', 'dd if=/dev/zero of=/data/file bs=1M count=50 conv=fsync');
  assert.is(await lab.ok(['get', 'pod', 'bystander', '-o', 'jsonpath={.status.phase}']), 'Running');
  const reasons = (await lab.ok(['get', 'events', '-A', '-o', 'jsonpath={.items[*].reason}'])).split(' ');
  const harms = ['Evicted', 'EvictionThresholdMet', 'NodeHasDiskPressure', 'ProvisioningFailed'];
  assert.equal(
    reasons.filter((reason) => harms.includes(reason)),
    [],
  );
  assert.ok(reasons.includes('VolumeTrashErased'));
  rmSync(filler);
});

test('a volume that fills the disk stops only its writer, and a new pod can delete its files', async () => {
  await apply(claim('media', claimSpec('local', '600Mi')), pod('media', 'peer-2'));
  const volumeCause = async () => JSON.parse((await run('why', 'pod/media', '-o', 'json')).stdout).causes?.[0];
  const report = async () => fullDiskOf(JSON.parse(await lab.ok(['get', 'node', 'peer-2', '-o', 'json'])), Date.now());

  // A fast writer may outrun its share, so it goes on until the node reports the disk.
  const { state, users } = await lab.eventually('a full disk', async () => {
    await shell('media', 'cat /dev/zero >>/data/file; true');
    const found = await report();
    return found?.users[0]?.name === 'default/media' ? found : undefined;
  });
  assert.equal([state, users[0]!.type], ['full', 'volume']);
  assert.match((await lab.eventually('a cause', volumeCause)).why, 'the disk of peer-2 is full');

  await lab.ok(['delete', 'pod/media']);
  await apply(pod('media', 'peer-2'));
  await shell('media', 'rm /data/file');
  await lab.eventually('space again', async () => ((await report()) ? undefined : true));
  const reasons = await lab.ok(['get', 'events', '-A', '-o', 'jsonpath={.items[*].reason}']);
  assert.not.match(reasons, /Evicted|NodeHasDiskPressure/);
});

test('other files that fill the disk evict no pod, and cost no imported image that a workload names', async () => {
  const container = { name: 'c', image: 'named:1' };
  const template = { spec: { containers: [container] } };
  await apply({ apiVersion: 'v1', kind: 'PodTemplate', metadata: { name: 'named' }, template });
  for (const name of ['named:1', 'forgotten:1']) {
    const archive = join(lab.dir, 'image.tar');
    writeImageArchive(archive, busyboxImage(name, { cmd: [name] }));
    await lab.dev('image', 'import', archive);
  }
  const node = async () => JSON.parse(await lab.ok(['get', 'node', 'peer-2', '-o', 'json'])) as Node;
  const has = ({ status }: Node, name: string) =>
    status?.images?.some(({ names }) => names?.includes(`docker.io/library/${name}`));
  await lab.eventually('both images', async () => (has(await node(), 'forgotten:1') ? true : undefined));

  // The volumes give back their shares meanwhile.
  const filler = join(peerOf(lab.state, '2').dataDir, 'filler');
  const pressed = await lab.eventually('a removed image', async () => {
    const { bavail, blocks, bsize } = statfsSync(volumesDirectory('2'));
    appendFileSync(filler, Buffer.alloc(Math.max(0, Math.floor((bavail - blocks * 0.1) * bsize))));
    const found = await node();
    return fullDiskOf(found, Date.now())?.state === 'pressure' && !has(found, 'forgotten:1') ? found : undefined;
  });
  assert.ok(has(pressed, 'named:1'));
  assert.is(await lab.ok(['get', 'pod', 'bystander', '-o', 'jsonpath={.status.phase}']), 'Running');
});

test.run();

/** Backups of a pod's local and replicated volumes on two nodes: by one setting, on demand, verified, and restored. */
import { globSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { peerOf } from '../../../src/local-cluster/state/state.ts';
import { persistentVolumeClaims, persistentVolumes } from '../../../src/machinery/resources/resources.ts';
import { execute, Lab } from '../../support/lab.ts';
import { test } from '../../support/uvu.ts';
import { backUpInBrowser, runShown } from './backup-page.ts';

const lab = new Lab();
const nas = () => join(lab.dir, 'nas');
const key = () => join(lab.dir, 'recovery.key');
const classes = { wal: 'mirrored', data: 'kept' };

const run = (...args: string[]) =>
  execute('./kontiki', [...args, '--config', join(peerOf(lab.state, '1').dataDir, '..', 'config.yaml')], {
    env: lab.asAdministrator,
  });
/** With only a kubeconfig: this host has no daemon, and knows no target. */
const runRemotely = (...args: string[]) =>
  execute('./kontiki', args, { env: { ...lab.asAdministrator, KONTIKI_CONFIG: join(lab.dir, 'workstation.yaml') } });
const succeeding =
  (start: typeof run) =>
  async (...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await start(...args);
    assert.is(code, 0, `kontiki ${args.join(' ')}: ${stdout}${stderr}`);
    return stdout;
  };
const [kontiki, workstation] = [succeeding(run), succeeding(runRemotely)];
const json = async (...args: string[]) => JSON.parse((await run(...args, '-o', 'json')).stdout);
const apply = (...items: object[]) =>
  lab.ok(['apply', '-f', '-'], { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }) });
const shell = (script: string) => lab.ok(['exec', 'db', '--', 'sh', '-c', script]);

async function startPod(): Promise<void> {
  const names = Object.keys(classes);
  const volumeMounts = names.map((name) => ({ name, mountPath: `/${name}` }));
  const volumes = names.map((name) => ({ name, persistentVolumeClaim: { claimName: name } }));
  const containers = [{ name: 'c', image: 'busybox:test', command: ['sleep', '3600'], volumeMounts }];
  await apply({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: 'db' },
    spec: { terminationGracePeriodSeconds: 0, containers, volumes },
  });
  await lab.prints('Running', ['get', 'pod', 'db', '-o', 'jsonpath={.status.phase}']);
}

test.before(async () => {
  await lab.up(2);
  writeFileSync(join(lab.dir, 'workstation.yaml'), `dataDir: ${join(lab.dir, 'workstation')}`);
  const archive = join(lab.dir, 'image.tar');
  writeImageArchive(archive, busyboxImage('busybox:test'));
  await lab.dev('image', 'import', archive);

  const kept = { provisioner: 'kontiki.io/local', reclaimPolicy: 'Retain', volumeBindingMode: 'WaitForFirstConsumer' };
  const claims = Object.entries(classes).map(([name, storageClassName]) => ({
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name, labels: { app: 'db' }, annotations: { owner: 'shop' } },
    spec: { storageClassName, accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '80Mi' } } },
  }));
  await apply({ apiVersion: 'storage.k8s.io/v1', kind: 'StorageClass', metadata: { name: 'kept' }, ...kept }, ...claims);
  await startPod();

  const count =
    'for n in $(seq 99999); do for v in wal data; do echo $n | dd of=/$v/n conv=notrunc,fsync; done; sleep 0.05; done';
  await shell(`dd if=/dev/urandom of=/data/table bs=1M count=4; md5sum /data/table > /wal/sum; (${count}) > /dev/null 2>&1 &`);
});
test.after(() => lab.vanish());

test('status names the PVCs without a backup until one setting covers them, and a request uploads only changes', async () => {
  const withoutBackup = async () => (await json('status')).backups.volumesWithoutBackup;
  assert.equal(await withoutBackup(), ['default/data', 'default/wal']);

  mkdirSync(nas());
  await workstation('backup', 'key', 'create', '--yes', key());
  const set = (backup: object) =>
    lab.ok(['patch', 'clustersettings', 'cluster', '--type=merge', '-p', JSON.stringify({ spec: { backup } })]);
  await set({ to: nas(), onRootDisk: true, keepDaily: 7 });
  await lab.eventually('a partial point', async () => (await json('status')).backups.last?.points?.lacks);
  const { code, stdout } = await run('backup', 'create', '--volumes', '-o', 'json');
  assert.equal([code, JSON.parse(stdout).lacks], [1, ['default/data', 'default/wal']]);
  assert.is((await run('backup', 'verify')).code, 1);

  await set({ allVolumes: true });
  await lab.prints('true true', ['get', 'pv', '-o', 'jsonpath={.items[*].metadata.annotations.kontiki\\.io/backup}']);
  // One command's requests replace the other's.
  await Promise.all([
    kontiki('backup', 'create', '--volumes', join(lab.dir, 'state')),
    kontiki('backup', 'create', '--pvc', 'data', 'wal'),
  ]);
  assert.equal(await withoutBackup(), []);

  const [{ storedBytes }] = JSON.parse(await kontiki('backup', 'create', '-o', 'json', '--pvc', 'data'));
  assert.ok(storedBytes < 1 << 20, `uploaded ${storedBytes} bytes`);
});

test('a workstation sets up backups, makes a whole one, and sees what a node sees', async () => {
  await workstation('setup', 'backups');
  const { name } = JSON.parse(await workstation('backup', 'create', '--volumes', '-o', 'json'));
  const points = JSON.parse(await workstation('backup', 'list', '-o', 'json')) as { name: string; complete: boolean }[];
  assert.is(points.find((point) => point.name === name)?.complete, true);
  await workstation('backup', 'verify', name, '--recovery-key', key());

  assert.equal(JSON.parse(await workstation('volume', 'backup', 'list', '-o', 'json')), await json('volume', 'backup', 'list'));
  const status = JSON.parse(await workstation('status'));
  assert.equal([status.backups.last.to, status.problems.unknown, status.needed], [nas(), [], (await json('status')).needed]);
});

test('verification finds a flipped bit, raises an alert, and has the data uploaded again', async () => {
  const [pack = ''] = globSync(`${nas()}/volumes/default/data/*/*`).sort((a, b) => statSync(b).size - statSync(a).size);
  const content = readFileSync(pack);
  content[1_000]! ^= 1;
  writeFileSync(pack, content);

  const { code, stdout } = await run('backup', 'verify', '-o', 'json');
  const damaged = (JSON.parse(stdout).backups as { path: string; claim: string; valid: boolean }[]).filter(({ valid }) => !valid);
  assert.equal([code, new Set(damaged.map(({ claim }) => claim))], [1, new Set(['data'])]);
  await lab.eventually(
    'a new backup',
    async () => globSync(`${nas()}/volumes/default/data/*.volume`).length > damaged.length || undefined,
  );
  await lab.prints('', ['get', 'pv', '-o', 'jsonpath={.items[*].metadata.annotations.kontiki\\.io/backup-progress}']);
  await lab.eventually(
    'the alert',
    async () => (await run('alert', 'list', '-o', 'json')).stdout.includes('"BackupDamaged"') || undefined,
  );

  for (const { path } of damaged) rmSync(join(nas(), path));
  await workstation('backup', 'verify', '--recovery-key', key());
  assert.equal((await json('status')).backups.damagedVolumes, []);
});

test('restored PVCs have their metadata, class and reclaim policy, and the data of one moment', async () => {
  await lab.ok(['delete', 'pod/db', 'pvc/wal', 'pvc/data']);
  for (const [name, className] of Object.entries(classes)) {
    await (name === 'data' ? workstation : kontiki)('volume', 'backup', 'restore', name, 'latest', '--recovery-key', key());
    const { metadata, spec } = await lab.request((client) => client.get(persistentVolumeClaims, name, { namespace: 'default' }));
    const volume = await lab.request((client) => client.get(persistentVolumes, spec?.volumeName ?? ''));
    assert.equal([metadata.labels, metadata.annotations?.owner, spec?.storageClassName], [{ app: 'db' }, 'shop', className]);
    assert.is(volume.spec?.persistentVolumeReclaimPolicy, className === 'kept' ? 'Retain' : 'Delete');
  }

  await startPod();
  const [wal = 0, data = 0] = (await shell('md5sum -c /wal/sum >&2 && cat /wal/n /data/n')).split('\n').map(Number);
  assert.ok(data > 0 && (wal === data || wal === data + 1), `${wal} and ${data} are one moment`);
});

test('the dashboard makes a recovery point, and the command that it shows restores a PVC', async () => {
  // A scheduled backup of the restored PVCs may take the turn.
  const command = await lab.eventually('a recovery point', () => backUpInBrowser(lab, 'default/data'));
  const { code, stderr } = await runShown(lab, command);

  assert.is(code, 0, stderr);
  await lab.prints('Bound', ['get', 'pvc', 'data-restored', '-o', 'jsonpath={.status.phase}']);
  // Until the new PVC has a backup, the next test's point could be incomplete.
  await lab.eventually('its backup', async () => (await json('status')).backups.volumesWithoutBackup.length === 0 || undefined);
});

test('verification fails when all backups of a PVC have vanished', async () => {
  const { name } = await lab.eventually('a recovery point', () => json('backup', 'create', '--volumes'));
  const isComplete = async () => (await json('backup', 'list')).find((point: { name: string }) => point.name === name).complete;
  assert.is(await isComplete(), true);

  rmSync(`${nas()}/volumes/default/wal`, { recursive: true });
  assert.equal(
    [await isComplete(), (await run('backup', 'verify')).code, (await runRemotely('backup', 'verify')).code],
    [false, 1, 1],
  );
});

test.run();

/** `npm run test:long -- surviving-disks`: a full restore on two nodes that still have their volumes. Each gets what its owner chooses. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync } from 'node:fs';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { persistentVolumes } from '../../../src/machinery/resources/resources.ts';
import { replicaRecordOf } from '../../../src/machinery/volumes/replica-record.ts';
import type { RestoreReport } from '../../../src/restore-engine/full/data.ts';
import { destroyNodes, joinOffer, onFirstNode, startRestore, untilVolumesBackedUp } from '../../support/disaster.ts';
import { Lab } from '../../support/lab.ts';

const lab = new Lab();
const [to, key, image] = [`${lab.dir}/nas`, `${lab.dir}/key`, `${lab.dir}/db.tar`];
const apps = [
  { name: 'local-file', className: 'local', node: 'peer-2', gets: 'file' },
  { name: 'local-backup', className: 'local', node: 'peer-2', gets: 'backup' },
  { name: 'mirrored-file', className: 'mirrored', node: 'peer-2', gets: 'file' },
  { name: 'mirrored-backup', className: 'mirrored', node: 'peer-1', gets: 'backup' },
  { name: 'trashed', className: 'local', node: 'peer-1', gets: 'file' },
];

function objectsOf({ name, className, node }: (typeof apps)[number]): object[] {
  const claim = { storageClassName: className, accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '16Mi' } } };
  const volumeMounts = [{ name: 'data', mountPath: '/data' }];
  const preference = { matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values: [node] }] };
  const pod = {
    containers: [{ name, image: 'db:1', imagePullPolicy: 'Never', command: ['sleep', '9999'], volumeMounts }],
    volumes: [{ name: 'data', persistentVolumeClaim: { claimName: name } }],
    // A replica goes only where its pod may run.
    affinity: { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, preference }] } },
    terminationGracePeriodSeconds: 0,
  };
  return [
    { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name }, spec: claim },
    { apiVersion: 'v1', kind: 'Pod', metadata: { name }, spec: pod },
  ];
}

async function markAll(text: string): Promise<void> {
  for (const { name } of apps) await lab.ok(['exec', name, '--', 'sh', '-c', `echo ${text} > /data/mark; sync /data/mark`]);
}

async function untilReplicasInSync(): Promise<void> {
  await lab.eventually('two replicas in sync', async () => {
    const { items } = await lab.request((client) => client.list(persistentVolumes));
    return items.every((volume) => (replicaRecordOf(volume)?.current.length ?? 2) === 2) || undefined;
  });
}

const statesOf = ({ volumes }: RestoreReport) =>
  apps.map(({ name }) => volumes.find(({ claim }) => claim === `default/${name}`)?.state);

let restore: ReturnType<typeof startRestore> | undefined;
try {
  await lab.up(2);
  writeImageArchive(image, busyboxImage('db:1'));
  await lab.dev('image', 'import', image);
  await lab.ok(['apply', '-f', '-'], {
    input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items: apps.flatMap(objectsOf) }),
  });
  await lab.ok(['wait', 'pod', '--all', '--for=condition=Ready', '--timeout=200s']);
  await untilReplicasInSync();
  await markAll('backup');

  mkdirSync(to);
  await onFirstNode(lab, 'backup', 'key', 'create', '--yes', key);
  const settings = { spec: { backup: { to, onRootDisk: true } } };
  await lab.ok(['patch', 'clustersettings', 'cluster', '--type=merge', '-p', JSON.stringify(settings)]);
  await lab.ok(['annotate', 'pvc', '--all', 'kontiki.io/backup=true']);
  await untilVolumesBackedUp(lab, 1);
  await lab.eventually('a recovery point with all volumes, unasked', async () => {
    const point = JSON.parse(await onFirstNode(lab, 'backup', 'list', '-o', 'json')).at(-1);
    return (
      (point?.complete && point.volumes.filter(({ backup }: { backup?: string }) => backup).length === apps.length) || undefined
    );
  });

  await markAll('file');
  await lab.ok(['delete', 'pod/trashed', 'pvc/trashed']);
  await lab.eventually(
    'the trash',
    async () => JSON.parse(await onFirstNode(lab, 'volume', 'list', '--deleted', '-o', 'json'))[0],
  );
  await destroyNodes(lab, ['peer-1', 'peer-2'], 'keep');

  restore = startRestore(lab, [to, '--recovery-key', key]);
  await lab.startPeer('2', await joinOffer(lab));
  assert.deepEqual(statesOf(await restore.report(1)), Array(apps.length).fill('failed'));

  const choices = apps.flatMap(({ name, gets }) => (gets === 'file' ? ['--use-file', `default/${name}`] : []));
  restore = startRestore(lab, [to, '--recovery-key', key, '--use-backup', 'all', ...choices]);
  const report = await restore.report();
  assert.deepEqual(
    statesOf(report),
    apps.map(({ gets }) => (gets === 'file' ? 'kept' : 'restored')),
  );
  for (const { name, gets } of apps) assert.equal(await lab.ok(['exec', name, '--', 'cat', '/data/mark']), `${gets}\n`);

  await untilReplicasInSync();
  const unused = report.volumes.flatMap(({ files = [] }) => files);
  assert.deepEqual(
    unused.map(({ file }) => existsSync(file)),
    [true, true, true],
  );
  console.log('each volume has the chosen data, and the other files are kept');
} finally {
  await restore?.kill();
  await lab.down();
}

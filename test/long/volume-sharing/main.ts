/** Clones and populated volumes reach other nodes with their data, and the pods of a shared volume change nodes together. */
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { persistentVolumeClaims, pods } from '../../../src/machinery/resources/resources.ts';
import { selectedNode } from '../../../src/machinery/volumes/binding.ts';
import { execute, Lab } from '../../support/lab.ts';
import { test } from '../../support/uvu.ts';

const lab = new Lab();
const namespace = 'default';
const classes = ['local', 'mirrored'];

test.before(async () => {
  await lab.up(3);
  const archive = join(lab.dir, 'image.tar');
  writeImageArchive(archive, busyboxImage('busybox:test'));
  await lab.dev('image', 'import', archive);
});
test.after(() => lab.vanish());

const create = (object: object) => lab.ok(['create', '-f', '-'], { input: JSON.stringify(object) });

const claimOf = (name: string, storageClassName: string, spec: object = {}, annotations: object = {}) => ({
  apiVersion: 'v1',
  kind: 'PersistentVolumeClaim',
  metadata: { name, annotations },
  spec: { storageClassName, accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '80Mi' } }, ...spec },
});

const podSpec = (claimName: string, script: string) => ({
  terminationGracePeriodSeconds: 1,
  volumes: [{ name: 'v', persistentVolumeClaim: { claimName } }],
  containers: [
    { name: 'c', image: 'busybox:test', command: ['sh', '-c', script], volumeMounts: [{ name: 'v', mountPath: '/v' }] },
  ],
});

/** Runs a script on the PVC's volume, and expects it to succeed. */
async function run(name: string, script: string, more: object): Promise<void> {
  await create({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name },
    spec: { ...podSpec(name, script), restartPolicy: 'Never', ...more },
  });
  const phaseOf = async () => (await lab.request((client) => client.get(pods, name, { namespace }))).status?.phase;
  const phase = await lab.eventually(
    `the end of ${name}`,
    async () => (await phaseOf())?.match(/Succeeded|Failed/)?.[0],
    120_000,
  );
  assert.is(phase, 'Succeeded', name);
}

const on = (node: string) => ({ nodeSelector: { 'kubernetes.io/hostname': node } });
const verify = (name: string, node: string) => run(name, 'busybox sha256sum -c /v/sum', on(node));

const claimIn = (phase: string, name: string) =>
  lab.eventually(
    `${name} is ${phase}`,
    async () => {
      const claim = await lab.request((client) => client.get(persistentVolumeClaims, name, { namespace }));
      return claim.status?.phase === phase ? claim : undefined;
    },
    120_000,
  );

/** Takes VolSync's steps: it restores the snapshot into a PVC of its own, and hands the volume over. */
async function populate(name: string, className: string, snapshot: string): Promise<void> {
  const prime = `prime-${name}`;
  const dataSourceRef = { apiGroup: 'snapshot.storage.k8s.io', kind: 'VolumeSnapshot', name: snapshot };
  await create(claimOf(prime, className, { dataSourceRef }, { [selectedNode]: 'peer-3' }));
  const { spec } = await claimIn('Bound', prime);

  const { uid } = (await claimIn('Pending', name)).metadata;
  await lab.ok(['patch', 'pv', spec?.volumeName ?? '', '-p', JSON.stringify({ spec: { claimRef: { name, uid } } })]);
  await claimIn('Lost', prime);
  await lab.ok(['delete', 'pvc', prime]);
}

async function copyFrom(source: string): Promise<void> {
  await create(claimOf(source, source));
  await run(source, 'busybox head -c 3000000 /dev/urandom >/v/file && busybox sha256sum /v/file >/v/sum', on('peer-1'));
  const spec = { source: { persistentVolumeClaimName: source } };
  await create({ apiVersion: 'snapshot.storage.k8s.io/v1', kind: 'VolumeSnapshot', metadata: { name: source }, spec });

  const [clone, app] = [`clone-of-${source}`, `app-of-${source}`];
  const otherClass = classes.find((name) => name !== source) ?? '';
  await create(claimOf(clone, otherClass, { dataSource: { kind: 'PersistentVolumeClaim', name: source } }));
  await create(
    claimOf(app, source, { dataSourceRef: { apiGroup: 'volsync.backube', kind: 'ReplicationDestination', name: app } }),
  );
  await Promise.all([verify(clone, 'peer-2'), verify(app, 'peer-3'), populate(app, source, source)]);
}

test('clones and populated volumes have their data on another node, within and between the classes', async () => {
  await Promise.all(classes.map(copyFrom));
});

/** The only node of the three running pods. */
const nodeOfAll = (not?: string, peer?: number) =>
  lab.eventually('three pods on one node', async () => {
    const { items } = await lab.request((client) => client.list(pods, { namespace }), peer);
    const running = items.filter(
      ({ metadata, status }) => metadata.labels?.app && !metadata.deletionTimestamp && status?.phase === 'Running',
    );
    const [node, ...others] = new Set(running.map(({ spec }) => spec?.nodeName));
    return running.length === 3 && others.length === 0 && node !== not ? node : undefined;
  });

test('the pods of a ReadWriteMany volume keep their fsGroup, and move and fail over together', async () => {
  const input = JSON.stringify(claimOf('files', 'mirrored', { accessModes: ['ReadWriteMany'] }));
  assert.match((await lab.kubectl(['create', '-f', '-'], { input })).stderr, /Warning: .*ReadWriteMany/);
  const labels = { app: 'web' };
  const writer = podSpec('files', 'echo >/v/$HOSTNAME; sync /v /v/*; sleep 9999');
  const template = { metadata: { labels }, spec: { ...writer, securityContext: { fsGroup: 7 } } };
  await create({
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { name: 'web' },
    spec: { replicas: 3, selector: { matchLabels: labels }, template },
  });
  const first = await nodeOfAll();
  await run('files', '[ $(busybox stat -c %g /v) = 7 ]', { securityContext: { fsGroup: 8 } });

  const [second, survivor] = first === 'peer-1' ? [2, 1] : [1, 2];
  const moved = await execute('./kontiki', ['volume', 'move', 'files', '--to', `peer-${second}`], { env: lab.asAdministrator });
  assert.is(moved.code, 0, moved.stderr);
  assert.is(await nodeOfAll(first), `peer-${second}`);
  const count = ['exec', 'deploy/web', '--', 'sh', '-c', 'set /v/web-*; echo $# files'];
  await lab.prints(/^6 files/, count);

  await lab.dev('kill', String(second));
  await nodeOfAll(`peer-${second}`, survivor);
  await lab.prints(/^9 files/, count, { peer: survivor });
});

test.run();

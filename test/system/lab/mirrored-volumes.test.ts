/** A running database gets a replica on a second node, loses its own node, and still has every acknowledged number. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { mountsBelow } from '../../../src/host/linux/file-systems/mounts.ts';
import { peerOf } from '../../../src/local-cluster/state/state.ts';
import { persistentVolumeClaims, persistentVolumes, pods } from '../../../src/machinery/resources/resources.ts';
import { isReason } from '../../../src/machinery/values/status.ts';
import { replicaRecordOf } from '../../../src/machinery/volumes/replica-record.ts';
import { execute, Lab } from '../../support/lab.ts';
import { test } from '../../support/uvu.ts';

const lab = new Lab();
const kontiki = async (...args: string[]) => {
  const { code, stdout, stderr } = await execute('./kontiki', args, { env: lab.asAdministrator });
  assert.is(code, 0, `kontiki ${args.join(' ')}: ${stderr}`);
  return stdout + stderr;
};
const archive = join(lab.dir, 'image.tar');
/** The last synced number, recorded outside the volume. */
const saved = lab.notesDir;
const namespace = 'default';

test.before(async () => {
  await lab.up(3);
  writeImageArchive(archive, busyboxImage('busybox:test'));
  await lab.dev('image', 'import', archive);
  mkdirSync(saved);
});
test.after(() => lab.vanish());

const database = {
  apiVersion: 'apps/v1',
  kind: 'StatefulSet',
  metadata: { name: 'db' },
  spec: {
    selector: { matchLabels: { app: 'db' } },
    template: {
      metadata: { labels: { app: 'db' } },
      spec: {
        terminationGracePeriodSeconds: 0,
        containers: [
          {
            name: 'db',
            image: 'busybox:test',
            command: [
              'sh',
              '-c',
              'n=$(tail -n 1 /data/numbers || echo 0); while n=$((n + 1)); do echo $n >> /data/numbers && sync /data/numbers && echo $n > /saved/last; sleep 0.02; done',
            ],
            volumeMounts: [
              { name: 'data', mountPath: '/data' },
              { name: 'data', mountPath: '/part', subPath: 'part' },
              { name: 'saved', mountPath: '/saved' },
            ],
          },
        ],
        volumes: [{ name: 'saved', hostPath: { path: saved } }],
      },
    },
    volumeClaimTemplates: [
      {
        metadata: { name: 'data' },
        spec: { storageClassName: 'local', accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '80Mi' } } },
      },
    ],
  },
};

const lastSaved = () => Number(existsSync(join(saved, 'last')) && readFileSync(join(saved, 'last'), 'utf8'));

/** Resolves when the database has made further progress. */
async function waitForProgress(): Promise<void> {
  const before = lastSaved();
  await lab.eventually('more numbers', async () => (lastSaved() > before + 3 ? true : undefined));
}

/** The node of the running pod, as a reachable peer reports it. */
async function nodeOfPod(peer: number, not?: string): Promise<string> {
  return lab.eventually('the database runs', async () => {
    const { spec, status, metadata } = await lab.request((client) => client.get(pods, 'db-0', { namespace }), peer);
    const isReady = status?.conditions?.some((condition) => condition.type === 'Ready' && condition.status === 'True');
    return isReady && !metadata.deletionTimestamp && spec?.nodeName !== not ? spec?.nodeName : undefined;
  });
}

/** The nodes of the in-sync replicas, once there are two. */
function inSyncReplicas(peer: number): Promise<readonly string[]> {
  return lab.eventually('two complete copies', async () => {
    const claim = await lab.request((client) => client.get(persistentVolumeClaims, 'data-db-0', { namespace }), peer);
    const volume = await lab.request((client) => client.get(persistentVolumes, claim.spec?.volumeName ?? ''), peer);
    const current = replicaRecordOf(volume)?.current ?? [];
    return current.length === 2 ? current : undefined;
  });
}

const numberOf = (node: string) => Number(node.replace('peer-', ''));
const otherThan = (node: string) => (numberOf(node) % 3) + 1;

test('a database that is mirrored while it runs goes on elsewhere with every saved number', async () => {
  await lab.ok(['apply', '-f', '-'], { input: JSON.stringify(database) });
  const first = await nodeOfPod(1);
  await waitForProgress();
  assert.match(await kontiki('volume', 'mirror', 'data-db-0'), /kubectl delete pod db-0/);
  await kontiki('volume', 'mirror', 'data-db-0', '--restart');
  const [writer, copy = ''] = await inSyncReplicas(1);
  assert.is(writer, first);
  await waitForProgress();

  const contact = otherThan(first);
  await lab.dev('cut', String(numberOf(first)));
  assert.is(await nodeOfPod(contact, first), copy);
  const atLeast = lastSaved();
  await waitForProgress();
  const numbers = (await lab.ok(['exec', 'db-0', '--', 'cat', '/data/numbers'], { peer: contact }))
    .trim()
    .split('\n')
    .map(Number);
  assert.ok(numbers.length > atLeast, `${numbers.length} numbers, though ${atLeast} were saved`);
  assert.equal(
    numbers,
    numbers.map((_, index) => index + 1),
  );
  await lab.dev('heal');
  assert.equal(await inSyncReplicas(contact), [copy, first]);
});

const databasePod = () => lab.request((client) => client.get(pods, 'db-0', { namespace }), 1);

test('a database keeps writing on its replica lease while no daemon runs', async () => {
  const node = await nodeOfPod(1);
  const before = await databasePod();
  const marker = join(peerOf(lab.state, node).dataDir, 'agent', 'leased', `${before.metadata.uid}.spared`);
  const others = lab.state.peers.map(({ name }) => name).filter((name) => name !== node);

  for (const name of others) await lab.dev('kill', name);
  await lab.eventually('the node has lost its lease', async () => existsSync(marker) || undefined);
  await waitForProgress();
  await lab.dev('kill', node);
  await waitForProgress();

  await Promise.all([node, ...others].map((name) => lab.startPeer(name)));
  await lab.eventually('the node has its lease again', async () => !existsSync(marker) || undefined);
  await nodeOfPod(1);
  await waitForProgress();
  const after = await databasePod();
  assert.is(after.status?.containerStatuses?.[0]?.containerID, before.status?.containerStatuses?.[0]?.containerID);
});

test("a fenced database runs again beside a pod that mounts the host's directories", async () => {
  const node = await nodeOfPod(1);
  await inSyncReplicas(1);
  const shipper = userOf('shipper', ['host']);
  const spec = { ...shipper.spec, nodeName: node, volumes: [{ name: 'host', hostPath: { path: lab.dir } }] };
  await lab.ok(['apply', '-f', '-'], { input: JSON.stringify({ ...shipper, spec }) });
  await lab.ok(['wait', '--for=condition=Ready', 'pod/shipper']);
  const { uid } = (await databasePod()).metadata;
  const mounts = () => readFileSync(`/proc/${mirrorProcess(node)}/mountinfo`, 'utf8').split('\n');
  const isMounted = () => mounts().some((line) => line.includes(`/${uid}/`) && line.includes(' /dev/loop'));
  assert.ok(isMounted());

  // The quorum returns with the database's node, so the pod is not replaced.
  const absent = String(otherThan(node));
  await lab.dev('kill', absent);
  for (const each of [absent, node]) await lab.dev('cut', each);
  await lab.eventually('the volume is fenced', async () => !isMounted() || undefined);
  await lab.dev('heal');
  await waitForProgress();

  await lab.startPeer(absent);
  assert.is((await databasePod()).metadata.uid, uid);
  await lab.ok(['delete', 'pod/shipper']);
});

test('a new mirrored volume is on two nodes before its pod writes to it', async () => {
  const claim = {
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name: 'new' },
    spec: { storageClassName: 'mirrored', accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '80Mi' } } },
  };
  const pod = {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: 'new' },
    spec: {
      terminationGracePeriodSeconds: 0,
      containers: [
        { name: 'c', image: 'busybox:test', command: ['sleep', '600'], volumeMounts: [{ name: 'data', mountPath: '/data' }] },
      ],
      volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'new' } }],
    },
  };
  await lab.ok(['apply', '-f', '-'], { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items: [claim, pod] }) });
  await lab.eventually('the pod runs', async () => {
    const { status } = await lab.request((client) => client.get(pods, 'new', { namespace }), 1);
    return status?.containerStatuses?.[0]?.state?.running;
  });
  const { spec } = await lab.request((client) => client.get(persistentVolumeClaims, 'new', { namespace }), 1);
  const volume = await lab.request((client) => client.get(persistentVolumes, spec?.volumeName ?? ''), 1);
  assert.is(replicaRecordOf(volume)?.current.length, 2);
  await lab.ok(['delete', 'pod/new', 'pvc/new']);
});

/** The process that serves a node's replicas. */
const mirrorProcess = (node: string): number =>
  JSON.parse(readFileSync(join(peerOf(lab.state, node).dataDir, 'agent', 'mirror.json'), 'utf8')).pid;

test('a database whose volume is interrupted starts anew with every saved number', async () => {
  const node = await nodeOfPod(1);
  const { metadata } = await lab.request((client) => client.get(pods, 'db-0', { namespace }), 1);
  process.kill(mirrorProcess(node), 'SIGKILL');
  await lab.eventually('another pod', async () => {
    const found = await lab.request((client) => client.list(pods, { namespace }), 1);
    const { uid } = found.items.find((pod) => pod.metadata.name === 'db-0')?.metadata ?? metadata;
    return uid === metadata.uid ? undefined : true;
  });
  await nodeOfPod(1);
  const atLeast = lastSaved();
  await waitForProgress();
  const numbers = (await lab.ok(['exec', 'db-0', '--', 'cat', '/data/numbers'])).trim().split('\n');
  assert.ok(numbers.length > atLeast && numbers.every((text, index) => text === `${index + 1}`), `${numbers.length}, ${atLeast}`);
});

test('a node whose disk was wiped gets a new replica', async () => {
  const [writer = '', copy = ''] = await inSyncReplicas(1);
  const contact = otherThan(copy);
  await lab.dev('stop', String(numberOf(copy)));
  process.kill(mirrorProcess(copy), 'SIGKILL');
  // The agent may have stopped before it had unmounted everything of an earlier pod.
  const agentDir = join(peerOf(lab.state, copy).dataDir, 'agent');
  for (const mount of (await mountsBelow(agentDir)).toSorted().reverse()) execFileSync('umount', ['--lazy', '-c', mount]);
  rmSync(agentDir, { recursive: true });
  await lab.startPeer(copy);
  await lab.dev('image', 'import', archive);
  const isThere = () => existsSync(join(peerOf(lab.state, copy).dataDir, 'agent', 'volume-copies'));
  await lab.eventually('a new copy', async () => (isThere() ? true : undefined));
  assert.equal(await inSyncReplicas(contact), [writer, copy]);
});

/** A pod that runs until it is deleted, with each of these PVCs at /NAME. */
const userOf = (name: string, claims: readonly string[]) => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name },
  spec: {
    terminationGracePeriodSeconds: 0,
    containers: [
      {
        ...{ name: 'c', image: 'busybox:test', command: ['sh', '-c', 'head -n 1 /*/numbers; sleep 600'] },
        volumeMounts: claims.map((claim) => ({ name: claim, mountPath: `/${claim}` })),
      },
    ],
    volumes: claims.map((claim) => ({ name: claim, persistentVolumeClaim: { claimName: claim } })),
  },
});

test('a mirrored volume is copied, saved, restored and kept like any other', async () => {
  const claim = (name: string, storageClassName: string, dataSource: object) => ({
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name },
    spec: { storageClassName, accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '90Mi' } }, dataSource },
  });
  const data = { kind: 'PersistentVolumeClaim', name: 'data-db-0' };
  const snapshot = { apiGroup: 'snapshot.storage.k8s.io', kind: 'VolumeSnapshot', name: 'monday' };
  const source = { persistentVolumeClaimName: data.name };
  const items = [
    { apiVersion: `${snapshot.apiGroup}/v1`, kind: snapshot.kind, metadata: { name: 'monday' }, spec: { source } },
    claim('saved', 'mirrored', snapshot),
    claim('copied', 'local', data),
    userOf('reader', ['saved', 'copied']),
  ];
  await lab.ok(['apply', '-f', '-'], { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }) });
  await lab.prints(/saved\/numbers <==\n1\n/, ['logs', 'reader']);
  await lab.prints(/copied\/numbers <==\n1\n/, ['logs', 'reader']);
  const volumeOf = async (name: string) => {
    const { spec } = await lab.request((client) => client.get(persistentVolumeClaims, name, { namespace }));
    return lab.request((client) => client.get(persistentVolumes, spec?.volumeName ?? ''));
  };
  assert.equal(
    [replicaRecordOf(await volumeOf('saved'))?.current.length, replicaRecordOf(await volumeOf('copied'))],
    [2, undefined],
  );

  const config = join(peerOf(lab.state, '1').dataDir, '..', 'config.yaml');
  const backup = join(lab.dir, 'backup.zst');
  await kontiki('volume', 'backup', 'create', data.name, backup);
  await kontiki('volume', 'backup', 'restore', 'restored', backup, '--class', 'mirrored', '--config', config);
  await lab.eventually('two copies', async () =>
    replicaRecordOf(await volumeOf('restored'))?.current.length === 2 ? true : undefined,
  );

  const { metadata } = await volumeOf('restored');
  await lab.ok(['patch', 'pv', metadata.name, '-p', '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}']);
  await lab.ok(['delete', 'pvc/restored']);
  await lab.ok(['delete', `pv/${metadata.name}`]);
  await lab.eventually('a volume that is left behind', async () => {
    const list = await kontiki('volume', 'list');
    if (!/default\/restored +peer-1 .* LeftBehind/.test(list)) throw new Error(list);
    return true;
  });
  await lab.eventually('the removal of its files', () => kontiki('volume', 'purge', metadata.name, '--yes'));
  await lab.ok(['delete', 'pod/reader', 'pvc/saved', 'pvc/copied', 'volumesnapshot/monday']);
});

test('a raw block volume grows on all of its nodes', async () => {
  const spec = { storageClassName: 'mirrored', volumeMode: 'Block', accessModes: ['ReadWriteOnce'] };
  const claim = {
    ...{ apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: 'raw' } },
    spec: { ...spec, resources: { requests: { storage: '16Mi' } } },
  };
  const pod = userOf('raw', []);
  Object.assign(pod.spec.containers[0]!, { volumeDevices: [{ name: 'raw', devicePath: '/dev/raw' }] });
  pod.spec.volumes = [{ name: 'raw', persistentVolumeClaim: { claimName: 'raw' } }];
  await lab.ok(['apply', '-f', '-'], { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items: [claim, pod] }) });
  await lab.ok(['wait', '--for=condition=Ready', 'pod/raw']);
  await lab.ok(['patch', 'pvc', 'raw', '-p', '{"spec":{"resources":{"requests":{"storage":"24Mi"}}}}']);
  await lab.prints(`${24 << 20}\n`, ['exec', 'raw', '--', 'sh', '-c', 'blockdev --getsize64 /dev/raw']);
  await lab.ok(['delete', 'pod/raw', 'pvc/raw']);
});

test('a pod releases its volume while the other replica is unreachable, and a purged volume leaves no files anywhere', async () => {
  const node = await nodeOfPod(1);
  const [, copy = ''] = await inSyncReplicas(1);
  const contact = numberOf(node);
  await lab.dev('cut', String(numberOf(copy)));
  await lab.ok(['delete', 'statefulset', 'db'], { peer: contact });
  await lab.eventually('the pod is gone', async () => {
    const found = await lab
      .request((client) => client.get(pods, 'db-0', { namespace }), contact)
      .catch((error) => (isReason(error, 'NotFound') ? undefined : Promise.reject(error)));
    return found ? undefined : true;
  });
  await lab.ok(['delete', 'pvc', 'data-db-0'], { peer: contact });
  await lab.dev('heal');
  const files = () =>
    lab.state.peers.flatMap(({ name }) => {
      const agent = join(peerOf(lab.state, name).dataDir, 'agent');
      return ['volumes', 'volume-copies'].flatMap((dir) =>
        existsSync(join(agent, dir)) ? readdirSync(join(agent, dir)).map((file) => `${name}: ${file}`) : [],
      );
    });
  await lab.eventually('no file of the volume is left', async () => {
    await kontiki('volume', 'purge', '--all', '--yes');
    // The node that was cut off leaves behind a replica that is out of sync, or whose deletion it has not seen.
    const { stdout } = await execute('./kontiki', ['volume', 'list', '-o', 'json'], { env: lab.asAdministrator });
    for (const { volume, phase } of JSON.parse(stdout) as { volume: string; phase: string }[]) {
      if (phase === 'LeftBehind') await kontiki('volume', 'purge', volume, '--yes');
    }
    if (files().length > 0) throw new Error(files().join());
    return true;
  });
});

test.run();

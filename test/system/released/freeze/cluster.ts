/** Archives the data directories of a stopped cluster with volumes, and its backups. stored-data.test.ts opens them. */
import { globSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { writeImageArchive } from '../../../../scripts/image-archive.ts';
import { podCidr, serviceCidr } from '../../../../src/local-cluster/network.ts';
import { stopPeer } from '../../../../src/local-cluster/peers.ts';
import { onFirstNode } from '../../../support/disaster.ts';
import { Lab } from '../../../support/lab.ts';
import { type Frozen, imageOf, listing, nodeImage, podSpec, provideBusybox } from '../workload.ts';
import { archiveWithDataDirs } from './archive.ts';

const nodes = 2;
/** On a disk of this size, `wal` is overcommitted. */
const diskMiB = 3_072;
const claims = [
  { name: 'data', storageClassName: 'local', storage: '16Mi' },
  { name: 'wal', storageClassName: 'local', storage: '2Gi' },
  { name: 'pages', storageClassName: 'mirrored', storage: '256Mi' },
];
const statefulSets = [
  { name: 'db', image: nodeImage, claimNames: ['data', 'wal'] },
  { name: 'wiki', image: 'kontiki.internal/default/wiki:1', claimNames: ['pages'] },
];

async function deploy(lab: Lab): Promise<void> {
  const archive = join(lab.dir, 'image.tar');
  writeImageArchive(archive, imageOf(nodeImage));
  await lab.kontiki('dev', 'image', 'import', archive);
  writeImageArchive(archive, imageOf('wiki:1'));
  await onFirstNode(lab, 'image', 'import', archive, '-n', 'default');

  const items = [
    { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'secret' }, stringData: { password: 'kept\n' } },
    ...claims.map(({ name, storageClassName, storage }) => ({
      apiVersion: 'v1',
      kind: 'PersistentVolumeClaim',
      metadata: { name, annotations: { 'kontiki.io/backup': 'true' } },
      spec: { storageClassName, accessModes: ['ReadWriteOnce'], resources: { requests: { storage } } },
    })),
    ...statefulSets.map(({ name, image, claimNames }) => {
      const labels = { app: name };
      const template = { metadata: { labels }, spec: podSpec(image, claimNames) };
      return {
        apiVersion: 'apps/v1',
        kind: 'StatefulSet',
        metadata: { name },
        spec: { selector: { matchLabels: labels }, template },
      };
    }),
  ];
  await lab.ok(['apply', '-f', '-'], { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }) });
}

/** `large` spans several blocks and chunks of a backup. It compresses well, but no two of its pieces are equal. */
const writeFiles = (dir: string) => `cd ${dir}
  echo ${dir} > name; : > empty; head -c 8192 /dev/urandom > random
  mkdir -p a/b; echo private > 'a/b/größe 1'; chown -R 70:71 a; chmod 2750 a; chmod 600 a/b/*
  ln name hard-link; ln -s name link
  dd if=name of=sparse bs=1M seek=3
  for piece in $(seq 96); do yes ${dir} $piece | head -c 65536; done > large
  sync`;

async function fillVolumes(lab: Lab): Promise<Frozen['pods']> {
  const pods: Frozen['pods'] = {};
  for (const { name, claimNames } of statefulSets) {
    const pod = `${name}-0`;
    const dirs = claimNames.map((claim) => `/${claim}`);
    await lab.eventually(pod, () => lab.ok(['exec', pod, '--', 'sync']));
    for (const dir of dirs) await lab.ok(['exec', pod, '--', 'sh', '-ec', writeFiles(dir)]);
    pods[pod] = {};
    for (const dir of [...dirs, '/secret', '/image']) pods[pod][dir] = await listing(lab, pod, dir);
  }
  return pods;
}

async function backUp(lab: Lab, to: string, file: string): Promise<void> {
  const setBackup = (backup: object | null) =>
    lab.ok(['patch', 'clustersettings', 'cluster', '--type=merge', '-p', JSON.stringify({ spec: { backup } })]);

  mkdirSync(to);
  await setBackup({ to, onRootDisk: true });
  await lab.eventually(`a complete backup in ${to}`, async () => {
    await onFirstNode(lab, 'backup', 'create', '--volumes');
    await onFirstNode(lab, 'backup', 'verify', to, '--volumes');
    return globSync(join(to, 'images/*/*.image')).length > 0 || undefined;
  });
  await setBackup(null);
  await onFirstNode(lab, 'volume', 'backup', 'create', 'data', file);
}

export async function freezeCluster(version: string, file: string): Promise<void> {
  const lab = new Lab();
  const stored = join(lab.dir, 'stored');
  const [targets, files] = [
    ['plain-target', 'encrypted-target'],
    ['plain.backup', 'encrypted.backup'],
  ] as const;
  const recoveryKey = 'recovery.key';
  try {
    provideBusybox();
    mkdirSync(stored);
    await lab.up(nodes, {}, diskMiB);
    await deploy(lab);
    const pods = await fillVolumes(lab);

    await backUp(lab, join(stored, targets[0]), join(stored, files[0]));
    await onFirstNode(lab, 'backup', 'key', 'create', '--yes', join(stored, recoveryKey));
    await backUp(lab, join(stored, targets[1]), join(stored, files[1]));

    const { peers } = lab.state;
    await Promise.all(peers.map((peer) => stopPeer(peer, 'SIGTERM')));
    const cluster = { podCidr, serviceCidr };
    const frozen: Frozen = { version, nodes, cluster, pods, targets, files, recoveryKey, hasImageBackups: true };
    writeFileSync(join(stored, 'frozen.json'), JSON.stringify(frozen, null, 2));
    archiveWithDataDirs(stored, Object.fromEntries(peers.map(({ name, dataDir }) => [`${name}/data`, dataDir])), file);
  } finally {
    await lab.down();
  }
}

/**
 * `npm run freeze -- RELEASE`: runs that release's archived program, and archives what it has written: the data directories of a
 * stopped cluster, and its backups. stored-data.test.ts opens them.
 */
import { execFileSync } from 'node:child_process';
import { copyFileSync, globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse, stringify } from 'yaml';
import { writeImageArchive } from '../../../scripts/image-archive.ts';
import { podCidr, serviceCidr } from '../../../src/cli/lab/network.ts';
import { stopPeer } from '../../../src/cli/lab/peers.ts';
import { run } from '../../long/upgrade/rolling.ts';
import { Lab } from '../../support/lab.ts';
import { unpackRelease } from '../../support/programs.ts';
import { type Frozen, imageOf, listing, nodeImage, podSpec, provideBusybox } from './workload.ts';

const [release = ''] = process.argv.slice(2);
const order = ['1061250c', 'e16c4e04', '6004f112', '9fdb4c3e', '0f24e4e4', '7df0dd35', 'c84f8321', '35653610'];
const since = (first: string) => order.indexOf(release) >= order.indexOf(first);

const lab = new Lab();
const stored = join(lab.dir, 'stored');
const program = unpackRelease(release, join(lab.dir, 'release'));
const nodes = release === '0f24e4e4' ? 3 : since('6004f112') ? 2 : 1;
/** On a disk of this size, `wal` is overcommitted. */
const diskMiB = 3_072;
const claims = [
  { name: 'data', pod: 'db', storageClassName: 'local', storage: '16Mi' },
  { name: 'wal', pod: 'db', storageClassName: 'local', storage: since('35653610') ? '2Gi' : '16Mi' },
  ...(since('6004f112') ? [{ name: 'pages', pod: 'wiki', storageClassName: 'mirrored', storage: '256Mi' }] : []),
];
const claimsByPod = Map.groupBy(claims, ({ pod }) => pod);

const step = (what: string) => console.log(`${Math.round(process.uptime())} s: ${what}`);
const on = (peer: number, ...words: string[]) =>
  lab.on(String(peer), program, ...words, '--config', lab.state.peers[peer - 1]!.configFile);

async function deploy(): Promise<void> {
  const archive = join(lab.dir, 'image.tar');
  writeImageArchive(archive, imageOf(nodeImage));
  for (const { number } of lab.state.peers) await on(number, 'image', 'import', archive);
  const images: Record<string, string> = { db: nodeImage, wiki: nodeImage };
  if (since('0f24e4e4')) {
    writeImageArchive(archive, imageOf('wiki:1'));
    await on(1, 'image', 'import', archive, '-n', 'default');
    images.wiki = 'kontiki.internal/default/wiki:1';
  }

  const items = [
    { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'secret' }, stringData: { password: 'kept\n' } },
    ...claims.map(({ name, storageClassName, storage }) => ({
      apiVersion: 'v1',
      kind: 'PersistentVolumeClaim',
      metadata: { name },
      spec: { storageClassName, accessModes: ['ReadWriteOnce'], resources: { requests: { storage } } },
    })),
    ...[...claimsByPod].map(([name, own]) => {
      const labels = { app: name };
      const spec = podSpec(
        images[name]!,
        own.map(({ name }) => name),
      );
      return {
        apiVersion: 'apps/v1',
        kind: 'StatefulSet',
        metadata: { name },
        spec: { serviceName: name, selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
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

async function fillVolumes(): Promise<Frozen['pods']> {
  const pods: Frozen['pods'] = {};
  for (const [name, own] of claimsByPod) {
    const pod = `${name}-0`;
    const dirs = own.map(({ name }) => `/${name}`);
    await lab.eventually(pod, () => lab.ok(['exec', pod, '--', 'sync']));
    for (const dir of dirs) await lab.ok(['exec', pod, '--', 'sh', '-ec', writeFiles(dir)]);
    pods[pod] = {};
    for (const dir of [...dirs, '/secret', '/image']) pods[pod][dir] = await listing(lab, pod, dir);
  }
  return pods;
}

async function setBackup(backup: object | null): Promise<void> {
  if (since('6004f112')) {
    await lab.ok(['patch', 'clustersettings', 'cluster', '--type=merge', '-p', JSON.stringify({ spec: { backup } })]);
    return;
  }
  const peer = lab.state.peers[0]!;
  const { backup: _, ...config } = parse(readFileSync(peer.configFile, 'utf8'));
  writeFileSync(peer.configFile, stringify({ ...config, ...(backup && { backup }) }));
  for (const verb of ['stop', 'start']) await run(program, 'dev', verb, '1', '--dir', lab.dir);
}

async function backUpTo(name: string): Promise<string> {
  step(name);
  const to = join(stored, name);
  mkdirSync(to);
  await setBackup({ to, onRootDisk: true, ...(!since('0f24e4e4') && { every: '1m' }) });
  const has = (pattern: string) => globSync(join(to, pattern)).length > 0;
  if (since('0f24e4e4')) {
    await lab.eventually('the backups', async () => {
      await on(1, 'backup', 'create', '--volumes');
      await on(1, 'backup', 'verify', to, '--volumes');
      return has('images/*/*.image') || undefined;
    });
    return name;
  }
  await lab.eventually(
    'the volumes',
    async () => claims.every(({ name }) => has(`volumes/default/${name}/*.volume`)) || undefined,
  );
  await lab.eventually('the state', () => on(1, 'snapshot', 'save'));
  return name;
}

async function backUpToFile(name: string): Promise<string> {
  step(name);
  const create = since('9fdb4c3e') ? ['create'] : [];
  await lab.eventually(name, () => on(1, 'volume', 'backup', ...create, 'data', join(stored, name)));
  return name;
}

async function backUp(): Promise<Pick<Frozen, 'targets' | 'files' | 'recoveryKey'>> {
  const files = [await backUpToFile('plain.backup')];
  if (!since('e16c4e04')) return { files, targets: [] };

  await lab.ok(['annotate', 'pvc', '--all', 'kontiki.io/backup=true']);
  const targets = [await backUpTo('plain-target')];
  await setBackup(null);
  if (!since('6004f112')) return { files, targets };

  const recoveryKey = 'recovery.key';
  await on(1, 'backup', 'key', 'create', '--yes', join(stored, recoveryKey));
  targets.push(await backUpTo('encrypted-target'));
  await setBackup(null);
  files.push(await backUpToFile('encrypted.backup'));
  return { files, targets, recoveryKey };
}

/** The pods still run, and are idle. A bind mount hides their mounts, so the archive shows each disk as after a power cut. */
function archive(frozen: Frozen): void {
  writeFileSync(join(stored, 'frozen.json'), JSON.stringify(frozen, null, 2));
  const binds = lab.state.peers.map(({ name, dataDir }) => `mount --mkdir --bind ${dataDir} ${name}/data`);
  const file = join(lab.dir, 'cluster.tar.zst');
  const tar = `tar --sparse --xattrs --numeric-owner --warning=no-file-ignored -I 'zstd -15 --long' -cf ${file} *`;
  execFileSync('unshare', ['--mount', 'sh', '-ec', [...binds, tar].join('\n')], { cwd: stored });
  copyFileSync(file, join(import.meta.dirname, release, 'cluster.tar.zst'));
}

try {
  provideBusybox();
  mkdirSync(stored);
  const version = (await run(program, '--version')).trim();
  const options = [...(since('e16c4e04') ? ['--no-ports'] : []), ...(since('35653610') ? ['--disk', String(diskMiB)] : [])];
  await run(program, 'dev', 'up', '--peers', String(nodes), ...options, '--dir', lab.dir);
  step('deploying');
  await deploy();
  const pods = await fillVolumes();
  const backups = await backUp();
  await lab.eventually('the API', () => lab.ok(['get', 'pods']));

  step('stopping');
  const cluster = since('e16c4e04') ? { podCidr, serviceCidr } : { podCidr: '10.42.0.0/16', serviceCidr: '10.43.0.0/16' };
  await Promise.all(lab.state.peers.map((peer) => stopPeer(peer, 'SIGTERM')));
  archive({ version, nodes, cluster, pods, ...backups, hasImageBackups: since('0f24e4e4') });
} finally {
  await lab.down();
}

/**
 * Pods see the same files as under each release: after its stopped nodes have started with this build, and after its backups are
 * restored. freeze/cluster.ts writes the archives.
 */
import { execFileSync } from 'node:child_process';
import {
  closeSync,
  existsSync,
  globSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { writeImageArchive } from '../../../scripts/image-archive.ts';
import { callDaemon } from '../../../src/cli/client/control-client.ts';
import { pathsOf } from '../../../src/config/paths.ts';
import { prepareLab } from '../../../src/local-cluster/lab.ts';
import { kubeconfigOf } from '../../../src/local-cluster/state/state.ts';
import { regionBytes } from '../../../src/storage/replication/protocol/regions.ts';
import { onFirstNode, startRestore } from '../../support/disaster.ts';
import { Lab } from '../../support/lab.ts';
import { isLongForm } from '../../support/long-form.ts';
import { previousRelease } from '../../support/programs.ts';
import { test } from '../../support/uvu.ts';
import { type Frozen, imageOf, listing, nodeImage, podSpec, provideBusybox } from './workload.ts';

const here = import.meta.dirname;
const archiveOf = (release: string) => join(here, release, 'cluster.tar.zst');
const releases = readdirSync(here).filter((name) => existsSync(archiveOf(name)));

/** Hosts without daemons, and beside them what a release has stored. */
class Hosts extends Lab {
  readonly stored = join(this.dir, 'stored');
  readonly frozen: Frozen;

  constructor(release: string) {
    super();
    mkdirSync(this.stored);
    execFileSync('tar', ['-C', this.stored, '--zstd', '--xattrs', '--xattrs-include=*', '-xf', archiveOf(release)]);
    this.frozen = JSON.parse(readFileSync(join(this.stored, 'frozen.json'), 'utf8'));
  }

  get keyOption(): string[] {
    const { recoveryKey } = this.frozen;
    return recoveryKey ? ['--recovery-key', join(this.stored, recoveryKey)] : [];
  }

  async prepare(nodes: number): Promise<void> {
    provideBusybox();
    await prepareLab(this.dir, nodes, () => undefined, [{ path: ['cluster'], value: this.frozen.cluster }]);
  }

  async startNodes(): Promise<void> {
    await this.prepare(this.frozen.nodes);
    const { peers } = this.state;
    for (const { name, dataDir } of peers) renameSync(join(this.stored, name, 'data'), dataDir);
    await Promise.all(peers.map(({ name }) => this.startPeer(name)));
    await this.logIn();
  }

  async logIn(): Promise<void> {
    const { peers, port } = this.state;
    const request = () =>
      callDaemon(pathsOf(peers[0]!.dataDir).controlSocket, 'POST /kubeconfig', { server: `https://127.0.0.1:${port}` });
    writeFileSync(kubeconfigOf(this.state), (await this.eventually('a kubeconfig', request)).kubeconfig);
  }

  /** The stored status of a pod says that it runs before it does. */
  async expectFiles(pod: string, dir: string, wanted: string | undefined): Promise<void> {
    assert.fixture(await this.eventually(`${dir} in ${pod}`, () => listing(this, pod, dir)), String(wanted), `${dir} in ${pod}`);
  }

  async expectPods(): Promise<void> {
    for (const [pod, dirs] of Object.entries(this.frozen.pods))
      for (const [dir, wanted] of Object.entries(dirs)) await this.expectFiles(pod, dir, wanted);
  }
}

async function withHosts(release: string, story: (hosts: Hosts) => Promise<void>): Promise<void> {
  const hosts = new Hosts(release);
  try {
    await story(hosts);
  } finally {
    await hosts.down();
  }
}

/** The pod writes, and then finds everything on the other replica. */
async function moveToOtherReplica(hosts: Hosts): Promise<void> {
  await hosts.eventually('equal replicas', () => onFirstNode(hosts, 'volume', 'verify', 'pages'));
  await hosts.ok(['exec', 'wiki-0', '--', 'sh', '-ec', 'echo more >> /pages/name; sync']);
  const written = await listing(hosts, 'wiki-0', '/pages');

  await hosts.ok(['cordon', await hosts.ok(['get', 'pod', 'wiki-0', '-o', 'jsonpath={.spec.nodeName}'])]);
  await hosts.ok(['delete', 'pod', 'wiki-0']);
  await hosts.expectFiles('wiki-0', '/pages', written);
}

/** Verifies each target, and restores the PVC `data` from it and from each file. */
async function restoreCopies(hosts: Hosts): Promise<void> {
  const { files, targets, pods } = hosts.frozen;
  for (const target of targets)
    await onFirstNode(hosts, 'backup', 'verify', join(hosts.stored, target), '--volumes', ...hosts.keyOption);

  const scheduled = targets.map((target) => globSync(`${target}/volumes/default/data/*.volume`, { cwd: hosts.stored })[0]!);
  const copies = new Map([...files, ...scheduled].map((backup, index) => [`copy-${index}`, join(hosts.stored, backup)]));
  for (const [claim, backup] of copies)
    await onFirstNode(hosts, 'volume', 'backup', 'restore', claim, backup, '--to', 'peer-1', ...hosts.keyOption);

  const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'copies' }, spec: podSpec(nodeImage, [...copies.keys()]) };
  await hosts.ok(['create', '-f', '-'], { input: JSON.stringify(pod) });
  for (const claim of copies.keys()) await hosts.expectFiles('copies', `/${claim}`, pods['db-0']?.['/data']);
}

async function restoreAll(hosts: Hosts, target: string): Promise<void> {
  const clusterKey = ['--cluster-key', join(hosts.stored, 'peer-1/data/cluster.key')];
  const restore = startRestore(hosts, [target, '--nodes', '1', ...(hosts.frozen.recoveryKey ? hosts.keyOption : clusterKey)]);
  try {
    await hosts.logIn();
    if (!hosts.frozen.hasImageBackups) {
      const archive = join(hosts.dir, 'image.tar');
      writeImageArchive(archive, imageOf(nodeImage));
      await hosts.eventually('the image', () => onFirstNode(hosts, 'image', 'import', archive));
    }
    await restore.report();
  } finally {
    await restore.kill();
  }
}

for (const release of releases) {
  test(`the stopped nodes of ${release} start with their data, and restore its volume backups`, () =>
    withHosts(release, async (hosts) => {
      await hosts.startNodes();
      await hosts.expectPods();
      await restoreCopies(hosts);
      if ('wiki-0' in hosts.frozen.pods) await moveToOtherReplica(hosts);
    }));
}

/** Writes to the follower's file, in a region that has no marks. Only the writer has a mount point for the volume. */
function plantStaleData(stored: string): void {
  const replicas = globSync(join(stored, '*/data/agent/volume-copies/*.ext4'));
  const follower = replicas.find((file) => !existsSync(file.replace('volume-copies', 'volumes')))!;
  const marks = new Uint32Array(new Uint8Array(readFileSync(`${follower}.marks`)).buffer);
  assert.ok(marks.includes(0), `every region is marked: ${marks}`);

  const descriptor = openSync(follower, 'r+');
  writeSync(descriptor, 'stale', marks.lastIndexOf(0) * regionBytes);
  closeSync(descriptor);
}

if (isLongForm) {
  test('stale data in a replica, which the scrub of 1.0.0 did not see, is found', () =>
    withHosts('0f24e4e4', async (hosts) => {
      plantStaleData(hosts.stored);
      await hosts.startNodes();
      // The resync after the start or the scrub meets it first.
      await hosts.prints(/ReplicaDifferencesKept|ReplicasDiffer/, ['get', 'events', '-o', 'jsonpath={.items[*].reason}']);
      await hosts.expectPods();
    }));
}

/** These cover each format of a target: block lists, packs with images, recovery points, and the latest. */
const formats = ['9fdb4c3e', '0f24e4e4', '7df0dd35', previousRelease];
// 1061250c had no scheduled backups.
for (const release of isLongForm ? releases.filter((name) => name !== '1061250c') : formats) {
  test(`the backup target of ${release} restores the whole cluster`, () =>
    withHosts(release, async (hosts) => {
      await hosts.prepare(1);
      await restoreAll(hosts, join(hosts.stored, hosts.frozen.targets.at(-1)!));
      await hosts.expectPods();
    }));
}

test.run();

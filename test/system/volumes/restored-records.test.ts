/**
 * Two agents with PersistentVolumes that are older than their disks, as after `kontiki snapshot restore`. Each disk is a small
 * tmpfs.
 */

import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { zstdCompressSync } from 'node:zlib';
import * as assert from 'uvu/assert';
import type { Executor } from '../../../src/host/executor.ts';
import { createExecutor } from '../../../src/host/linux/executor/executor.ts';
import { removeTree } from '../../../src/host/linux/file-systems/mounts.ts';
import { linuxFiles } from '../../../src/host/linux/index.ts';
import { DetachedProcess } from '../../../src/host/linux/processes/detached-process.ts';
import { silentLogger as logger } from '../../../src/lib/logging/logger.ts';
import { systemRandom as random } from '../../../src/lib/random.ts';
import { systemClock as clock } from '../../../src/lib/time/clock.ts';
import type { PersistentVolume } from '../../../src/machinery/kinds/kind-types.ts';
import { nodes, persistentVolumes } from '../../../src/machinery/resources/resources.ts';
import { forbidden, ifFound } from '../../../src/machinery/values/status.ts';
import { backupSeries } from '../../../src/machinery/volumes/backups.ts';
import { localFinalizer, localSize, localSource, onNode, usedSize } from '../../../src/machinery/volumes/local.ts';
import { isMissing } from '../../../src/machinery/volumes/lost.ts';
import { moveOf, moveStep, moveTarget, noMove } from '../../../src/machinery/volumes/moving.ts';
import {
  changedReplicaRecord,
  initialReplicaRecord,
  replicaRecordAnnotation,
  replicaRecordOf,
  replicaRecordText,
} from '../../../src/machinery/volumes/replica-record.ts';
import { LocalDisk } from '../../../src/storage/local/local-disk.ts';
import { LocalVolumes } from '../../../src/storage/local/local-volumes.ts';
import { volumeResponse } from '../../../src/storage/local/volume-moves.ts';
import { MirrorProcess } from '../../../src/storage/replication/agent/mirror-process.ts';
import { Mirrors } from '../../../src/storage/replication/agent/mirrors.ts';
import { linuxLauncher } from '../../../src/storage/replication/linux/launcher.ts';
import { linuxReplicaFiles } from '../../../src/storage/replication/linux/replica-files.ts';
import { suite } from '../../support/uvu.ts';
import { testRegistry } from '../../unit/api/widgets.ts';
import { until } from '../agent/support/agent-lab.ts';

const test = suite('restored PersistentVolumes');
const mebibyte = 1 << 20;
const stop = new AbortController();
const { signal } = stop;
const { client } = await testRegistry();
const agents = new Map<string, { dataDir: string; disk: LocalDisk; volumes: LocalVolumes; mirrors: Mirrors }>();
const ended: Promise<void>[] = [];
/** The paths of completed requests between the agents, successful or not. */
const requested: string[] = [];
let root: string;
let executor: Executor;

const agent = (node: string) => agents.get(node)!;
const fileOn = (node: string, name: string) => join(agent(node).dataDir, 'volumes', name);
const get = (name: string) => client.get<PersistentVolume>(persistentVolumes, name);
const leftOn = async (node: string) => (await agent(node).volumes.left(signal)).map(({ handle }) => handle);
const orphansOn = (node: string, name: string) =>
  readdirSync(fileOn(node, ''))
    .filter((file) => file.startsWith(`${name}-orphan-`))
    .map((file) => readFileSync(fileOn(node, file), 'utf8'));

async function read(node: string, path: string): Promise<AsyncIterable<Buffer>> {
  const { pathname, searchParams } = new URL(path, 'http://agent');
  const [, , name = '', what] = pathname.split('/');
  requested.push(pathname);
  if (!agents.has(node)) throw new Error(`${node} does not answer`);
  const { moves } = agent(node).volumes;
  if (what === 'stored') return Readable.from([Buffer.from(String(await moves.isStored(name)))]);
  if (what === 'lineage' && name === 'mixed') throw forbidden(nodes, node, 'unknown path');
  if (what === 'lineage') return Readable.from([JSON.stringify({ lineage: await moves.lineage(name) })]);
  const file = await moves.open(name);
  return Readable.from(volumeResponse(file, what, searchParams, signal)!).on('close', () => file.close());
}

function startAgent(nodeName: string): void {
  const dataDir = join(root, nodeName);
  const dir = join(dataDir, 'volumes');
  mkdirSync(dataDir);
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=200m', 'tmpfs', dataDir]);
  mkdirSync(dir);
  const parts = { nodeName, dataDir, client, clock, random, logger, executor, keepFree: () => 0, events: { record() {} } };
  const locations = { volumes: dir, replicasDir: join(dataDir, 'volume-copies') };
  const linux = { launcher: linuxLauncher(executor, dataDir), files: linuxFiles };
  const process = new MirrorProcess({ ...parts, ...locations, ...linux, nodeName, address: '127.0.0.1', port: 0 });
  const mirrors = new Mirrors({
    files: linuxReplicaFiles,
    ...parts,
    process,
    signal,
    requestState: (node, name) => agent(node).mirrors.stateOf(name),
    requestEndpoint: (node, name, term) => agent(node).mirrors.way(name, term),
    hasQuorum: () => false,
    takeFile: (handle) => disk.giveFile(handle, process.dir),
  });
  const disk: LocalDisk = new LocalDisk({ ...parts, dir, mirrors, blanks: join(dataDir, 'blanks') });
  const volumes = new LocalVolumes({ ...parts, disk, read, recipient: async () => null });
  agents.set(nodeName, { dataDir, disk, volumes, mirrors });
  mirrors.use(volumes.volumes);
  ended.push(volumes.start(signal), mirrors.start(signal));
}

test.before(async () => {
  root = mkdtempSync(join(tmpdir(), 'kontiki-restored-'));
  executor = await createExecutor({ logger });
  for (const name of ['one', 'two']) {
    await client.create(nodes, { metadata: { name }, status: { conditions: [{ type: 'Ready', status: 'True' }] } });
    startAgent(name);
  }
});
test.after(async () => {
  stop.abort(new Error('end of test'));
  await Promise.all(ended);
  for (const { dataDir } of agents.values())
    await new DetachedProcess({ executor, file: join(dataDir, 'mirror.json') }).end('SIGKILL');
  await removeTree(root, executor, { isPrivate: true });
  await executor.close();
});

function restored(name: string, node: string, more: Record<string, string> = {}, bytes = mebibyte) {
  return client.create<PersistentVolume>(persistentVolumes, {
    metadata: { name, annotations: { [localSize]: String(bytes), ...more }, finalizers: [localFinalizer] },
    spec: {
      ...{ capacity: { storage: String(bytes) }, accessModes: ['ReadWriteOnce'], persistentVolumeReclaimPolicy: 'Delete' },
      ...{ csi: localSource(name, node), nodeAffinity: onNode(node) },
    },
  });
}

function setLineage(name: string, ...nodes: string[]): void {
  for (const node of nodes) writeFileSync(fileOn(node, `${name}.ext4.lineage`), 'before');
}

async function putInTrash(node: string, handle: string, content: Buffer): Promise<void> {
  writeFileSync(fileOn(node, `${handle}.ext4`), content);
  assert.ok(await agent(node).disk.moveToTrash(handle, { volume: handle, retentionMs: 3_600_000 }));
}

test('a file that was mounted goes to the trash although its volume is recorded as never bound, and its PVC gets it again', async () => {
  const { disk } = agent('one');
  const name = 'pvc-unbound';
  const file = fileOn('one', `${name}.ext4`);
  const provision = async () => {
    await client.create<PersistentVolume>(persistentVolumes, {
      metadata: { name, finalizers: [localFinalizer] },
      spec: {
        ...{ capacity: { storage: '4Mi' }, accessModes: ['ReadWriteOnce'], persistentVolumeReclaimPolicy: 'Delete' },
        ...{ csi: localSource(name, 'one'), claimRef: { namespace: 'default', name: 'data', uid: 'unbound' } },
      },
    });
    await until('it is provisioned', async () => (await get(name)).metadata.annotations?.[localSize]);
  };
  const abandon = async () => {
    await client.patch(persistentVolumes, name, 'merge', { metadata: { finalizers: [localFinalizer] } });
    await client.delete(persistentVolumes, name);
    await until('it is gone', async () => !(await ifFound(get(name))));
  };

  await provision();
  await abandon();
  assert.not(existsSync(file) || (await disk.trash.has(name)));

  await provision();
  const point = mkdtempSync(join(root, 'mount-'));
  execFileSync('unshare', [
    '--mount',
    'sh',
    '-ec',
    'mount -o loop "$0" "$1"; echo the-only-copy > "$1/mark"; umount "$1"',
    file,
    point,
  ]);
  await abandon();
  assert.ok(await disk.trash.has(name));

  await provision();
  assert.ok(readFileSync(file).includes('the-only-copy'));
});

test('a second file with the same handle does not replace the first in the trash', async () => {
  for (const content of ['first', 'second']) await putInTrash('one', 'twice', Buffer.from(content));
  const entries = agent('one')
    .disk.trash.list()
    .filter(({ volume }) => volume === 'twice');
  assert.equal(entries.map(({ file }) => readFileSync(file, 'utf8')).sort(), ['first', 'second']);
  for (const { handle } of entries) await agent('one').volumes.purge(handle, signal);
});

for (const kind of ['resting', 'copied']) {
  test(`a ${kind} file stays until the volume's node confirms that it has the volume`, async () => {
    const file = fileOn('two', `${kind}.ext4.${kind}`);
    writeFileSync(file, 'the only one');
    setLineage(kind, 'one');
    // This node has not joined yet, so the volume is not reported missing.
    await restored(kind, 'three');
    // Otherwise it could drop the lineage that it gets below.
    await until('node one has dropped its lineage', () => !existsSync(fileOn('one', `${kind}.ext4.lineage`)));
    await until('it has asked twice', () => !existsSync(file) || requested.filter((path) => path.includes(kind)).length > 1);
    assert.ok((await leftOn('two')).includes(kind));
    writeFileSync(fileOn('one', `${kind}.ext4`), 'another one');
    setLineage(kind, 'one', 'two');
    await client.patch(persistentVolumes, kind, 'merge', { spec: { nodeAffinity: onNode('one') } });
    await until('it is superseded', () => !existsSync(file));
    assert.equal(orphansOn('two', kind), []);
  });

  test(`a ${kind} file from before an import is kept as an orphan, since it may be newer`, async () => {
    const name = `${kind}-before-import`;
    const file = fileOn('two', `${name}.ext4.${kind}`);
    writeFileSync(file, 'newer than the backup');
    setLineage(name, 'one', 'two');
    await restored(name, 'one');
    const { volumes } = agent('one');
    await until('it is lost', () => isMissing(volumes.volumes.get(undefined, name)!));
    await volumes.backups.fill(name, Readable.from([zstdCompressSync('the backup')]), signal);
    await until('it is set aside', () => !existsSync(file));
    assert.equal(orphansOn('two', name), ['newer than the backup']);
  });

  test(`a ${kind} file is kept although the PersistentVolume is from before the import`, async () => {
    const name = `${kind}-unrecorded-import`;
    const file = fileOn('two', `${name}.ext4.${kind}`);
    writeFileSync(file, 'newer than the backup');
    setLineage(name, 'two');
    writeFileSync(fileOn('one', `${name}.ext4`), 'the backup');
    await restored(name, 'one');
    await until('it is set aside', () => !existsSync(file));
    assert.equal(orphansOn('two', name), ['newer than the backup']);
  });

  test(`a ${kind} file from before an import is kept when the volume moves to its node`, async () => {
    const name = `${kind}-moved-onto`;
    writeFileSync(fileOn('two', `${name}.ext4.${kind}`), 'newer than the backup');
    setLineage(name, 'two');
    writeFileSync(fileOn('one', `${name}.ext4`), Buffer.alloc(mebibyte, 1));
    await restored(name, 'one', { [moveTarget]: 'two' });
    await finishMove(name, 'two');
    await until('it has arrived', () => existsSync(fileOn('two', `${name}.ext4`)));
    assert.equal(orphansOn('two', name), ['newer than the backup']);
  });
}

async function finishMove(name: string, to: string): Promise<void> {
  await until('it is verified', async () => moveOf(await get(name))?.step === 'verified');
  await client.patch(persistentVolumes, name, 'merge', { metadata: { annotations: noMove }, spec: { nodeAffinity: onNode(to) } });
}

test('a move leaves no orphan', async () => {
  const name = 'moved-once';
  writeFileSync(fileOn('one', `${name}.ext4`), Buffer.alloc(mebibyte, 1));
  await restored(name, 'one', { [moveTarget]: 'two' });
  await finishMove(name, 'two');
  await until('the source has dropped it', () => !readdirSync(fileOn('one', '')).some((file) => file.startsWith(name)));
});

test('the copy from a second move is kept when a restore brings the volume back to before the first', async () => {
  const name = 'moved-twice';
  const [first, second] = [fileOn('one', `${name}.ext4`), fileOn('two', `${name}.ext4`)];
  // The first move has ended, but the source has not learned that and keeps its file.
  writeFileSync(`${first}.resting`, 'old');
  writeFileSync(`${second}.copied`, 'old');
  setLineage(name, 'one', 'two');
  const { copies } = agent('two').disk;
  await copies.adopt(name);
  writeFileSync(second, 'new');
  assert.ok(await copies.rest(name));
  await restored(name, 'one');
  await until('it is set aside', () => !existsSync(`${second}.resting`));
  assert.equal([readFileSync(first, 'utf8'), orphansOn('two', name)], ['old', ['new']]);
});

test('a move whose lineages cannot be read keeps the copy on the source', async () => {
  writeFileSync(fileOn('one', 'mixed.ext4'), 'x'.repeat(mebibyte));
  await restored('mixed', 'one', { [moveTarget]: 'two' });
  await finishMove('mixed', 'two');
  await until('it is set aside', () => !existsSync(fileOn('one', 'mixed.ext4.resting')));
  assert.equal(orphansOn('one', 'mixed'), [readFileSync(fileOn('two', 'mixed.ext4'), 'utf8')]);
});

test('a move that has ended since is called off, and its file is listed and can be purged', async () => {
  writeFileSync(fileOn('two', 'moved.ext4'), 'the only one');
  await restored('moved', 'one', { [moveTarget]: 'two', [moveStep]: 'copied' });
  await until('it is lost', async () => isMissing(await get('moved')) && !moveOf(await get('moved')));
  await until('it is listed', async () => (await leftOn('two')).includes('moved'));
  await agent('two').volumes.purge('moved', signal);
  assert.not(existsSync(fileOn('two', 'moved.ext4')));
});

test('a complete copy survives the repetition of a move whose source has lost the volume', async () => {
  const file = fileOn('two', 'arrived.ext4.copied');
  writeFileSync(file, 'the only one');
  await restored('arrived', 'three', { [moveTarget]: 'two', [moveStep]: 'resting' });
  await until('it has asked', () => requested.some((path) => path.includes('arrived')));
  assert.is(readFileSync(file, 'utf8'), 'the only one');
});

test('a volume that has grown since is cloned and imported whole, and an import starts a new series of backups', async () => {
  const { disk, volumes } = agent('one');
  const content = Buffer.alloc(66 * mebibyte);
  content.write('start');
  writeFileSync(fileOn('one', 'grown.ext4'), content.subarray(0, 5));
  execFileSync('truncate', ['--size', String(content.length), fileOn('one', 'grown.ext4')]);
  assert.is(await disk.clone('grown', 'clone', 65 * mebibyte, signal), content.length);
  assert.is(statSync(fileOn('one', 'clone.ext4')).size, content.length);

  await restored('imported', 'one');
  await until('it is lost', () => isMissing(volumes.volumes.get(undefined, 'imported')!));
  await volumes.backups.fill('imported', Readable.from([zstdCompressSync(content)]), signal);
  assert.is(statSync(fileOn('one', 'imported.ext4')).size, content.length);
  assert.ok((await get('imported')).metadata.annotations?.[backupSeries]);
});

test('a mirrored volume that was deleted since leaves the trash, and gets its second replica', async () => {
  const content = Buffer.alloc(mebibyte, 'rows');
  for (const node of ['one', 'two']) await putInTrash(node, 'mirrored', content);
  const copies = changedReplicaRecord(
    { ...initialReplicaRecord('one', 2), term: 3, current: ['one', 'two'] },
    { type: 'restore' },
  )!;
  await restored('mirrored', 'one', { [replicaRecordAnnotation]: replicaRecordText(copies) });
  await until('both are in sync', async () => {
    const volume = await get('mirrored');
    return replicaRecordOf(volume)!.term > 3 && replicaRecordOf(volume)!.current.length === 2 && !isMissing(volume);
  });
  for (const { dataDir, disk } of agents.values()) {
    assert.ok(readFileSync(join(dataDir, 'volume-copies', 'mirrored.ext4')).equals(content));
    await until('no spare entry is left', () => disk.trash.list().length === 0);
  }
});

test('the trash yields to a replica that is built on its node', async () => {
  await putInTrash('two', 'old', Buffer.alloc(100 * mebibyte, 1));
  assert.not(await agent('two').disk.trash.freeUp());
  const content = Buffer.alloc(110 * mebibyte, 'rows');
  writeFileSync(fileOn('one', 'large.ext4'), content);
  const copies = changedReplicaRecord(initialReplicaRecord('one', 2), {
    type: 'place',
    node: 'two',
    at: '2026-01-01T00:00:00Z',
  })!;
  await restored('large', 'one', { [replicaRecordAnnotation]: replicaRecordText(copies), [usedSize]: '100Mi' }, content.length);
  await until('both are in sync', async () => replicaRecordOf(await get('large'))!.current.length === 2);
  assert.equal(agent('two').disk.trash.list(), []);
  assert.ok(readFileSync(join(agent('two').dataDir, 'volume-copies', 'large.ext4')).equals(content));
});

test.run();

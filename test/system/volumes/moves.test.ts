/** Volumes move between disks under write load, stay in place when the move is canceled, and are backed up and restored. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  createWriteStream,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statfsSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import * as assert from 'uvu/assert';
import { encrypted, newRecoveryKey } from '../../../src/backup/encryption.ts';
import { volumeFile } from '../../../src/cli/volumes/volume-file.ts';
import type { Executor } from '../../../src/host/executor.ts';
import { createExecutor } from '../../../src/host/linux/executor/executor.ts';
import { removeTree } from '../../../src/host/linux/file-systems/mounts.ts';
import { createLogger } from '../../../src/lib/logging/logger.ts';
import { systemRandom } from '../../../src/lib/random.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import type { PersistentVolume } from '../../../src/machinery/kinds/kind-types.ts';
import { persistentVolumes } from '../../../src/machinery/resources/resources.ts';
import { awaitsBackup, localSize, localSource, onNode } from '../../../src/machinery/volumes/local.ts';
import { missingFile } from '../../../src/machinery/volumes/lost.ts';
import { moveStep, moveTarget, noMove } from '../../../src/machinery/volumes/moving.ts';
import { copyOf } from '../../../src/machinery/volumes/snapshots.ts';
import { imageOf } from '../../../src/restore-engine/volume/image.ts';
import { LocalDisk } from '../../../src/storage/local/local-disk.ts';
import { LocalVolumes } from '../../../src/storage/local/local-volumes.ts';
import { volumeResponse } from '../../../src/storage/local/volume-moves.ts';
import { suite } from '../../support/uvu.ts';
import { testClient } from '../../unit/api/test-client.ts';
import { until } from '../agent/support/agent-lab.ts';

const test = suite('volume moves');
const logger = createLogger('test', 'error');
const client = await testClient();
const stop = new AbortController();
const key = await newRecoveryKey();
const nodes = new Map<string, { disk: LocalDisk; volumes: LocalVolumes; dir: string; ended: Promise<void> }>();
let root: string;
let executor: Executor;

test.before(async () => {
  root = mkdtempSync(join(tmpdir(), 'kontiki-moves-'));
  executor = await createExecutor({ logger });
  for (const nodeName of ['one', 'two']) {
    const dir = join(root, nodeName);
    const disk = new LocalDisk({ dir, blanks: join(root, 'blanks'), executor, keepFree: () => 0 });
    const read = async (node: string, path: string, signal: AbortSignal) => {
      const { pathname, searchParams } = new URL(path, 'http://agent');
      const [, , name = '', what] = pathname.split('/');
      const { moves } = nodes.get(node)!.volumes;
      if (what === 'stored') return Readable.from([Buffer.from(String(await moves.isStored(name)))]);
      if (what === 'lineage') return Readable.from([JSON.stringify({ lineage: await moves.lineage(name) })]);
      const file = await moves.open(name);
      return Readable.from(volumeResponse(file, what, searchParams, signal)!, { objectMode: false }).on('close', () =>
        file.close(),
      );
    };
    const parts = { client, clock: systemClock, random: systemRandom, logger, events: { record: () => undefined } };
    const volumes = new LocalVolumes({
      disk,
      read,
      recipient: async () => key.recipient,
      nodeName,
      dataDir: `${dir}-agent`,
      ...parts,
    });
    nodes.set(nodeName, { disk, volumes, dir, ended: volumes.start(stop.signal) });
  }
});
test.after(async () => {
  stop.abort(new Error('end of test'));
  await Promise.all([...nodes.values()].map(({ ended }) => ended));
  await removeTree(root, executor, { isPrivate: true });
  await executor.close();
});

const diskOf = (node: string) => nodes.get(node)!.disk;
const volumeNamed = (name: string) => client.find(persistentVolumes, name);
const annotations = (name: string) => volumeNamed(name)?.metadata.annotations ?? {};
const annotate = (name: string, changed: object) =>
  client.patch(persistentVolumes, name, 'merge', { metadata: { annotations: changed } });
const allFilesOf = (node: string) => readdirSync(nodes.get(node)!.dir).sort();
const filesOf = (node: string) => allFilesOf(node).filter((file) => !file.endsWith('.lineage'));

async function volume(name: string, more: Record<string, string> = {}, storage = '32Mi'): Promise<void> {
  const spec = {
    accessModes: ['ReadWriteOnce'],
    capacity: { storage },
    csi: localSource(name, 'one'),
    nodeAffinity: onNode('one'),
  };
  await client.create<PersistentVolume>(persistentVolumes, { metadata: { name, annotations: more }, spec });
}

async function mounted(node: string, name: string): Promise<string> {
  const target = join(root, `${name}-on-${node}`);
  mkdirSync(target);
  await diskOf(node).mount(name, target);
  return target;
}

/** A thousand lines a second: writes at every moment, with most of the CPU left for the copy. */
const writes = 'while (++$i) { open F, ">>", $ARGV[0]; print F "$i\\n"; close F; select undef, undef, undef, 0.001 }';

/** Appends numbers to a file until stopped; resolves with the last one. A separate process, since it blocks during a backup. */
function writer(dir: string): () => Promise<number> {
  const log = join(dir, 'log');
  // A caller that waits for the first numbers must not see those of an earlier writer.
  rmSync(log, { force: true });
  const child = spawn('perl', ['-e', writes, log], { stdio: 'ignore' });
  return async () => {
    child.kill('SIGTERM');
    await once(child, 'exit');
    return readFileSync(log, 'utf8').split('\n').length - 1;
  };
}

const numbers = (count: number) => Array.from({ length: count }, (_, index) => `${index + 1}\n`).join('');

test("writes during a volume's copy arrive, and a half-moved volume is never mounted", async () => {
  await volume('db');
  await until('made', () => annotations('db')[localSize]);
  const dir = await mounted('one', 'db');
  const end = writer(dir);
  await until('something is written', () => existsSync(join(dir, 'log')));
  await annotate('db', { [moveTarget]: 'two' });
  await until('copied in use', () => annotations('db')[moveStep] === 'copied');
  const count = await end();
  assert.is(filesOf('two').join(), 'db.ext4.copying');
  await removeTree(dir, executor);
  await until('the same on both', () => annotations('db')[moveStep] === 'verified');
  assert.is(filesOf('one').join(), 'db.ext4.resting');
  await diskOf('one')
    .mount('db', root)
    .then(
      () => assert.unreachable('it must not be mounted where it was'),
      (error) => assert.match(error.message, "volume db not found on this node's disk"),
    );
  // As the controller does.
  const now = volumeNamed('db') as PersistentVolume;
  const metadata = { ...now.metadata, annotations: { [localSize]: annotations('db')[localSize] as string } };
  await client.update(persistentVolumes, { ...now, metadata, spec: { ...now.spec, nodeAffinity: onNode('two') } });
  const there = await mounted('two', 'db');
  assert.is(readFileSync(join(there, 'log'), 'utf8'), numbers(count));
  await removeTree(there, executor);
  await until('the space is given back', () => allFilesOf('one').length === 0);
  assert.is(filesOf('two').join(), 'db.ext4');
});

test('a volume that is called back as soon as it has left comes back', async () => {
  /** Assigns the volume to another node, as the controller does. */
  const giveTo = async (node: string, more: Record<string, string>) => {
    const now = volumeNamed('back') as PersistentVolume;
    const metadata = { ...now.metadata, annotations: { [localSize]: annotations('back')[localSize] as string, ...more } };
    await client.update(persistentVolumes, { ...now, metadata, spec: { ...now.spec, nodeAffinity: onNode(node) } });
  };
  await volume('back');
  await until('made', () => annotations('back')[localSize]);
  await annotate('back', { [moveTarget]: 'two' });
  await until('the same on both', () => annotations('back')[moveStep] === 'verified');
  await giveTo('two', { [moveTarget]: 'one' });
  await until('the same on both again', () => annotations('back')[moveStep] === 'verified');
  await giveTo('one', {});
  const left = (node: string) => filesOf(node).filter((file) => file.startsWith('back.'));
  await until('only the volume is left', () => `${left('one')} ${left('two')}` === 'back.ext4,back.ext4.grows ');
  await client.erase(persistentVolumes, 'back');
  await diskOf('one').remove('back', { type: 'command', command: 'test' });
});

test('what a volume was when it left never replaces what has come back', async () => {
  const file = join(nodes.get('one')!.dir, 'again.ext4');
  writeFileSync(`${file}.resting`, 'old');
  writeFileSync(`${file}.copied`, 'new');
  await volume('again', { [localSize]: '3' });
  await until('it is the volume', () => existsSync(file) && !existsSync(`${file}.copied`));
  await annotate('again', { looked: 'again' });
  await until('nothing else is left', () => !existsSync(`${file}.resting`));
  assert.is(readFileSync(file, 'utf8'), 'new');
  await client.erase(persistentVolumes, 'again');
  await diskOf('one').remove('again', { type: 'command', command: 'test' });
});

test('a volume file that an arriving copy would replace is kept as an orphan', async () => {
  const { dir } = nodes.get('one')!;
  writeFileSync(join(dir, 'twice.ext4'), 'unexpected');
  writeFileSync(join(dir, 'twice.ext4.copied'), 'arrived');
  await diskOf('one').copies.adopt('twice');
  const files = filesOf('one').filter((name) => name.startsWith('twice'));
  assert.equal(
    files.map((name) => readFileSync(join(dir, name), 'utf8')),
    ['unexpected', 'arrived', ''],
  );
  for (const name of files) rmSync(join(dir, name));
});

test('a move that is called off at its last step leaves the volume as it was', async () => {
  await volume('stays');
  await until('made', () => annotations('stays')[localSize]);
  await annotate('stays', { [moveTarget]: 'two' });
  await until('all copied', () => annotations('stays')[moveStep] === 'verified');
  await annotate('stays', noMove);
  await until('awake again', () => filesOf('one').join() === 'stays.ext4' && filesOf('two').join() === 'db.ext4');
});

test('a node with a stale view of a move does not copy over its verified copy', async () => {
  const file = join(nodes.get('two')!.dir, 'done.ext4.copied');
  await volume('done');
  await until('made', () => annotations('done')[localSize]);
  await annotate('done', { [moveTarget]: 'two' });
  await until('all copied', () => annotations('done')[moveStep] === 'verified');
  const [verified, { ctimeMs }, { get }] = [volumeNamed('done'), statSync(file), client];
  let requests = 0;
  client.get = (async () => ++requests && verified) as never;
  try {
    await annotate('done', { [moveStep]: 'resting' });
    await until('it has asked or copied', () => requests > 0 || annotations('done')[moveStep] === 'verified');
    assert.is(statSync(file).ctimeMs, ctimeMs);
  } finally {
    client.get = get;
  }
  await client.erase(persistentVolumes, 'done');
  for (const node of nodes.keys()) await diskOf(node).remove('done', { type: 'command', command: 'test' });
});

test('a node with a stale view confirms it before deleting a quiesced volume', async () => {
  const { dir } = nodes.get('one')!;
  const spec = {
    accessModes: ['ReadWriteOnce'],
    capacity: { storage: '32Mi' },
    csi: localSource('late', 'one'),
    nodeAffinity: onNode('two'),
  };
  const seen = { metadata: { name: 'late', annotations: { [localSize]: '1' } }, spec };
  writeFileSync(join(dir, 'late.ext4.resting'), 'the only one');
  const { get } = client;
  const requested: string[] = [];
  client.get = (async (_resource: unknown, name: string) => {
    requested.push(name);
    return { ...seen, spec: { ...spec, nodeAffinity: onNode('one') } };
  }) as never;
  try {
    await client.create<PersistentVolume>(persistentVolumes, seen);
    await until('it has asked', () => requested.includes('late'));
    await new Promise((resolve) => setImmediate(resolve));
    assert.ok(filesOf('one').includes('late.ext4.resting'));
    await until('the other node misses it', () => annotations('late')[missingFile]);
    client.get = (async (_resource: unknown, name: string) => {
      requested.push('while it is missing');
      return volumeNamed(name);
    }) as never;
    // The second request comes only after the decision about the first.
    for (const count of [1, 2]) {
      await annotate('late', { count: String(count) });
      await until('it has asked again', () => requested.filter((what) => what === 'while it is missing').length >= count);
    }
    assert.ok(filesOf('one').includes('late.ext4.resting'));
  } finally {
    client.get = get;
  }
  writeFileSync(join(nodes.get('two')!.dir, 'late.ext4'), 'arrived');
  for (const node of nodes.values()) writeFileSync(join(node.dir, 'late.ext4.lineage'), 'same');
  await annotate('late', { again: 'true' });
  await until('it is elsewhere indeed', () => !filesOf('one').includes('late.ext4.resting'));
});

test('a backup holds what was there at one moment; a damaged one is refused', async () => {
  const dir = await mounted('one', 'stays');
  const end = writer(dir);
  const pieces: Buffer[] = [];
  const { backups } = nodes.get('one')!.volumes;
  const signal = stop.signal;
  await until('much is written', () => readFileSync(join(dir, 'log')).length > 2_000);
  const keep = async (backup: NodeJS.ReadableStream) => {
    for await (const piece of backup) pieces.push(piece as Buffer);
  };
  await backups.stream('stays', keep, signal);
  const count = await end();
  assert.ok(count > 0, 'writes go on afterwards');
  await removeTree(dir, executor);
  const backup = Buffer.concat(pieces);

  await volume('again', { [awaitsBackup]: 'true' });
  await until('known', () =>
    backups.fill('again', Readable.from([backup.subarray(0, -9)]), signal).catch((error) => error.code === 400),
  );
  assert.is(annotations('again')[localSize], undefined);
  assert.is(filesOf('one').join(), 'stays.ext4');
  await backups.fill('again', Readable.from([backup]), signal);
  const restored = await mounted('one', 'again');
  const log = readFileSync(join(restored, 'log'), 'utf8');
  const lines = log.split('\n').length - 1;
  assert.ok(lines > 500 && lines <= count);
  assert.ok(log === numbers(lines));
  await removeTree(restored, executor);

  const file = join(root, 'for-its-owner');
  const { recipient } = await backups.formats(signal);
  const store = (extents: Readable) => pipeline(encrypted(imageOf(extents, root), recipient!), createWriteStream(file));
  await backups.stream('again', store, signal);
  const isRaw = false;
  assert.is(await volumeFile(file, isRaw, async () => []).catch(({ code }) => code), 'WrongKey');
  const { bytes, content } = await volumeFile(file, isRaw, async () => [key.secret]);
  assert.is(bytes, Number(annotations('again')[localSize]));
  await volume('opened', { [awaitsBackup]: 'true' });
  await until('known', () =>
    backups.fill('opened', content(), signal).then(
      () => true,
      () => false,
    ),
  );
  const opened = await mounted('one', 'opened');
  assert.is(readFileSync(join(opened, 'log'), 'utf8'), log);
  await removeTree(opened, executor);
});

test('a volume that the disk has lost is reported, and gets its content back', async () => {
  const signal = stop.signal;
  const { backups } = nodes.get('one')!.volumes;
  await volume('wiped');
  await until('made', () => annotations('wiped')[localSize]);
  const pieces: Buffer[] = [];
  const keep = async (stream: AsyncIterable<Buffer>) => {
    for await (const piece of stream) pieces.push(piece);
  };
  const dir = await mounted('one', 'wiped');
  writeFileSync(join(dir, 'file'), 'kept');
  await removeTree(dir, executor);
  await backups.stream('wiped', keep as never, signal);
  const fill = () => backups.fill('wiped', Readable.from(pieces), signal);
  await fill().then(
    () => assert.unreachable('it is not lost yet'),
    (error) => assert.is(error.code, 409),
  );
  rmSync(join(nodes.get('one')!.dir, 'wiped.ext4'));
  await annotate('wiped', { anything: 'changed' });
  await until('it is missed', () => annotations('wiped')[missingFile]);
  await fill();
  assert.is(annotations('wiped')[missingFile], undefined);
  const again = await mounted('one', 'wiped');
  assert.is(readFileSync(join(again, 'file'), 'utf8'), 'kept');
  await removeTree(again, executor);
});

test('a volume whose backup does not arrive is abandoned, and frees its space', async () => {
  await volume('abandoned', { [awaitsBackup]: 'true' });
  const createdMs = Date.parse(volumeNamed('abandoned')!.metadata.creationTimestamp!);
  const late = { ...systemClock, wallMs: () => createdMs + 3_600_000 };
  const { disk } = nodes.get('two')!;
  const read = () => Promise.reject(new Error('nobody is asked'));
  const parts = { client, clock: late, random: systemRandom, logger, events: { record: () => undefined } };
  await client.patch(persistentVolumes, 'abandoned', 'merge', { spec: { nodeAffinity: onNode('three') } });
  const end = new AbortController();
  const recipient = async () => undefined;
  const three = { disk, read, recipient, nodeName: 'three', dataDir: join(root, 'three-agent') };
  const ended = new LocalVolumes({ ...three, ...parts }).start(end.signal);
  await until('given up', () => volumeNamed('abandoned')?.status?.phase === 'Failed');
  end.abort(new Error('end of test'));
  await ended;
});

test('a copy of a volume in use is of a single point in time, and has the requested size', async () => {
  const dir = await mounted('one', 'stays');
  const end = writer(dir);
  await until('something is written', () => readFileSync(join(dir, 'log')).length > 1_000);
  await volume('copy', { [copyOf]: 'stays' }, '48Mi');
  await until('made', () => annotations('copy')[localSize]);
  const count = await end();
  const copy = await mounted('one', 'copy');
  const lines = readFileSync(join(copy, 'log'), 'utf8').split('\n').length - 1;
  assert.ok(lines > 0 && lines <= count);
  assert.ok(readFileSync(join(copy, 'log'), 'utf8') === numbers(lines));
  assert.ok(statfsSync(copy).blocks * statfsSync(copy).bsize > 32 << 20);
  for (const each of [dir, copy]) await removeTree(each, executor);
  await volume('orphan', { [copyOf]: 'nothing' });
  const message = await until('refused', () => volumeNamed('orphan')?.status?.message);
  assert.is(message, 'its clone source, volume nothing, no longer exists');
});

test.run();

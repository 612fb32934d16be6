/** A full disk does not damage volumes on btrfs and XFS: their writes succeed, or wait until there is space. */
import { execFile, spawn, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, statfsSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import * as assert from 'uvu/assert';
import { decodeExtents } from '../../../src/backup/volumes/extent-stream.ts';
import { examineVolumeDisk } from '../../../src/doctor/volume-disk.ts';
import { convertToNocow, cowReason } from '../../../src/host/linux/file-systems/copy-on-write.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { isPaused } from '../../../src/storage/capture/pause-marker.ts';
import { thawPausedVolumes } from '../../../src/storage/local/disk-guard.ts';
import { FileReplica } from '../../../src/storage/replication/files/file-replica.ts';
import { linuxReplicaDisk } from '../../../src/storage/replication/linux/replica-disk.ts';
import { suite } from '../../support/uvu.ts';
import { until } from '../agent/support/agent-lab.ts';
import { mebibyte, run, TestDisk } from './test-disk.ts';

const test = suite('copy-on-write file systems');
const signal = new AbortController().signal;
const dataBytes = 12 * mebibyte;
const states = async ({ root }: TestDisk) => (await examineVolumeDisk(root)).map(({ state }) => state);

/** Writes in another process, since it may wait for a frozen file system. Resolves with what it wrote. */
async function overwrite(path: string): Promise<Buffer> {
  const data = randomBytes(dataBytes);
  const writing = promisify(execFile)('dd', [`of=${path}`, 'bs=1M', 'iflag=fullblock', 'conv=notrunc,fsync']);
  // The exit code reports the failure.
  writing.child.stdin!.on('error', () => undefined).end(data);
  await writing;
  return data;
}

/** Bypasses the page cache of the volume. */
async function stored(path: string): Promise<Buffer> {
  const args = [`if=${path}`, 'bs=1M', `count=${dataBytes / mebibyte}`, 'iflag=direct'];
  return (await promisify(execFile)('dd', args, { encoding: 'buffer', maxBuffer: 2 * dataBytes })).stdout;
}

async function assertWritable(...paths: string[]): Promise<void> {
  for (const path of paths) assert.ok((await overwrite(path)).equals(await stored(path)), path);
}

async function startAgent(on: TestDisk, type: string): Promise<void> {
  on.startAgent();
  const replicas = join(on.root, 'volume-copies');
  if (type === 'btrfs') await until('the directories are NOCOW', () => /^\S*C/.test(run('lsattr', '-d', replicas)));
}

for (const [type, options] of [
  ['btrfs', 'compress-force=zstd'],
  ['xfs', 'defaults'],
] as const) {
  test(`${type}: volumes, their copies and replicas can be overwritten on a full disk`, () =>
    TestDisk.with(type, options, async (on) => {
      if (type === 'btrfs') run('chattr', '+c', on.root);
      await startAgent(on, type);
      await on.disk.make('db', 72 * mebibyte);
      await on.disk.make('block.raw', dataBytes);
      const [table, device] = [join(await on.mount('db'), 'table'), await on.mount('block.raw')];
      const [before] = [await overwrite(table), await overwrite(device)];
      await on.disk.clone('db', 'copy', 72 * mebibyte, signal);
      await on.disk.clone('block.raw', 'copy.raw', dataBytes, signal);
      const copied = join(await on.mount('copy'), 'table');
      assert.ok(before.equals(await stored(copied)));
      const replica = (await FileReplica.open(linuxReplicaDisk(), join(on.root, 'volume-copies'), 'replica.ext4', {
        term: 0,
        line: 1,
        common: 1,
      }))!;
      try {
        await replica.resize(dataBytes);
        await replica.allocate(0, dataBytes);
        await replica.write(0, before);
        await replica.sync();
        assert.equal(await states(on), ['good']);
        await on.stopAgent();
        on.fill();
        await assertWritable(table, copied, device, join(table, '..', 'new'));
        await replica.write(0, randomBytes(dataBytes));
        await replica.sync();
      } finally {
        await replica.close();
      }
      assert.equal([on.errorCount('db'), on.errorCount('copy')], [0, 0]);
    }));

  test(`${type}: without space for a copy, a snapshot is refused and a backup succeeds`, () =>
    TestDisk.with(type, options, async (on) => {
      await startAgent(on, type);
      await on.stopAgent();
      await on.disk.make('block.raw', dataBytes);
      const data = await overwrite(await on.mount('block.raw'));
      on.fill(32 * mebibyte);
      const refusal = await on.disk.clone('block.raw', 'copy.raw', dataBytes, signal).catch((error) => error);
      assert.is(refusal.code, 'Volume');
      assert.equal(readdirSync(join(on.root, 'volumes')), ['block.raw']);
      const saved = Buffer.alloc(dataBytes);
      const onOutput = async (extents: AsyncIterable<Buffer>) => {
        await decodeExtents(extents, async (extent) => saved.set(extent.data, extent.offset));
      };
      await on.disk.snapshots.capture(['block.raw'], { type: 'stream' }, signal, { onOutput });
      assert.ok(data.equals(saved));
    }));
}

test('btrfs: copy-on-write files of earlier releases are converted when they are mounted', () =>
  TestDisk.with('btrfs', 'defaults', async (on) => {
    await on.disk.make('db', 72 * mebibyte);
    await on.disk.make('block.raw', 2 * dataBytes);
    const data = await overwrite(on.fileOf('block.raw'));
    writeFileSync(join(on.root, 'table'), data);
    run('debugfs', '-w', '-R', `write ${join(on.root, 'table')} table`, on.fileOf('db'));
    assert.equal(await states(on), ['warning']);
    const paths = [join(await on.mount('db'), 'table'), await on.mount('block.raw')];
    for (const path of paths) assert.ok(data.equals(await stored(path)));
    assert.ok(statSync(on.fileOf('block.raw')).blocks * 512 >= 2 * dataBytes, 'its unwritten half is still allocated');
    assert.equal(await states(on), ['good']);
    on.fill();
    await assertWritable(...paths);
  }));

test('btrfs: a file that is open, or has no space for its copy, is not converted', () =>
  TestDisk.with('btrfs', 'defaults', async (on) => {
    await on.disk.make('block.raw', dataBytes);
    const file = on.fileOf('block.raw');
    const [data, { ino }] = [await overwrite(file), statSync(file)];
    const device = run('losetup', '--find', '--show', file).trim();
    await convertToNocow(on.executor, file, silentLogger);
    assert.is(statSync(file).ino, ino);
    run('losetup', '--detach', device);
    await on.unmountAll();
    on.fill(16 * mebibyte);
    await convertToNocow(on.executor, file, silentLogger);
    assert.equal([statSync(file).ino, readdirSync(join(on.root, 'volumes'))], [ino, ['block.raw']]);
    assert.ok(data.equals(readFileSync(file)));
  }));

test('btrfs: space that a replica gives up returns to the disk', () =>
  TestDisk.with('btrfs', 'nodatacow', async (on) => {
    const replica = (await FileReplica.open(linuxReplicaDisk(), join(on.root, 'volume-copies'), 'replica.ext4', {
      term: 0,
      line: 1,
      common: 1,
    }))!;
    const free = () => {
      run('sync', '-f', on.root);
      const { bavail, bsize } = statfsSync(on.root);
      return bavail * bsize;
    };
    try {
      await replica.resize(96 * mebibyte);
      await replica.allocate(0, 96 * mebibyte);
      const before = free();
      await replica.zero(mebibyte, 94 * mebibyte);
      assert.ok(free() - before >= 60 * mebibyte);
    } finally {
      await replica.close();
    }
  }));

test('xfs: a mounted volume that shares blocks with a snapshot of an earlier release gets its own', () =>
  TestDisk.with('xfs', 'defaults', async (on) => {
    await on.disk.make('db', 72 * mebibyte);
    const table = join(await on.mount('db'), 'table');
    await overwrite(table);
    run('cp', '--reflink=always', on.fileOf('db'), on.fileOf('snapshot'));
    assert.equal(await states(on), ['warning']);
    on.startAgent();
    await until('it shares nothing', async () => (await cowReason(on.executor, on.fileOf('db'))) === undefined);
    await on.stopAgent();
    on.fill();
    await assertWritable(table);
  }));

test("btrfs: after an administrator's snapshot, writers wait while the disk is nearly full, also without an agent", () =>
  TestDisk.with('btrfs', 'nodatacow', async (on) => {
    const handles = ['db', 'small'];
    await on.disk.make('db', 72 * mebibyte);
    await on.disk.make('small', 8 * mebibyte);
    const [table, small] = [join(await on.mount('db'), 'table'), await on.mount('small')];
    await overwrite(table);
    // A snapshot still has its effect after it was deleted.
    run('btrfs', 'subvolume', 'snapshot', on.root, join(on.root, 'snapshot'));
    run('btrfs', 'subvolume', 'delete', '--commit-after', join(on.root, 'snapshot'));
    assert.equal(await states(on), ['warning']);
    on.fill(64 * mebibyte);
    await until('the volumes are paused', () => handles.every((handle) => isPaused(on.fileOf(handle))));
    for (const point of [join(table, '..'), small]) {
      // Only a thaw shows that the freeze is complete. The guard or this test then freezes it again, whichever comes first.
      await until('it was frozen', () => spawnSync('fsfreeze', ['--unfreeze', point]).status === 0);
      spawnSync('fsfreeze', ['--freeze', point]);
    }
    on.fill();
    const written = overwrite(table);
    assert.equal(await states(on), ['problem', 'warning']);
    // A new agent thaws only what its own snapshots have frozen.
    await on.disk.snapshots.tidy();
    on.startAgent();
    assert.throws(() => run('fsfreeze', '--freeze', join(table, '..')));
    // The guard opens the mount each second, to freeze it again.
    await until('it is unmounted', () => spawnSync('umount', [small]).status === 0);
    await until('the unmounted volume is thawed', () => !isPaused(on.fileOf('small')));
    on.free();
    assert.ok((await written).equals(await stored(table)));
    assert.is(on.errorCount('db'), 0);
  }));

test('btrfs: a reset can kill the writers of a paused volume', () =>
  TestDisk.with('btrfs', 'nodatacow', async (on) => {
    await on.disk.make('db', 8 * mebibyte);
    const point = await on.mount('db');
    run('btrfs', 'subvolume', 'snapshot', on.root, join(on.root, 'snapshot'));
    on.fill(64 * mebibyte);
    await until('it is paused', () => isPaused(on.fileOf('db')));
    const writer = spawn('sh', ['-c', 'while echo > "$1"; do :; done', 'sh', join(point, 'file')]);
    await until('the writer waits', () => readFileSync(`/proc/${writer.pid}/stat`, 'utf8').includes(') D '));
    writer.kill('SIGKILL');
    await until('it has ended', () => {
      thawPausedVolumes(join(on.root, 'volumes'));
      return writer.signalCode;
    });
  }));

test('ext4: no guard runs, and a discard does not take the space of a raw block volume', () =>
  TestDisk.with('ext4', 'defaults', async (on) => {
    mkdirSync(join(on.root, 'volumes'));
    on.startAgent();
    await on.disk.make('db', 8 * mebibyte);
    await on.disk.make('block.raw', dataBytes);
    await on.mount('db');
    run('mkfs.ext4', '-q', '-E', 'discard,assume_storage_prezeroed=1', await on.mount('block.raw'));
    assert.ok(statSync(on.fileOf('block.raw')).blocks * 512 >= dataBytes);
    assert.equal([await states(on), existsSync(join(on.root, 'volumes.guard.json'))], [['good'], false]);
  }));

test.run();

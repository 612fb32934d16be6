/** Volumes bypass the node's page cache, and lose no acknowledged write when their disk is full. */
import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import * as assert from 'uvu/assert';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { attributeOf, devicesOf } from '../../../src/storage/capture/devices.ts';
import { hasStrictLimit, limitPageCache } from '../../../src/storage/local/page-cache.ts';
import { suite } from '../../support/uvu.ts';
import { mebibyte, run, TestDisk } from './test-disk.ts';

const test = suite('direct I/O');
const signal = new AbortController().signal;
/** From this size on, a volume has blocks of 4 KiB. */
const volumeBytes = 512 * mebibyte;

const modesOf = (file: string) => devicesOf(file).map((device) => attributeOf(device, 'loop/dio'));
const cachedBytes = (file: string) => Number(run('fincore', '--bytes', '--noheadings', '--output', 'RES', file));

function write(path: string, data: Buffer, ...operands: string[]): boolean {
  const args = [`of=${path}`, 'bs=1M', 'iflag=fullblock', 'conv=notrunc,fsync', ...operands];
  return spawnSync('dd', args, { input: data }).status === 0;
}

async function withVolume(on: TestDisk): Promise<string> {
  on.startAgent();
  await on.disk.make('db', volumeBytes);
  return join(await on.mount('db'), 'table');
}

for (const type of ['ext4', 'xfs', 'btrfs'] as const) {
  for (const sectorBytes of [512, 4_096]) {
    const disk = { mebibytes: 768, sectorBytes };

    test(`${type}, sectors of ${sectorBytes} bytes: writes are cached once, and each snapshot has the last`, () =>
      TestDisk.with(
        type,
        'defaults',
        async (on) => {
          const table = await withVolume(on);
          const before = cachedBytes(on.fileOf('db'));
          assert.ok(write(table, randomBytes(16 * mebibyte)));
          assert.ok(cachedBytes(on.fileOf('db')) < before + mebibyte);

          // A snapshot reads through the cache, which the next write must not leave stale.
          for (let round = 0; round < 2; round++) {
            const data = randomBytes(4 * mebibyte);
            assert.ok(write(table, data));
            const [snapshot, found] = [await on.disk.snapshots.take('db', signal), join(on.root, 'found')];
            run('debugfs', '-R', `dump table ${found}`, snapshot);
            assert.ok(readFileSync(found).subarray(0, data.length).equals(data));
          }
        },
        disk,
      ));
  }

  test(`${type}: a write of which only a part has space is not acknowledged`, () =>
    TestDisk.with(type, 'defaults', async (on) => {
      const count = 16;
      await on.disk.make('block.raw', count * mebibyte);
      const [device, file] = [await on.mount('block.raw'), on.fileOf('block.raw')];
      const offsets = Array.from({ length: count }, (_, index) => index * mebibyte);

      // A volume has no such holes. They stand for blocks that a snapshot of the disk shares.
      for (const at of offsets) run('fallocate', '--punch-hole', '--offset', String(at + mebibyte / 4), '--length', '768K', file);
      on.fill();
      const data = randomBytes(mebibyte);
      const acknowledged = offsets.filter((at) => write(device, data, `seek=${at / mebibyte}`, 'oflag=direct'));

      const stored = readFileSync(file);
      assert.ok(acknowledged.length < count);
      assert.equal(
        acknowledged.filter((at) => !stored.subarray(at, at + mebibyte).equals(data)),
        [],
      );
    }));
}

test('on sectors of 4 KiB, a raw block volume keeps its sectors, and a volume with smaller blocks still mounts', () =>
  TestDisk.with(
    'ext4',
    'defaults',
    async (on) => {
      await on.disk.make('block.raw', mebibyte);
      await on.disk.make('small', 16 * mebibyte);
      const paths = [await on.mount('block.raw'), join(await on.mount('small'), 'table')];

      for (const path of paths) assert.ok(write(path, randomBytes(512), 'oflag=direct', 'bs=512'), path);
    },
    { sectorBytes: 4_096 },
  ));

test('on sectors of 4 KiB, a small volume gets direct I/O, and a buffered one that reflinks may share writes single pages', () =>
  TestDisk.with(
    'xfs',
    'defaults',
    async (on) => {
      const writesPages = (file: string) => devicesOf(file).map((device) => attributeOf(device, 'queue/max_sectors_kb') === '4');
      await on.disk.make('block.raw', mebibyte);
      await on.mount('block.raw');
      assert.equal([modesOf(on.fileOf('block.raw')), writesPages(on.fileOf('block.raw'))], [['0'], [true]]);
      const [device] = devicesOf(on.fileOf('block.raw'));
      await on.unmountAll();

      try {
        await on.disk.make('small', 32 * mebibyte);
        await on.mount('small');
        assert.equal([modesOf(on.fileOf('small')), writesPages(on.fileOf('small'))], [['1'], [false]]);
      } finally {
        // Another test may have got the device first.
        writeFileSync(`/sys/block/${device}/queue/max_sectors_kb`, attributeOf(device!, 'queue/max_hw_sectors_kb'));
      }
    },
    { sectorBytes: 4_096 },
  ));

test('on a kernel that stalls buffered devices, only a buffered volume journals its data, and its snapshot has the last write', () =>
  TestDisk.with(
    'ext4',
    'defaults',
    async (on) => {
      const journalsData = (point: string) =>
        run('findmnt', '--noheadings', '--output', 'OPTIONS', point).includes('data=journal');
      const sizes = { small: 16, moved: 256, tiny: 1, direct: 64, chosen: 16 };
      for (const [name, mebibytes] of Object.entries(sizes)) await on.disk.make(name, mebibytes * mebibyte);
      // As a disk with smaller sectors has created it.
      run('mkfs.ext4', '-q', '-F', '-b', '1024', '-E', 'nodiscard', on.fileOf('moved'));

      const journaling: string[] = [];
      for (const name of Object.keys(sizes)) {
        const point = await on.mount(name, name, name === 'chosen' ? ['data=ordered'] : []);
        if (!journalsData(point)) continue;
        journaling.push(name);

        const data = randomBytes(4 * mebibyte);
        assert.ok(write(join(point, 'table'), data, 'oflag=direct'));
        const [snapshot, found] = [await on.disk.snapshots.take(name, signal), join(on.root, 'found')];
        run('debugfs', '-R', `dump table ${found}`, snapshot);
        assert.ok(readFileSync(found).equals(data));
      }
      assert.equal(journaling, ['small', 'moved']);
      assert.is(hasStrictLimit(), existsSync(`/sys/block/${devicesOf(on.fileOf('small'))[0]}/bdi/strict_limit`));
    },
    { mebibytes: 768, sectorBytes: 4_096, stallsBufferedDevices: true },
  ));

test('on a disk that needs stable pages, a volume keeps its pages stable, and a raw one stays buffered', () =>
  TestDisk.with('ext4', 'defaults', async (on) => {
    const settingOf = (device: string) => `/sys/block/${basename(device)}/queue/stable_writes`;
    const settings = [settingOf(run('findmnt', '--noheadings', '--output', 'SOURCE', on.root).trim())];
    writeFileSync(settings[0]!, '1');
    try {
      await on.disk.make('db', 128 * mebibyte);
      await on.disk.make('block.raw', mebibyte);
      await on.mount('db');
      await on.mount('block.raw');
      settings.push(...devicesOf(on.fileOf('db')).map(settingOf));

      assert.is(readFileSync(settings[1]!, 'utf8'), '1\n');
      assert.equal([modesOf(on.fileOf('db')), modesOf(on.fileOf('block.raw'))], [['1'], ['0']]);
    } finally {
      // A loop device may keep it for its next user.
      for (const setting of settings) writeFileSync(setting, '0');
    }
  }));

test('a volume that an earlier release has mounted gets direct I/O at its next mount', () =>
  TestDisk.with('ext4', 'defaults', async (on) => {
    await on.disk.make('db', 16 * mebibyte);
    const [file, earlier, data] = [on.fileOf('db'), join(on.root, 'earlier'), randomBytes(mebibyte)];
    mkdirSync(earlier);
    run('mount', '-o', 'loop', file, earlier);
    writeFileSync(join(earlier, 'table'), data);
    const before = modesOf(file);

    // The old pod still runs, so the device is switched while it has unsynced writes.
    const table = join(await on.mount('db').finally(() => run('umount', earlier)), 'table');
    assert.equal([before, modesOf(file)], [['0'], ['1']]);
    await on.unmountAll();
    await on.mount('db');
    assert.ok(readFileSync(table).equals(data));
  }));

test('a file with the checksums of btrfs keeps the cache', () =>
  TestDisk.with('btrfs', 'defaults', async (on) => {
    const file = join(on.root, 'older.raw');
    writeFileSync(file, Buffer.alloc(mebibyte));
    const device = run('losetup', '--find', '--show', file).trim();

    try {
      await limitPageCache(on.executor, file, silentLogger);
      assert.equal(modesOf(file), ['0']);
    } finally {
      run('losetup', '--detach', device);
    }
  }));

test.run();

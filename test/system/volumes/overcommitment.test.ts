/** Volumes that are larger than their share of the disk: how they look to pods, and what a full disk does to them. */
import { execFile, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, rmSync, statfsSync, statSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import * as assert from 'uvu/assert';
import { namedArguments, perlProgram } from '../../../src/host/linux/perl/programs.ts';
import { callNumbers, namedCalls } from '../../../src/host/linux/perl/system-call-table.ts';
import { pausedVolumes } from '../../../src/storage/local/disk-guard.ts';
import { limitFreeSpace } from '../../../src/storage/local/volume-space.ts';
import { isLongForm } from '../../support/long-form.ts';
import { suite } from '../../support/uvu.ts';
import { until } from '../agent/support/agent-lab.ts';
import { mebibyte, run, TestDisk } from './test-disk.ts';

const test = suite('overcommitted volumes');
const gibibyte = 2 ** 30;
const start = promisify(execFile);

/** The disks are sparse, and most of their space is only ever allocated. */
const withDisk = (gibibytes: number, body: (on: TestDisk) => Promise<void>, type: 'ext4' | 'xfs' = 'ext4') =>
  TestDisk.with(type, 'defaults', body, { mebibytes: gibibytes * 1_024 });

async function mountNew(on: TestDisk, count: number, gibibytes: number): Promise<string[]> {
  const points: string[] = [];
  for (let index = 0; index < count; index++) {
    await on.disk.make(`v${index}`, gibibytes * gibibyte);
    points.push(await on.mount(`v${index}`));
  }
  return points;
}

function availableOf(point: string): number {
  const { bavail, bsize } = statfsSync(point);
  return bavail * bsize;
}

/** As Elasticsearch computes it, which is never less than what `df` prints. */
function fullnessOf(point: string): number {
  const { bavail, blocks } = statfsSync(point);
  return 1 - bavail / blocks;
}

const overcommitted = (on: TestDisk) => on.disk.space.list().filter(({ isOvercommitted }) => isOvercommitted).length;
const allocate = (point: string, bytes: number) => start('fallocate', ['--length', String(bytes), join(point, 'large')]);

test('empty volumes look empty from their mount on, and take a large file at once', () =>
  withDisk(200, async (on) => {
    on.startAgent();
    const points = await mountNew(on, isLongForm ? 30 : 5, 100);
    await until('the first, which had its whole size, has made way', () => overcommitted(on) === points.length);
    for (const point of points) assert.ok(fullnessOf(point) < 0.02, `${point} is ${fullnessOf(point)} full`);

    await allocate(points[0]!, 90 * gibibyte);
    await until('the disk has allocated the file', () => statSync(on.fileOf('v0')).blocks * 512 > 90 * gibibyte);
    // The file leaves about 95 GiB, of which each volume's inode tables and journal take over 2 GiB.
    const left = availableOf(points[1]!) / gibibyte;
    assert.ok(left > 90 - 2.5 * points.length, `another volume has ${left} GiB`);

    rmSync(join(points[0]!, 'large'));
    await until('the disk has the space again', () => statSync(on.fileOf('v0')).blocks * 512 < 45 * gibibyte);
  }));

test('a volume that had only its share looks empty too, but no writer gets more than the disk has', () =>
  withDisk(4, async (on) => {
    const [point = '', other = ''] = await mountNew(on, 2, 3);
    const holder = join(on.root, 'volumes.held', 'v0.ext4');
    // As the guard of 1.3.0 calls it, after apt has replaced the file.
    run('perl', perlProgram('volume-space.pl'), 'withhold', on.fileOf('v0'), holder, '0', ...callNumbers('fallocate'));
    assert.ok(fullnessOf(point) > 0.85);

    on.startAgent();
    await until('it looks empty', () => fullnessOf(point) < 0.2);
    await allocate(other, 2 * gibibyte);
    await until('the other volume has less', () => availableOf(point) < 1.5 * gibibyte);
    await on.stopAgent();
    assert.is.not(spawnSync('fallocate', ['--length', '2G', join(point, 'large')]).status, 0);
  }));

test('a low disk ends overcommitment without refusing a small writer, and room brings it back', () =>
  withDisk(4, async (on) => {
    on.startAgent();
    const points = await mountNew(on, 2, 3);
    let isWriting = true;
    const writes = (async () => {
      while (isWriting) await start('dd', ['if=/dev/zero', `of=${points[0]}/small`, 'bs=1M', 'count=4', 'conv=fsync']);
    })().catch((error) => error);

    on.fill(400 * mebibyte);
    await until('no volume is overcommitted', () => overcommitted(on) === 0);
    on.free();
    await until('all look empty again', () => points.every((point) => fullnessOf(point) < 0.2));
    isWriting = false;
    assert.is(await writes, undefined);
  }));

test('a limit that was measured before the overcommitment ended refuses no writer', () =>
  withDisk(4, async (on) => {
    const [point = ''] = await mountNew(on, 2, 3);
    const measured = on.disk.space.list().find(({ handle }) => handle === 'v0')!;
    const values = { file: measured.file, held: measured.holder, bytes: 64 * mebibyte, ...namedCalls('fallocate'), max: 0 };
    run('perl', perlProgram('volume-space.pl'), 'withhold', ...namedArguments(values));

    limitFreeSpace(measured, 512 * mebibyte);
    writeFileSync(join(point, 'small'), Buffer.alloc(mebibyte), { flush: true });
    assert.is(statSync(join(point, 'small')).size, mebibyte);
  }));

for (const type of ['ext4', 'xfs'] as const) {
  test(`${type}: another program takes the whole disk at once while no agent runs, and no acknowledged write is lost`, () =>
    withDisk(
      4,
      async (on) => {
        const [point = ''] = await mountNew(on, 2, 3);
        assert.is(overcommitted(on), 2);
        const acknowledged = new Map<string, Buffer>();
        const write = async (name: string) => {
          const data = randomBytes(256 << 10);
          await using file = await open(join(point, name), 'w');
          await file.writeFile(data);
          await file.sync();
          acknowledged.set(name, data);
        };

        await write('before');
        const others = join(on.root, 'others');
        mkdirSync(others);
        // A request for more than there is takes nothing on XFS.
        const script = 'fallocate --length "$1" "$0"; ! cat /dev/zero >> "$0"';
        const filled = start('sh', ['-c', script, join(others, 'all'), String(availableOf(on.root) - 16 * mebibyte)]);
        // These may fail, until the guard has reacted.
        for (let index = 0; index < 40; index++) await write(`during-${index}`).catch(() => undefined);
        await filled;
        await until('the guard has ended overcommitment', () => overcommitted(on) === 0);
        on.fill();
        await write('after');

        assert.is(on.errorCount('v0'), 0);
        await on.unmountAll();
        on.free();
        run('e2fsck', '-fn', on.fileOf('v0'));
        await on.mount('v0');
        for (const [name, data] of acknowledged) assert.ok(readFileSync(join(point, name)).equals(data), name);
      },
      type,
    ));
}

test('fast writers in many volumes get "no space left", and leave the floor free', () =>
  withDisk(4, async (on) => {
    on.fill(2_560 * mebibyte);
    on.startAgent();
    const points = await mountNew(on, 4, 3);
    assert.is(overcommitted(on), 4);

    const flags = ['bs=4M', 'conv=fsync'];
    const ends = points.map((point) => start('dd', ['if=/dev/zero', `of=${point}/fill`, ...flags]).catch(({ stderr }) => stderr));
    for (const output of await Promise.all(ends)) assert.match(output, /No space left on device/);
    await until('no volume is overcommitted', () => overcommitted(on) === 0);
    assert.ok((await on.disk.space.free()) > -16 * mebibyte);
    for (const [index, point] of points.entries()) {
      run('sync', '-f', point);
      assert.is(on.errorCount(`v${index}`), 0);
    }
  }));

test('a volume whose preallocated files the disk cannot hold is paused before the disk is full, and the others go on', () =>
  withDisk(4, async (on) => {
    const [greedy = '', other = ''] = await mountNew(on, 2, 3);
    await allocate(greedy, 2 * gibibyte);
    on.fill(100 * mebibyte);
    await until('the other has its share', () => overcommitted(on) === 1);
    // It has returned some space.
    on.fill(90 * mebibyte);
    const paused = () => pausedVolumes(join(on.root, 'volumes'));
    await until('only that one is paused', () => paused().join() === 'v0.ext4' && overcommitted(on) === 1);
    writeFileSync(join(other, 'small'), randomBytes(mebibyte), { flush: true });

    on.free();
    await until('it is resumed', () => paused().length === 0);
    writeFileSync(join(greedy, 'large'), randomBytes(mebibyte), { flush: true, flag: 'r+' });
  }));

test('an unmounted volume keeps the space of its preallocated files, so it mounts on a full disk', () =>
  withDisk(4, async (on) => {
    const [point = ''] = await mountNew(on, 1, 3);
    assert.is(overcommitted(on), 1);

    // So the file's blocks are not among those that the disk has allocated in advance.
    const before = join(point, 'before');
    run('fallocate', '--length', '1G', before);
    await allocate(point, 128 * mebibyte);
    rmSync(before);
    run('sync', '-f', point);
    await on.unmountAll();

    const { bfree, bsize } = statfsSync(on.root);
    run('fallocate', '--length', String(bfree * bsize - 24 * mebibyte), join(on.root, 'other'));
    rmSync(join(await on.mount('v0'), 'large'));
  }));

test('a trim erases deleted files and nothing else, while a program allocates most of the volume again and again', () =>
  withDisk(4, async (on) => {
    const [point = ''] = await mountNew(on, 1, 1);
    const files = Array.from({ length: 600 }, (_, index) => ({ path: join(point, `f${index}`), data: randomBytes(16 << 10) }));
    const deleted = randomBytes(16 << 10).fill('deleted ');
    for (const { path, data } of files) {
      writeFileSync(path, data, { flush: true });
      writeFileSync(`${path}.old`, deleted, { flush: true });
    }
    for (const { path } of files) rmSync(`${path}.old`);

    const held = join(on.root, 'volumes.held', 'v0.ext4');
    const values = { file: on.fileOf('v0'), held, bytes: 2 ** 48, ...namedCalls('fallocate'), max: 0, low: 0 };
    let isTrimming = true;
    const trim = () => start('perl', [perlProgram('volume-space.pl'), 'lend', ...namedArguments(values, ['trim'])]);
    const trimmed = trim().finally(() => {
      isTrimming = false;
    });
    while (isTrimming) await allocate(point, 900 * mebibyte).then(() => rmSync(join(point, 'large')));
    await trimmed;
    await trim();

    assert.is(overcommitted(on), 0);
    assert.ok(statSync(on.fileOf('v0')).blocks * 512 >= gibibyte, 'all of it is allocated again');
    await on.unmountAll();
    assert.is(spawnSync('grep', ['-qzF', 'deleted deleted', on.fileOf('v0')]).status, 1);
    run('e2fsck', '-fn', on.fileOf('v0'));
    await on.mount('v0');
    for (const { path, data } of files) assert.ok(readFileSync(path).equals(data), path);
  }));

test.run();

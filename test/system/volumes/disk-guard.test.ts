/** The guard takes an overcommitted volume through its states, however and whenever its disk fills. */
import { execFile, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, rmSync, statfsSync, statSync, writeFileSync } from 'node:fs';
import { open, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import * as assert from 'uvu/assert';
import { decodeExtents } from '../../../src/backup/volumes/extent-stream.ts';
import { examineVolumeDisk } from '../../../src/doctor/volume-disk.ts';
import { callNumbers } from '../../../src/host/linux/perl/system-call-table.ts';
import { DetachedProcess } from '../../../src/host/linux/processes/detached-process.ts';
import { openImages } from '../../../src/images/parts.ts';
import { errorCode } from '../../../src/lib/errors.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { isPaused } from '../../../src/storage/capture/pause-marker.ts';
import { installedAgentOptions } from '../../support/installed-defaults.ts';
import { isLongForm } from '../../support/long-form.ts';
import { suite } from '../../support/uvu.ts';
import { until } from '../agent/support/agent-lab.ts';
import { entry, image, layer } from '../images/image-fixtures.ts';
import { TestRegistry } from '../images/test-registry.ts';
import { mebibyte, run, TestDisk } from './test-disk.ts';

const test = suite('disk guard');
const gibibyte = 2 ** 30;
const start = promisify(execFile);
const signal = new AbortController().signal;
/** Below the guard's threshold, and above the floor of volumes. */
const lowBytes = 100 * mebibyte;

const isOvercommitted = (on: TestDisk) => on.disk.space.list().some((volume) => volume.isOvercommitted);
const paused = (on: TestDisk) => until('it is paused', () => isPaused(on.fileOf('db')));
const allocated = (on: TestDisk) => until('it has its share', () => !isOvercommitted(on) && !isPaused(on.fileOf('db')));
const allocate = (file: string, bytes: number) => start('fallocate', ['--length', String(bytes), file]);

/** Takes all of the disk in one call, and then whatever becomes free. */
async function takeEverything(on: TestDisk): Promise<AsyncDisposable> {
  const script = `open my $file, '>>', shift or die; $| = 1; my $fallocate = shift;
    for (my $round = 0; ; select undef, undef, undef, 0.0001) {
      for my $bytes (1 << 32, 1 << 26, 1 << 20, 4096) { 1 while syscall($fallocate + 0, fileno $file, 0, 0 + -s $file, 0 + $bytes) == 0 }
      print "full\\n" unless $round++;
    }`;
  const file = join(on.root, 'everything');
  const child = spawn('perl', ['-e', script, file, ...callNumbers('fallocate')], { stdio: ['ignore', 'pipe', 'inherit'] });
  await once(child.stdout, 'data');

  return {
    async [Symbol.asyncDispose]() {
      child.kill();
      await once(child, 'exit');
      rmSync(file);
    },
  };
}

/** Appends a line each millisecond, without a sync, and goes on if one is refused. */
async function keepAppending(file: string): Promise<AsyncDisposable> {
  const script = `open my $file, '>>', shift or die; syswrite STDOUT, "open\\n";
    for (;; select undef, undef, undef, 0.001) { syswrite $file, "line\\n" }`;
  const child = spawn('perl', ['-e', script, file], { stdio: ['ignore', 'pipe', 'inherit'] });
  await once(child.stdout, 'data');

  return {
    async [Symbol.asyncDispose]() {
      child.kill();
      await once(child, 'exit');
    },
  };
}

/** Holds the volume's lock as a capture does. At the end it runs `last`, and releases the lock. */
async function holdLock(on: TestDisk, last = ':'): Promise<() => Promise<unknown>> {
  const child = spawn('flock', [on.fileOf('db'), 'sh', '-c', `echo; read line; ${last}`]);
  await once(child.stdout, 'data');
  return () => {
    child.stdin.end();
    return once(child, 'exit');
  };
}

const heldFileOf = (on: TestDisk) => join(on.root, 'volumes.held', 'db.ext4');

/** Holds the opposite lock on the balloon until somebody waits for this one: a flush for READ, a release for WRITE. */
async function blockUntilRequested(on: TestDisk, lock: 'READ' | 'WRITE', act = async () => {}): Promise<void> {
  const held = heldFileOf(on);
  const waiter = new RegExp(`-> FLOCK +ADVISORY +${lock} \\d+ 07:\\w+:${statSync(held).ino} `);
  const child = spawn('flock', [lock === 'READ' ? '--exclusive' : '--shared', held, 'sh', '-c', 'echo; read line']);
  await once(child.stdout, 'data');

  const acted = act();
  try {
    await until(`a ${lock} lock is requested`, () => waiter.test(readFileSync('/proc/locks', 'utf8')));
  } finally {
    child.stdin.end();
    await Promise.all([acted, once(child, 'exit')]);
  }
}

async function assertBeginsWith(file: string, data: Buffer): Promise<void> {
  await using handle = await open(file);
  assert.ok((await handle.read(Buffer.alloc(data.length))).buffer.equals(data), file);
}

/** The files have this content on the disk, in a file system without errors. */
async function assertStored(on: TestDisk, files: Map<string, Buffer>): Promise<void> {
  on.free();
  await until('it is not paused', () => !isPaused(on.fileOf('db')));
  assert.is(on.errorCount('db'), 0);
  await on.unmountAll();
  run('e2fsck', '-fn', on.fileOf('db'));

  await on.mount('db');
  for (const [file, data] of files) await assertBeginsWith(file, data);
}

/** The first run frees the balloon, which is an orphan in a copy. */
function checkCopy(copy: string): void {
  run('e2fsck', '-p', copy);
  run('e2fsck', '-fn', copy);
}

/** Writes small files until it is stopped. None may be refused. */
function keepWriting(point: string): Disposable & { stop(): Promise<Map<string, Buffer>> } {
  const files = new Map<string, Buffer>();
  let isWriting = true;
  const failure = (async () => {
    for (let count = 0; isWriting; count++) {
      const [file, data] = [join(point, `f${count % 64}`), randomBytes(16 << 10)];
      await writeFile(file, data, { flush: count % 2 === 0 });
      files.set(file, data);
    }
  })().catch((error) => error);

  const end = () => {
    isWriting = false;
    return failure;
  };
  const stop = async () => {
    assert.is(await end(), undefined);
    return files;
  };
  // A failed test may leave the volume paused, so this does not wait.
  return { stop, [Symbol.dispose]: () => void end() };
}

for (const type of ['ext4', 'xfs'] as const) {
  const withVolume = (body: (on: TestDisk, point: string) => Promise<void>) => () =>
    TestDisk.with(
      type,
      'defaults',
      async (on) => {
        await on.disk.make('db', 3 * gibibyte);
        const point = await on.mount('db');
        assert.ok(isOvercommitted(on));
        await body(on, point);
      },
      { mebibytes: 4_096 },
    );
  const longTest = isLongForm ? test : () => undefined;
  const testOfExt4 = type === 'ext4' ? test : longTest;

  test(`${type}: a program takes every block that becomes free, and unsynced writes are stored all the same`, async () => {
    let syncError: unknown;
    const attempt = withVolume(async (on, point) => {
      const files = new Map([
        [join(point, 'preallocated'), randomBytes(8 * mebibyte)],
        // More than the blocks that ext4 keeps for its metadata.
        [join(point, 'appended'), randomBytes(48 * mebibyte)],
      ]);
      // So the file's blocks are not among those that the disk has allocated in advance.
      await allocate(join(point, 'before'), 512 * mebibyte);
      await allocate(join(point, 'preallocated'), 8 * mebibyte);
      rmSync(join(point, 'before'));
      run('sync', '-f', point);
      for (const [file, data] of files) writeFileSync(file, data, { flag: file.endsWith('appended') ? 'a' : 'r+' });

      {
        await using _logger = await keepAppending(join(point, 'log'));
        await using _ = await takeEverything(on);
        await allocated(on);
        syncError = await start('sync', ['-f', point]).then(
          () => undefined,
          (error) => error,
        );
      }
      if (!syncError) await assertStored(on, files);
    });

    await attempt();
    // Any program on the host can start writeback before the guard has acted, as sync(2) does. Those writes fail.
    if (syncError) await attempt();
    assert.is(syncError, undefined);
  });

  testOfExt4(
    `${type}: unsynced writes that its allocated space could not protect are written back while the disk has room`,
    withVolume(async (on, point) => {
      const [file, data] = [join(point, 'upload'), randomBytes(160 * mebibyte)];
      const counter = `/sys/fs/ext4/${on.disk.space.list()[0]?.loop}/delayed_allocation_blocks`;
      writeFileSync(file, data);
      await until('its blocks are allocated', () => Number(readFileSync(counter, 'utf8')) * 4_096 < 64 * mebibyte);

      assert.ok(isOvercommitted(on));
      await assertStored(on, new Map([[file, data]]));
    }),
  );

  testOfExt4(
    `${type}: a page cache whose size is unreadable is flushed`,
    withVolume(async (on) => {
      const counters = `/sys/fs/ext4/${on.disk.space.list()[0]?.loop}`;
      run('mount', '-t', 'tmpfs', 'tmpfs', counters);
      try {
        await blockUntilRequested(on, 'READ');
      } finally {
        run('umount', counters);
      }
    }),
  );

  testOfExt4(
    `${type}: a volume is released only after the guard has flushed it`,
    withVolume(async (on) => {
      await blockUntilRequested(on, 'WRITE', () => on.unmountAll());
      assert.not.ok(existsSync(heldFileOf(on)));
    }),
  );

  test(
    `${type}: a volume is paused on a disk without a free block, and resumes when there is space`,
    withVolume(async (on, point) => {
      const [file, data] = [join(point, 'large'), randomBytes(mebibyte)];
      await allocate(file, 2 * gibibyte);
      run('sync', '-f', point);

      let written: Promise<void>;
      {
        await using _ = await takeEverything(on);
        await paused(on);
        written = writeFile(file, data, { flag: 'r+' });
        assert.is((await examineVolumeDisk(on.root))[0]?.state, 'problem');
      }
      await written;
      await until(
        'the tmpfs of its marker is gone',
        () => statSync(join(on.root, 'volumes.paused')).dev === statSync(on.root).dev,
      );
      await assertStored(on, new Map([[file, data]]));
    }),
  );

  test(
    `${type}: a volume that is paused while a capture has its lock gets its share afterwards, with the disk still low`,
    withVolume(async (on, point) => {
      using writer = keepWriting(point);
      const release = await holdLock(on);
      on.fill(lowBytes);
      await paused(on);

      await release();
      await allocated(on);
      await assertStored(on, await writer.stop());
    }),
  );

  testOfExt4(
    `${type}: also if the holder of the lock waits for the thaw`,
    withVolume(async (on, point) => {
      const release = await holdLock(on, `echo > ${point}/by-holder`);
      on.fill(lowBytes);
      await paused(on);

      await release();
      await allocated(on);
      await assertStored(on, new Map([[join(point, 'by-holder'), Buffer.from('\n')]]));
    }),
  );

  testOfExt4(
    `${type}: a volume that the guard of 1.3.0 has paused is taken over`,
    withVolume(async (on, point) => {
      const markers = join(on.root, 'volumes.paused');
      const guard = new DetachedProcess({ executor: on.executor, file: join(on.root, 'volumes.guard.json') });
      await guard.end('SIGKILL');
      mkdirSync(join(markers, 'db.ext4'));
      run('fsfreeze', '--freeze', point);
      on.fill(lowBytes);

      on.startAgent();
      await allocated(on);
      await writeFile(join(point, 'after'), 'data', { flush: true });
    }),
  );

  testOfExt4(
    `${type}: a volume mounts although the disk cannot hold what its files have preallocated`,
    withVolume(async (on, point) => {
      const [file, data] = [join(point, 'large'), randomBytes(mebibyte)];
      await allocate(file, 2 * gibibyte);
      await writeFile(file, data, { flag: 'r+' });
      await start('fallocate', ['--keep-size', '--length', '2500M', file]);
      on.fill(lowBytes);
      await paused(on);
      await on.unmountAll();

      await on.mount('db');
      await assertBeginsWith(file, data);
      assert.is(statSync(file).size, 2 * gibibyte);
      rmSync(file);
    }),
  );

  for (const withAgent of [true, false]) {
    longTest(
      `${type}: the disk fills slowly ${withAgent ? 'with' : 'without'} an agent, and no small write is refused`,
      withVolume(async (on, point) => {
        if (withAgent) on.startAgent();
        using writer = keepWriting(point);
        for (let left = statfsSync(on.root).bavail * 4_096; left > lowBytes; left -= 64 * mebibyte) on.fill(left);
        // A disk that is full before the guard has acted has no share to give, and writers then get ENOSPC.
        on.fill(lowBytes);
        await allocated(on);
        on.fill();
        await assertStored(on, await writer.stop());
      }),
    );
  }

  longTest(
    `${type}: the disk fills during a pull, which fails, and no small write is refused`,
    withVolume(async (on, point) => {
      const registry = new TestRegistry();
      await registry.start();
      await using _ = { [Symbol.asyncDispose]: () => registry.stop() };
      registry.add('large', image([layer(entry('large', 'x'.repeat(200 * mebibyte)))]));
      const settings = { ...installedAgentOptions(), insecureRegistries: [registry.host], dataDir: on.root, apiSocket: '' };
      const { images } = await openImages({ ...settings, executor: on.executor, logger: silentLogger, clock: systemClock });
      on.startAgent();
      using writer = keepWriting(point);

      // The first blob is the image's config. The pull has checked its size by the second.
      registry.before = () => {
        if (registry.count('blobs/') === 2) on.fill(lowBytes);
        return false;
      };
      assert.is(await images.pull(`${registry.host}/team/app:large`, undefined, signal).catch(errorCode), 'ImageSpace');
      await allocated(on);
      await assertStored(on, await writer.stop());
    }),
  );

  /** Each makes a copy of the volume's file, outside the disk that fills. */
  const captures = {
    async backup(on: TestDisk, copy: string) {
      await using handle = await open(copy, 'w');
      await handle.truncate(3 * gibibyte);
      const onOutput = async (extents: AsyncIterable<Buffer>) => {
        await decodeExtents(extents, async ({ data, offset }) => void (await handle.write(data, 0, data.length, offset)));
      };
      await on.disk.snapshots.capture(['db'], { type: 'stream' }, signal, { onOutput });
    },
    async snapshot(on: TestDisk, copy: string) {
      await start('cp', ['--sparse=always', await on.disk.snapshots.take('db', signal), copy]);
    },
  };

  for (const [name, capture] of Object.entries(captures)) {
    (name === 'backup' ? testOfExt4 : longTest)(
      `${type}: a ${name} that the guard interrupts starts over, and has the volume's files`,
      withVolume(async (on, point) => {
        const [copy, data] = [join(on.root, '..', 'copy'), randomBytes(4 * mebibyte)];
        writeFileSync(join(point, 'table'), data);
        using writer = keepWriting(point);
        const release = await holdLock(on);
        const captured = capture(on, copy);

        on.fill(lowBytes + 40 * mebibyte);
        await paused(on);
        await release();
        await captured;
        await allocated(on);

        checkCopy(copy);
        run('debugfs', '-R', `dump table ${copy}.table`, copy);
        assert.ok(readFileSync(`${copy}.table`).equals(data));
        await assertStored(on, await writer.stop());
      }),
    );

    longTest(
      `${type}: a program takes the whole disk during a ${name}, and the volume loses nothing that it had accepted`,
      withVolume(async (on, point) => {
        const files = new Map([[join(point, 'table'), randomBytes(32 * mebibyte)]]);
        for (const [file, data] of files) writeFileSync(file, data, { flush: true });
        const copy = join(on.root, '..', 'copy');
        const outcome = capture(on, copy).catch((error) => error);

        {
          await using _ = await takeEverything(on);
          // It may fail, since its spool has no space.
          if (!(await outcome)) checkCopy(copy);
          await allocated(on);
        }
        await assertStored(on, files);
      }),
    );
  }
}

test.run();

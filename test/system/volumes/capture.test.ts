/** A capture holds one moment of real volumes, whatever happens to them meanwhile, and never leaves one frozen. */
import { spawn, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import {
  closeSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { getPriority, tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { Extent } from '../../../src/backup/volumes/extents.ts';
import { directRunner } from '../../../src/host/linux/file-systems/copy-on-write.ts';
import { errorCode, tolerating } from '../../../src/lib/errors.ts';
import { capture } from '../../../src/storage/capture/capture.ts';
import { devicesOf } from '../../../src/storage/capture/devices.ts';
import { Freezer } from '../../../src/storage/capture/freezer.ts';
import { queueTurn } from '../../../src/storage/capture/run-capture.ts';
import { whyNoTracking } from '../../../src/storage/capture/write-tracker.ts';
import { DiskSnapshots, type DiskSnapshotsOptions } from '../../../src/storage/local/disk-snapshots.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';
import { until } from '../agent/support/agent-lab.ts';
import { mebibyte, run, TestDisk } from './test-disk.ts';

const scratch = mkdtempSync(join(tmpdir(), 'ktk-capture-'));
test.after(() => rmSync(scratch, { recursive: true }));

const ledgerPages = 2_048;
const ledgerBytes = ledgerPages * 4_096;
const onExt4 = (work: (on: TestDisk) => Promise<void>) => () => TestDisk.with('ext4', 'defaults', work);

/** Captures into files. `disturb` runs after each chunk that a sink receives. */
async function captured(on: TestDisk, handles: string[], disturb?: (chunk: Extent) => unknown, bytesMax = 2 ** 30) {
  const dir = mkdtempSync(join(scratch, 'images-'));
  const images = handles.map((handle) => join(dir, handle));
  const descriptors = images.map((image) => openSync(image, 'w'));
  const volumes = handles.map((handle, index) => {
    const patch = async ({ offset, data }: Extent) => void writeSync(descriptors[index]!, data, 0, data.length, offset);
    const chunk = async (extent: Extent) => {
      await patch(extent);
      await disturb?.(extent);
    };
    return { file: on.fileOf(handle), content: on.fileOf(handle), sink: { fingerprintKey: '', chunk, patch } };
  });

  const result = await capture(volumes, { spool: { dir: scratch, bytesMax } }).finally(() =>
    descriptors.map((each) => closeSync(each)),
  );
  for (const [index, image] of images.entries()) truncateSync(image, result.sizes[index]);
  return { ...result, images };
}

/**
 * Mounts an image as a restored volume is mounted, and checks its file system. A mount on the host would be copied into the
 * namespaces that other suites create meanwhile. It would then stay, and show its old files at the next mount of that image.
 */
function fileIn(image: string, name: string): Buffer {
  if (image.endsWith('.raw')) return readFileSync(image);
  const point = join(scratch, 'mount');
  const copy = join(scratch, 'copy');
  mkdirSync(point, { recursive: true });

  // e2fsck insists on lost+found.
  const script = 'mount -o loop "$0" "$1"; mkdir -p "$1/lost+found"; cp "$1/$2" "$3"; umount "$1"';
  run('unshare', '--mount', 'sh', '-ec', script, image, point, name, copy);
  run('e2fsck', '-f', '-n', image);
  return readFileSync(copy);
}

/** The last number in a ledger, after checking that no earlier write is missing. */
function lastNumber(ledger: Buffer): number {
  const found = Array.from({ length: ledgerPages }, (_, page) => ledger.readUInt32LE(page * 4_096));
  const last = Math.max(...found);
  const expected = found.map(() => 0);
  for (let number = 1; number <= last; number++) expected[(number * 7_919) % ledgerPages] = number;
  assert.is(found.filter((number, page) => number !== expected[page]).length, 0, 'pages from another moment');
  return last;
}

/** Captures volumes while one process writes each number to all of them. */
async function capturedUnderWrites(on: TestDisk, sizes: Record<string, number>, pauseSeconds: number, disturb?: () => void) {
  const ledgers: string[] = [];
  for (const [handle, size] of Object.entries(sizes)) {
    await on.disk.make(handle, size * mebibyte);
    const point = await on.mount(handle);
    const ledger = handle.endsWith('.raw') ? point : join(point, 'ledger');
    if (ledger !== point) run('truncate', '--size', String(ledgerBytes), ledger);
    ledgers.push(ledger);
  }

  const program = join(import.meta.dirname, 'ledger-writer.pl');
  const writer = spawn('perl', [program, String(ledgerPages), String(pauseSeconds), ...ledgers], { stdio: 'inherit' });
  const exited = once(writer, 'exit');
  try {
    await until('it writes', () => readFileSync(ledgers.at(-1)!).readUInt32LE(((20 * 7_919) % ledgerPages) * 4_096) > 0);
    const result = await captured(on, Object.keys(sizes), disturb);
    const [first = 0, ...others] = result.images.map((image) => lastNumber(fileIn(image, 'ledger')));
    assert.ok(
      first >= 20 && others.every((other) => other === first || other === first - 1),
      `${first} and ${others} are one moment`,
    );
    return result;
  } finally {
    writer.kill();
    await exited;
  }
}

/** The helpers that a process has started for this command. */
function helpersOf(parent: number, command: string): { pid: number; argument: string }[] {
  const pids = readFileSync(`/proc/${parent}/task/${parent}/children`, 'utf8').split(' ').filter(Boolean);
  return pids.flatMap((pid) => {
    const args = tolerating(['ENOENT', 'ESRCH'], () => readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0')) ?? [];
    return args[2] === command ? [{ pid: Number(pid), argument: args[3]! }] : [];
  });
}

/** Writes a setting of this test's own trace instances. */
function setTracing(name: string, value: string): void {
  for (const { pid, argument } of helpersOf(process.pid, 'trace'))
    writeFileSync(`/proc/${pid}/cwd/kontiki-${argument}/${name}`, value);
}

test(
  'the volumes of a pod are captured at one moment while it writes',
  onExt4(async (on) => {
    assert.is(await whyNoTracking(), undefined);
    const { retries, untracked, spooledBytes } = await capturedUnderWrites(on, { wal: 24, data: 200 }, 0);
    assert.equal([retries, untracked, spooledBytes > 0], [[], undefined, true]);
  }),
);

test(
  'a raw block volume shares the moment of a file system',
  onExt4(async (on) => {
    await capturedUnderWrites(on, { 'wal.raw': 8, data: 24 }, 0);
  }),
);

test(
  'a raw block volume is captured between its writes',
  onExt4(async (on) => {
    await capturedUnderWrites(on, { 'disk.raw': 8 }, 0.002);
  }),
);

test('a capture has a higher priority only while writes are paused', async () => {
  const usual = getPriority();
  await using freezer = new Freezer();
  await freezer.during(() => assert.ok(getPriority() < usual));
  assert.is(getPriority(), usual);
});

test(
  'a capture takes a turn for each freeze and each change of its trace, but none to send data',
  onExt4(async (on) => {
    await on.disk.make('data', 24 * mebibyte);
    await on.mount('data');
    const steps: string[] = [];
    const note = (step: string) => void (steps.at(-1) === step || steps.push(step));
    const helpers = () => ['trace', 'freeze'].filter((command) => helpersOf(process.pid, command).length > 0).join('+');
    const takeTurn = async () => {
      note(`take ${helpers()}`);
      return { [Symbol.dispose]: () => note('end') };
    };

    const sink = { fingerprintKey: '', chunk: async () => note('send'), patch: async () => note('send') };
    const file = on.fileOf('data');
    await capture([{ file, content: file, sink }], { spool: { dir: scratch, bytesMax: 2 ** 30 }, takeTurn });
    const freeze = ['take trace+freeze', 'end', 'send'];
    assert.equal(steps, ['take ', 'end', ...freeze, ...freeze, 'take trace', 'end']);
  }),
);

test('turns follow one another, and one that hangs or is withdrawn blocks no other', async () => {
  const [clock, begun] = [new ManualClock(), [] as string[]];
  const [endFirst, , withdraw, endLast] = ['first', 'hung', 'withdrawn', 'last'].map((name) =>
    queueTurn(() => begun.push(name), clock),
  );
  const countAfter = (ms: number) => clock.advance(ms).then(() => begun.length);

  withdraw!();
  assert.is(await countAfter(1), 1);
  endFirst!();
  assert.equal([await countAfter(1_000), await countAfter(2_000)], [2, 4]);
  endLast!();
});

test('captures overlap by the data of a whole pod, and not on a nearly full disk', async () => {
  const fileOf = (handle: string) => join(scratch, handle);
  writeFileSync(fileOf('thin'), Buffer.alloc(70 * mebibyte, 1));
  truncateSync(fileOf('thin'), 2 ** 30);

  const mayOverlap = (handles: string[], spare: number) =>
    new DiskSnapshots({ executor: directRunner, fileOf, spareBytes: async () => spare } as DiskSnapshotsOptions).mayOverlap(
      handles,
    );
  assert.is(await mayOverlap(['thin'], 2 ** 40), process.availableMemory() >= 2 ** 30);
  assert.equal([await mayOverlap(['thin', 'thin'], 2 ** 40), await mayOverlap(['thin'], 2 ** 30)], [false, false]);
});

for (const type of ['ext4', 'xfs'] as const) {
  test(`${type}: when tracking keeps failing, the capture does without it`, () =>
    TestDisk.with(type, 'defaults', async (on) => {
      const { retries, untracked } = await capturedUnderWrites(on, { wal: 24, data: 24 }, 0.002, () =>
        setTracing('tracing_on', '0'),
      );
      assert.equal([retries.length, untracked !== undefined], [2, true]);
    }));
}

interface Scene {
  on: TestDisk;
  /** Changes the data that the capture has just read. */
  overwrite: () => void;
  table: string;
}

const disturbances: Record<
  string,
  { before?: (scene: Scene) => Promise<unknown>; during: (scene: Scene) => unknown; bytesMax?: number }
> = {
  'a gap in the trace': {
    during: ({ overwrite }) => {
      setTracing('tracing_on', '0');
      overwrite();
      setTracing('tracing_on', '1');
    },
  },
  'an overflow of the trace buffer': {
    during: ({ overwrite, table }) => {
      setTracing('buffer_size_kb', '4');
      overwrite();
      run('dd', 'if=/dev/zero', `of=${table}.other`, 'bs=1k', 'count=4000', 'oflag=direct');
    },
  },
  'a remount': {
    during: async ({ on, overwrite }) => {
      await on.unmountAll();
      await on.mount('db');
      overwrite();
    },
  },
  'a resize': {
    during: async ({ on, overwrite }) => {
      overwrite();
      await on.unmountAll();
      await on.disk.grow('db', 48 * mebibyte);
    },
  },
  'a pod that comes and goes': {
    before: ({ on }) => on.unmountAll(),
    during: async ({ on, overwrite }) => {
      await on.mount('db');
      overwrite();
      await on.unmountAll();
    },
  },
  'a full spool': { during: ({ overwrite }) => overwrite(), bytesMax: 32 << 10 },
};

for (const [name, { before, during, bytesMax }] of Object.entries(disturbances)) {
  test(
    `after ${name}, the attempt is discarded and the next has all writes`,
    onExt4(async (on) => {
      await on.disk.make('db', 24 * mebibyte);
      const table = join(await on.mount('db'), 'table');
      const old = randomBytes(mebibyte);
      const next = randomBytes(mebibyte);
      writeFileSync(table, old);
      const scene = { on, table, overwrite: () => writeFileSync(table, next, { flag: 'r+', flush: true }) };
      await before?.(scene);

      const disturb = ({ data }: Extent) => Buffer.from(data).includes(old.subarray(-64)) && during(scene);
      const { retries, images } = await captured(on, ['db'], disturb, bytesMax);
      assert.ok(fileIn(images[0]!, 'table').equals(next));
      assert.is(retries.length, 1);
    }),
  );
}

for (const blockBytes of [1_024, 4_096]) {
  test(
    `deleted files are left out, and a journal that needs recovery is kept, with blocks of ${blockBytes} bytes`,
    onExt4(async (on) => {
      await on.disk.make('db', 200 * mebibyte);
      run('mkfs.ext4', '-q', '-F', '-b', String(blockBytes), '-E', 'lazy_itable_init=0', on.fileOf('db'));
      const point = await on.mount('db');
      const deleted = randomBytes(4 * mebibyte);
      const kept = randomBytes(4 * mebibyte);
      writeFileSync(join(point, 'deleted'), deleted, { flush: true });
      writeFileSync(join(point, 'kept'), kept, { flush: true });
      run('cp', '--sparse=always', on.fileOf('db'), on.fileOf('crashed'));
      rmSync(join(point, 'deleted'));

      const { images } = await captured(on, ['db', 'crashed']);
      const sample = deleted.subarray(mebibyte, mebibyte + 64);
      assert.equal(
        images.map((image) => readFileSync(image).includes(sample)),
        [false, true],
      );
      for (const image of images) assert.ok(fileIn(image, 'kept').equals(kept));
    }),
  );
}

test(
  'a volume is thawed when the capture or its helper is killed or hangs',
  onExt4(async (on) => {
    await on.disk.make('db', 8 * mebibyte);
    const point = await on.mount('db');
    const volumes = [{ file: on.fileOf('db'), device: devicesOf(on.fileOf('db'))[0]! }];
    // The lock waits for the helper.
    const wasFrozen = () => spawnSync('flock', [on.fileOf('db'), 'fsfreeze', '--unfreeze', point]).status === 0;

    const script = `
    const { Freezer } = await import('${import.meta.resolve('../../../src/storage/capture/freezer.ts')}');
    const freezer = new Freezer();
    await freezer.lock(${JSON.stringify(volumes)});
    await freezer.during(() => new Promise(() => console.log('frozen')));`;
    for (const signal of ['SIGKILL', 'SIGSTOP'] as const) {
      const child = spawn(process.execPath, ['--input-type=module', '--eval', script]);
      await once(child.stdout, 'data');
      child.kill(signal);
      const isLeftFrozen = wasFrozen();
      child.kill('SIGKILL');
      assert.not.ok(isLeftFrozen, signal);
    }

    const killHelper = () => void process.kill(helpersOf(process.pid, 'freeze')[0]!.pid, 'SIGKILL');
    const thawEarly = () => void run('fsfreeze', '--unfreeze', point);
    for (const interfere of [killHelper, thawEarly]) {
      const freezer = new Freezer();
      await freezer.lock(volumes);
      const outcome = await freezer.during(interfere).catch(errorCode);
      await freezer[Symbol.asyncDispose]();
      assert.equal([outcome, wasFrozen()], ['Disturbed', false]);
    }

    // All of them were killed, and the next agent starts.
    run('fsfreeze', '--freeze', point);
    await on.disk.snapshots.tidy();
    assert.not.ok(wasFrozen());
  }),
);

test(
  'a backup needs no space for a copy, and leaves the trash alone',
  onExt4(async (on) => {
    await on.disk.make('old', 8 * mebibyte);
    await on.disk.moveToTrash('old', { volume: 'old', retentionMs: 86_400_000 });
    await on.disk.make('db', 24 * mebibyte);
    writeFileSync(join(await on.mount('db'), 'table'), randomBytes(8 * mebibyte), { flush: true });
    on.fill();

    const { signal } = new AbortController();
    const name = { namespace: 'a', claim: 'db' };
    const place = { to: scratch, onRootDisk: true, s3: { addressing: 'auto' } } as const;
    const series = { ...name, ids: ['01234567'], verifies: true, knownDamaged: [] } as const;
    const volumes = [{ series, about: { ...name, node: 'one', volumeMode: 'Filesystem' } }];
    const task = { type: 'backup', place, isUndecided: false, retention: { keep: 1 }, volumes } as const;
    const { backups } = await on.disk.snapshots.capture(['db'], task, signal);
    assert.is(Math.round(backups![0]!.storedBytes / mebibyte), 8);
    assert.ok(await on.disk.trash.has('old'));
  }),
);

test.run();

/** Overcommitted volumes: writers get "no space left", and nothing else breaks, whatever fills the disk. */
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { text } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import type { Executor } from '../../../src/host/executor.ts';
import { createExecutor } from '../../../src/host/linux/executor/executor.ts';
import { removeTree } from '../../../src/host/linux/file-systems/mounts.ts';
import { deferred } from '../../../src/lib/async/deferred.ts';
import { createLogger } from '../../../src/lib/logging/logger.ts';
import { type Clock, systemClock } from '../../../src/lib/time/clock.ts';
import { LocalDisk } from '../../../src/storage/local/local-disk.ts';
import { pollIntervalMsMax } from '../../../src/storage/local/space-shares.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { suite } from '../../support/uvu.ts';
import { until } from '../agent/support/agent-lab.ts';

const test = suite('shared space');
const mebibyte = 1 << 20;
const logger = createLogger('test', 'error');
/** Mebibytes of the disk that volumes leave free. */
const reserve = 64;
/** The size of the disk and of each volume, in MiB. */
const [diskSize, volumeSize] = [640, 512];
const names = ['one', 'two', 'three'];
let outside: string;
let root: string;
let executor: Executor;
let disk: LocalDisk;
let stop: AbortController;
let shared: Promise<void>;
const pointOf = (name: string) => join(root, `pod-${name}`);

function startAgent(by: Pick<Executor, 'run' | 'check'> = executor, clock: Clock = systemClock): void {
  stop = new AbortController();
  disk = new LocalDisk({
    dir: join(root, 'volumes'),
    blanks: join(root, 'blanks'),
    executor: by as Executor,
    keepFree: () => reserve * mebibyte,
  });
  shared = disk.space.share(clock, logger, stop.signal);
}

async function stopAgent(): Promise<void> {
  stop.abort(new Error('the agent ends'));
  await shared;
}

test.before(async () => {
  executor = await createExecutor({ logger });
  outside = mkdtempSync(join(tmpdir(), 'kontiki-room-'));
  // Not on the host's disk, which other tests keep busy.
  execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${diskSize + 64}m`, 'tmpfs', outside]);
  root = join(outside, 'disk');
  mkdirSync(root);
  const file = join(outside, 'disk.ext4');
  execFileSync('truncate', ['--size', `${diskSize}M`, file]);
  execFileSync('mkfs.ext4', ['-q', '-F', '-m', '0', file]);
  execFileSync('mount', ['-o', 'loop', file, root]);
  startAgent();
  for (const name of names) {
    await disk.make(name, volumeSize * mebibyte);
    mkdirSync(pointOf(name));
    await disk.mount(name, pointOf(name));
  }
});
test.after(async () => {
  await stopAgent();
  for (const name of names) await removeTree(pointOf(name), executor);
  await disk.space.release();
  // The kernel releases the disk's loop device some time after its unmount.
  await removeTree(outside, executor, { isPrivate: true });
  await executor.close();
});

/** Writes and syncs until no space is left. Resolves with dd's output. */
async function fill(file: string, ...more: string[]): Promise<string> {
  const child = spawn('dd', ['if=/dev/zero', `of=${file}`, 'bs=1M', ...more], {
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  const [outputs] = await Promise.all([text(child.stderr), once(child, 'exit')]);
  return outputs;
}

const loops = () => execFileSync('losetup', ['--list', '--noheadings', '--output', 'NAME,BACK-FILE'], { encoding: 'utf8' });

/** Asserts that no write to the file system has failed, and that it still accepts writes. */
function demandHealthy(name: string): void {
  const [device = ''] =
    loops()
      .split('\n')
      .find((line) => line.includes(`/volumes/${name}.ext4`))
      ?.split(' ') ?? [];
  assert.is(readFileSync(`/sys/fs/ext4/${basename(device)}/errors_count`, 'utf8').trim(), '0');
  execFileSync('dd', ['if=/dev/zero', `of=${join(pointOf(name), 'fill')}`, 'bs=1M', 'count=1', 'conv=notrunc,fsync'], {
    stdio: 'pipe',
  });
}

/** The extents of a file in blocks, [start, end), as offsets in the file or in its file system. */
function extentsOf(file: string, offsetKind: 'logical' | 'physical'): [number, number][] {
  const lines = execFileSync('filefrag', ['-v', '-b4096', file], { encoding: 'utf8' }).split('\n');
  return lines.flatMap((line): [number, number][] => {
    const found = /^ *\d+: *(\d+)\.\. *(\d+): *(\d+)\.\. *(\d+):/.exec(line)?.slice(1).map(Number);
    const [from = 0, to = 0] = found?.slice(offsetKind === 'logical' ? 0 : 2) ?? [];
    return found ? [[from, to + 1]] : [];
  });
}

/** The blocks that a volume could write to although the disk has no space for them. */
function unheld(name: string): number {
  const file = join(root, 'volumes', `${name}.ext4`);
  const holder = join(root, 'volumes.held', `${name}.ext4`);
  const isSafe = new Uint8Array(volumeSize * 256);
  for (const [from, to] of [...extentsOf(file, 'logical'), ...extentsOf(holder, 'physical')]) isSafe.fill(1, from, to);
  return isSafe.filter((safe) => safe === 0).length;
}

const freeOf = (dir: string) => {
  const { bavail, bsize } = statfsSync(dir);
  return bavail * bsize;
};

test('what a volume is still waiting for is not given to the others', async () => {
  await stopAgent();
  const clock = new ManualClock();
  const gate = deferred<void>();
  let inFlight: Promise<unknown>[] = [];
  const ofOne: Promise<unknown>[] = [];
  startAgent(
    {
      run: executor.run.bind(executor),
      check: (command, args, options) => {
        const isOne = args[0] === join(root, 'volumes', 'one.ext4');
        const done = (isOne ? gate.promise : Promise.resolve()).then(() => executor.check(command, args, options));
        (isOne ? ofOne : inFlight).push(done);
        return done;
      },
    },
    clock,
  );
  const writeAll = (name: string) => fill(join(pointOf(name), 'fill'), 'oflag=append', 'conv=notrunc,fsync');
  // Makes it need more space, however much it has by now.
  await writeAll('one');
  await until('the volume waits', async () => {
    await clock.advance(pollIntervalMsMax);
    return ofOne.length > 0;
  });
  for (let round = 0; round < 10; round++) {
    await Promise.all([writeAll('two'), writeAll('three')]);
    await clock.advance(pollIntervalMsMax);
    await Promise.all(inFlight);
    inFlight = [];
  }
  // Written while the volume waits; the disk need not make up for this.
  await writeAll('one');
  gate.resolve();
  await stopAgent();
  await Promise.all([...ofOne, ...inFlight]);
  assert.ok(freeOf(root) > (reserve - 1) * mebibyte, `${freeOf(root) / mebibyte} MiB are free`);
  startAgent();
});

test('writers at full speed share the disk until none can write more', async () => {
  // A fast writer can use up its volume's allocation before the agent notices.
  while (freeOf(root) > (reserve + 32) * mebibyte) {
    const outputs = await Promise.all(
      names.map((name) => fill(join(pointOf(name), 'fill'), 'oflag=append', 'conv=notrunc,fsync')),
    );
    for (const each of outputs) assert.match(each, /No space left on device/);
    await until('there is more to write, or nothing left', () => {
      return names.some((name) => freeOf(pointOf(name)) > mebibyte) || freeOf(root) <= (reserve + 32) * mebibyte;
    });
  }
  assert.ok(freeOf(root) > (reserve - 1) * mebibyte, 'what must stay free is free');
  names.forEach(demandHealthy);
});

test('others fill the disk to the last byte while no agent runs: the volumes are not hurt', async () => {
  // A running agent would return the file's space to the disk, perhaps only after that was filled.
  await stopAgent();
  rmSync(join(pointOf('one'), 'fill'));
  const outputs = await Promise.all([fill(join(root, 'others')), fill(join(pointOf('one'), 'fill'), 'conv=fsync')]);
  for (const each of outputs) assert.match(each, /No space left on device/);
  assert.ok(freeOf(root) < mebibyte);
  names.forEach(demandHealthy);
  rmSync(join(root, 'others'));
  startAgent();
});

test('the space of deleted files is reclaimed', async () => {
  const before = freeOf(root);
  rmSync(join(pointOf('two'), 'fill'));
  await until('the disk has space again', () => freeOf(root) > before + 20 * mebibyte);
  await until('another volume can have it', () => freeOf(pointOf('three')) > 10 * mebibyte);
  await stopAgent();
  // A last change may still be in flight.
  await until('the disk holds all that can be written', () => names.every((name) => unheld(name) === 0));
  // As Debian does each week with some file systems.
  for (const name of names) spawnSync('fstrim', [pointOf(name)]);
  for (const name of names) assert.is(unheld(name), 0);
  startAgent();
  const used = await disk.used();
  assert.ok(used.get('two')! < 2 * mebibyte);
});

test('a volume that has failed is let go', async () => {
  const point = pointOf('three');
  // EXT4_IOC_SHUTDOWN, as when its device is gone.
  const shutDown = 'open(my $root, "<", $ARGV[0]) or die; my $how = pack("L", 2); ioctl($root, 0x8004587d, $how) or die "$!\\n"';
  execFileSync('perl', ['-e', shutDown, point]);
  execFileSync('umount', [point]);
  await disk.space.release();
  assert.not.match(readFileSync('/proc/self/mountinfo', 'utf8'), new RegExp(`${root}/volumes.held/three`));
});

test.run();

/** An agent killed at any command of a volume operation loses no data, and the next agent can finish the operation. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, statfsSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { Executor } from '../../../src/host/executor.ts';
import { createExecutor } from '../../../src/host/linux/executor/executor.ts';
import { removeTree } from '../../../src/host/linux/file-systems/mounts.ts';
import { createLogger, silentLogger } from '../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import type { PersistentVolume } from '../../../src/machinery/kinds/kind-types.ts';
import { persistentVolumes } from '../../../src/machinery/resources/resources.ts';
import { localSize, localSource, usedSize } from '../../../src/machinery/volumes/local.ts';
import { isStorageError } from '../../../src/storage/errors.ts';
import { BlankFileSystems } from '../../../src/storage/local/blank-file-systems.ts';
import { LocalDisk } from '../../../src/storage/local/local-disk.ts';
import { LocalVolumes } from '../../../src/storage/local/local-volumes.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { suite } from '../../support/uvu.ts';
import { testClient } from '../../unit/api/test-client.ts';
import { volumeSpec } from '../../unit/machinery/volumes/volume-spec.ts';
import { mountsOf, until } from '../agent/support/agent-lab.ts';

const test = suite('local disk');
const mebibyte = 1 << 20;
/** The sizes of a thin-provisioned volume, before and after expansion. */
const [before, after] = [72 * mebibyte, 96 * mebibyte];
let executor: Executor;
let root: string;
/** A volume with the file `file`. */
let template: string;
test.before(async () => {
  executor = await createExecutor({ logger: createLogger('test', 'error') });
  root = mkdtempSync(join(tmpdir(), 'kontiki-disk-'));
  const disk = new LocalDisk({ dir: root, blanks: join(root, 'blanks'), executor, keepFree: () => 0 });
  await disk.make('template', before);
  template = join(root, 'template.ext4');
  writeFileSync(join(root, 'file'), 'kept');
  execFileSync('debugfs', ['-w', '-R', `write ${join(root, 'file')} file`, template], { stdio: 'ignore' });
});
test.after(async () => {
  const loops = () => execFileSync('losetup', ['--list', '--noheadings', '--output', 'BACK-FILE'], { encoding: 'utf8' });
  await until('no loop device is left', () => !loops().includes(root));
  await removeTree(root, executor, { isPrivate: true });
  await executor.close();
});

type Step = 'make' | 'grow' | 'mount' | 'unmount' | 'remove';

function take(step: Step, disk: LocalDisk, by: Executor, target: string): Promise<unknown> {
  if (step === 'unmount') return removeTree(target, by);
  if (step === 'mount') return disk.mount('db', target);
  return step === 'remove'
    ? disk.remove('db', { type: 'command', command: 'test' })
    : disk[step]('db', step === 'make' ? before : after);
}

/**
 * Runs the step with its own executor, as an agent does, and simulates the agent's death at command `at`: nothing continues, and
 * the executor kills what is running. Resolves with false if the step has fewer commands.
 */
async function killedAt(dir: string, target: string, step: Step, at: number, when: string): Promise<boolean> {
  const own = await createExecutor({ logger: createLogger('test', 'error') });
  let commands = 0;
  let die = (_killed: boolean) => {};
  const killed = new Promise<boolean>((resolve) => {
    die = resolve;
  });
  const cut = <T>(run: () => Promise<T>): Promise<T> => {
    if (commands++ !== at) return run();
    if (when === 'during') run().catch(() => undefined);
    die(true);
    return new Promise(() => undefined);
  };
  const mortal: Executor = {
    run: (...args) => cut(() => own.run(...args)),
    check: (...args) => cut(() => own.check(...args)),
    detach: (...args) => own.detach(...args),
    close: () => own.close(),
  };
  const disk = new LocalDisk({ dir, blanks: `${dir}-blanks`, executor: mortal, keepFree: () => 0 });
  const done = take(step, disk, mortal, target).then(() => false, busy);
  const result = await Promise.race([killed, done]);
  await own.close();
  return result;
}

/** Online expansion works only where the kernel permits the agent to do it. */
function busy(error: unknown): false {
  if (isStorageError(error, 'Volume') && /will be expanded when no pod uses it/.test(error.message)) return false;
  throw error;
}

/** Kills an agent at each command of a step, and has the next agent repeat the step. */
async function cutEverywhere(step: Step, prepared: 'none' | 'made' | 'mounted'): Promise<void> {
  const cuts = await Promise.all(
    ['before', 'during'].map(async (when) => {
      let at = 0;
      while (await cutOnce(step, prepared, at, when)) at++;
      return at;
    }),
  );
  assert.ok(Math.min(...cuts) > 0, 'it was cut');
}

/** False when the step has fewer commands. */
async function cutOnce(step: Step, prepared: 'none' | 'made' | 'mounted', at: number, when: string): Promise<boolean> {
  const dir = join(root, `${step}-${prepared}-${when}-${at}`);
  const target = `${dir}-mount`;
  mkdirSync(target);
  const disk = new LocalDisk({ dir, blanks: `${dir}-blanks`, executor, keepFree: () => 0 });
  if (prepared !== 'none') {
    mkdirSync(dir);
    execFileSync('cp', ['--sparse=always', template, join(dir, 'db.ext4')]);
    if (prepared === 'mounted') await disk.mount('db', target);
  }
  const killed = await killedAt(dir, target, step, at, when);
  // The next agent unmounts what the previous agent's pods had mounted, along with those pods.
  if (step === 'mount') await removeTree(target, executor);
  mkdirSync(target, { recursive: true });
  await take(step, disk, executor, target).catch(busy);
  await check(disk, dir, target, step);
  return killed;
}

async function check(disk: LocalDisk, dir: string, target: string, done: Step): Promise<void> {
  if (done === 'remove') assert.equal(readdirSync(dir), []);
  else {
    await removeTree(target, executor);
    mkdirSync(target);
    await disk.mount('db', target);
    if (done === 'make') assert.equal(readdirSync(target), []);
    else assert.is(readFileSync(join(target, 'file'), 'utf8'), 'kept');
    const { blocks, bsize } = statfsSync(target);
    if (done === 'grow') assert.ok(blocks * bsize > before, `it has grown to ${blocks * bsize}`);
    assert.equal([...(await disk.used()).keys()], ['db']);
    await removeTree(target, executor);
    // The kernel keeps the loop device while a container that is being created has a copy of its mount.
    await until('it is removed', () => disk.remove('db', { type: 'command', command: 'test' }));
    assert.equal(readdirSync(dir), []);
  }
  assert.equal(mountsOf(target), []);
}

test('killed while it makes a volume', () => cutEverywhere('make', 'none'));
test('killed while it grows a volume at rest, and one in use', async () => {
  await Promise.all([cutEverywhere('grow', 'made'), cutEverywhere('grow', 'mounted')]);
});
test('a volume grows after it was unmounted, while an exiting container process still holds a copy of its mount', async () => {
  const dir = join(root, 'copied');
  const target = `${dir}-mount`;
  for (const made of [dir, target]) mkdirSync(made);
  const file = join(dir, 'db.ext4');
  execFileSync('cp', ['--sparse=always', template, file]);
  const disk = new LocalDisk({ dir, blanks: `${dir}-blanks`, executor, keepFree: () => 0 });
  await disk.mount('db', target);
  const command = 'cd "$1"; echo inside; exec sleep 1';
  const container = spawn('unshare', ['--mount', 'sh', '-c', command, 'sh', target], { stdio: ['ignore', 'pipe', 'inherit'] });
  await once(container.stdout, 'data');
  await removeTree(target, executor);
  await disk.grow('db', after);
  mkdirSync(target);
  await check(disk, dir, target, 'grow');
});
test('killed while it mounts and unmounts a volume', async () => {
  await Promise.all([cutEverywhere('mount', 'made'), cutEverywhere('unmount', 'mounted')]);
});
test('killed while it deletes a volume', () => cutEverywhere('remove', 'made'));

test('a node that never had a volume knows how much space is available for volumes', async () => {
  const disk = new LocalDisk({ dir: join(root, 'new', 'volumes'), blanks: join(root, 'blanks'), executor, keepFree: () => 0 });
  assert.ok((await disk.space.free()) > 0);
});

test('how much a volume holds is written to it, when that has changed', async () => {
  const [clock, random] = [new ManualClock(), seededRandom(1)];
  const client = await testClient();
  let used = 3 * mebibyte;
  const disk = {
    has: async () => true,
    used: async () => new Map([['db', used]]),
    copies: { adopt: async () => {}, isResting: async () => false },
    snapshots: { tidy: async () => {} },
    devices: { release: async () => {} },
    trash: { run: async () => {}, bytes: () => 0 },
    space: { release: async () => {}, share: async () => {}, free: async () => 0, list: () => [] },
  };
  const metadata = { name: 'db', annotations: { [localSize]: String(1000 * mebibyte) } };
  await client.create<PersistentVolume>(persistentVolumes, { metadata, spec: { ...volumeSpec, csi: localSource('db', 'one') } });
  const reportedUsage = () => client.find(persistentVolumes, 'db')?.metadata.annotations?.[usedSize];
  const stop = new AbortController();
  const parts = { client, clock, random, logger: silentLogger, events: { record: () => undefined } };
  const recipient = async () => undefined;
  const volumes = {
    disk: disk as never,
    dataDir: join(root, 'agent'),
    read: async () => [] as never,
    recipient,
    nodeName: 'one',
  };
  const ended = new LocalVolumes({ ...volumes, ...parts }).start(stop.signal);
  await clock.until(() => reportedUsage() === '3Mi', 'reported', 90_000);
  used = 5 * mebibyte;
  await clock.advance(90_000);
  assert.is(reportedUsage(), '3Mi', 'less than a hundredth');
  used = 300 * mebibyte;
  await clock.until(() => reportedUsage() === '300Mi', 'reported again', 90_000);
  stop.abort(new Error('end of test'));
  await ended;
});

test("a volume gets the same features of ext4 with Debian 13's defaults, so Linux 5.10 and earlier releases open it", async () => {
  const config = join(root, 'mke2fs.conf');
  writeFileSync(config, '[fs_types]\next4 = {\nfeatures = has_journal,extent,metadata_csum,metadata_csum_seed,orphan_file\n}\n');
  const check: Executor['check'] = (program, args, options) =>
    executor.check('env', [`MKE2FS_CONFIG=${config}`, program, ...args], options);
  const file = join(root, 'features.ext4');
  await new BlankFileSystems({ dir: join(root, 'new-blanks'), executor: { check } }).copyTo(file, before);

  // The superblock's compatible, incompatible and read-only features, as Debian 12 sets them.
  const superblock = readFileSync(file).subarray(1_024);
  assert.equal(
    [0x5c, 0x60, 0x64].map((at) => superblock.readUInt32LE(at)),
    [0x3c, 0x2c2, 0x46b],
  );
});

test.run();

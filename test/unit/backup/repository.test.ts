/** Which targets are accepted as the repository, and what happens when one hangs or vanishes during a backup. */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import * as assert from 'uvu/assert';
import { oneChunk } from '../../../src/backup/chunks.ts';
import { measured } from '../../../src/backup/read-back.ts';
import { claimRepository, expectsRepository } from '../../../src/backup/repository.ts';
import { outageMsMax, TargetError, type TargetSettings } from '../../../src/backup/target.ts';
import { DirectoryTarget } from '../../../src/backup/targets/directory.ts';
import { openRepository } from '../../../src/backup/targets/index.ts';
import { WatchedTarget } from '../../../src/backup/targets/watched.ts';
import { knownTarget } from '../../../src/cluster/backup/known-target.ts';
import { errorCode } from '../../../src/lib/errors.ts';
import { delay, systemClock } from '../../../src/lib/time/clock.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';

const root = mkdtempSync(join(tmpdir(), 'ktk-repository-'));
test.after(() => rmSync(root, { recursive: true }));

function diskWith(...files: string[]): string {
  const dir = mkdtempSync(join(root, 'disk-'));
  for (const file of files) {
    mkdirSync(dirname(join(dir, file)), { recursive: true });
    writeFileSync(join(dir, file), '');
  }
  return dir;
}

const placeAt = (to: string, endpoint?: string): TargetSettings => ({
  to,
  onRootDisk: true,
  s3: { addressing: 'auto', endpoint },
});
const open = (to: string, known = [{ isOwn: true }]) => openRepository({ place: { ...placeAt(to), known } }, systemClock);
const outcome = (work: Promise<unknown>) => work.then(() => 'ok', errorCode);
const content = () => oneChunk(Buffer.from('content'));

test('a target without its earlier backups is refused, and stays as it is', async () => {
  const dir = diskWith('NOT-MOUNTED');
  mkdirSync(join(dir, 'volumes'));
  for (const to of [dir, join(dir, 'missing')]) assert.is(await outcome(open(to)), 'NoRepository');
  assert.equal(readdirSync(dir), ['NOT-MOUNTED', 'volumes']);
});

test('backups without an ID are adopted, and a rotated or shared disk keeps its own ID', async () => {
  for (const file of ['2026-11-21T135703Z-0a1b2c3d.snapshot', 'volumes/a/b/c.volume', 'images/a/b']) {
    const dir = diskWith(file);
    const { id } = (await open(dir)).repository;
    assert.equal(readdirSync(join(dir, 'repository')), [`${id}.id`]);
    assert.is((await open(dir)).repository.id, id);
  }
  assert.is((await open(diskWith('repository/other.id'))).repository.id, 'other');
});

test('a mount point of fstab that is not mounted becomes no repository', async () => {
  const dir = diskWith('my nas/backups/volumes/a/b/c.volume');
  const to = join(dir, 'my nas/backups');
  const openWith = (fstab: string) => {
    writeFileSync(join(dir, 'fstab'), `/dev/sda1 / ext4 defaults 0 1\nnone none swap sw\n${fstab}\n`);
    return outcome(openRepository({ place: placeAt(to) }, systemClock, join(dir, 'fstab')));
  };
  const nas = `nas:/a ${dir}/my\\040nas/ nfs nofail 0 0`;

  assert.is(await openWith(nas), 'NoPlace');
  assert.equal(readdirSync(to), ['volumes']);
  assert.is(await openWith(`#${nas}\nnas:/b ${dir}/my nfs defaults\n/srv ${dir} none bind`), 'ok');
  assert.is(await openWith(nas), 'ok', 'a repository stays one');
});

test('nodes that create a repository at once can all write to it', async () => {
  const dir = diskWith();
  for (const { target } of await Promise.all([1, 2, 3].map(() => open(dir, []))))
    assert.is(await outcome(target.write('a', content(), measured)), 'ok');
});

test('a target that is too full for its ID can still be pruned', async () => {
  const target = new DirectoryTarget({ dir: diskWith('volumes/a/b/c.volume'), onRootDisk: true });
  target.write = () => Promise.reject(new TargetError('Full', 'full'));
  assert.is(await claimRepository(target, { to: '/nas', isExpected: true, newId: 'a' }), undefined);
});

test('a node that takes over refuses the bare mount point, but accepts a disk of its own', () => {
  const makers = [
    { nodeName: 'a', to: '/srv/nas', everyMs: 1, sinceMs: 0, repository: { location: '/srv/nas', mountPoint: '/srv/nas' } },
  ];
  const expects = (node: string, to: string, mountPoint: string) =>
    expectsRepository(knownTarget(placeAt(to), { makers }, node).known ?? [], mountPoint);

  assert.ok(expects('b', '/srv/nas/', '/srv'));
  assert.not.ok(expects('b', '/srv/nas', '/srv/nas'));
  assert.ok(expects('a', '/srv/nas', '/srv/nas'));
  assert.not.ok(expects('a', '/srv/new', '/srv'));
});

test('the last backup of an earlier release counts, and the same bucket on another server does not', () => {
  const maker = { nodeName: 'a', to: 's3://b', everyMs: 1, sinceMs: 0 };
  const last = { ...maker, name: 'x', savedMs: 1, bytes: 1 };
  assert.ok(expectsRepository(knownTarget(placeAt('s3://b'), { makers: [maker], last }, 'b').known ?? [], undefined));

  const makers = [{ ...maker, repository: { location: 's3://b at old.test' } }];
  assert.ok(knownTarget(placeAt('s3://b', 'https://old.test'), { makers, last }, 'a').known);
  assert.not.ok(knownTarget(placeAt('s3://b', 'https://new.test'), { makers, last }, 'a').known);
});

test('nothing is written or removed once the disk is swapped or unmounted', async () => {
  const dir = diskWith('kept');
  const { target } = await open(dir, []);
  rmSync(join(dir, 'repository'), { recursive: true });

  assert.is(await outcome(target.write('volumes/a', content(), measured)), 'NoRepository');
  assert.is(await outcome(target.remove('kept')), 'NoRepository');
  assert.equal(readdirSync(dir), ['kept']);
});

test('a slow directory is waited for, and a hung one is given up once', async () => {
  const clock = new ManualClock();
  let chunkMs = outageMsMax / 2;
  const disk = new DirectoryTarget({ dir: root, onRootDisk: true });
  disk.read = async function* () {
    for (let left = 3; left > 0; left--) yield await delay(clock, chunkMs).then(() => Buffer.from('x'));
  };
  disk.write = (name, _bytes, check) => check(disk.read(name));

  const [reader, writer] = [new WatchedTarget(disk, '/nas', clock), new WatchedTarget(disk, '/nas', clock)];
  for (const expected of ['ok', 'Server']) {
    const outcomes = [measured(reader.read('a')), writer.write('a', content(), measured)].map(outcome);
    await clock.advance(2 * outageMsMax);
    assert.equal(await Promise.all(outcomes), [expected, expected]);
    chunkMs *= 100;
  }
  assert.is(await outcome(writer.remove('a')), 'Server');
});

test.run();

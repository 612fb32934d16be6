/** Volume backups in a target: each chunk is stored once, is intact or reported as damaged, and stays while a backup needs it. */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { newRecoveryKey } from '../../../../src/backup/encryption.ts';
import { DirectoryTarget } from '../../../../src/backup/targets/directory.ts';
import { Audit } from '../../../../src/backup/volumes/audit.ts';
import { chunkBytes } from '../../../../src/backup/volumes/extents.ts';
import { readManifest } from '../../../../src/backup/volumes/manifest.ts';
import { openVolumeBackup } from '../../../../src/backup/volumes/restore.ts';
import { errorCode } from '../../../../src/lib/errors.ts';
import { releasedDir } from '../../../support/programs.ts';
import { test } from '../../../support/uvu.ts';
import { backUpImage, type ImageBackupOptions, restoredImage } from '../../../support/volume-backups.ts';

const day = 86_400_000;
let root: string;
let target: DirectoryTarget;

test.before.each(() => {
  root = mkdtempSync(join(tmpdir(), 'ktk-series-'));
  target = new DirectoryTarget({ dir: root, onRootDisk: true });
});
test.after.each(() => rmSync(root, { recursive: true }));

const chunkOf = (letter: string) =>
  letter === '_' ? Buffer.alloc(chunkBytes) : createHash('shake128', { outputLength: chunkBytes }).update(letter).digest();
/** One incompressible chunk for each letter, and a short one at the end. */
const imageOf = (letters: string) => Buffer.concat([...[...letters].map(chunkOf), Buffer.from('end')]);
const inChunks = (bytes: number) => Math.round(bytes / chunkBytes);
const backUp = (days: number, letters: string, options?: ImageBackupOptions) =>
  backUpImage(target, days * day, imageOf(letters), options);
const failureOf = (work: Promise<unknown>) => work.then(() => 'no error', errorCode);

/** The largest first. */
function blobs(id = '01234567'): string[] {
  const dir = join(root, 'volumes/a/b', id);
  return readdirSync(dir)
    .map((name) => join(dir, name))
    .sort((a, b) => statSync(b).size - statSync(a).size);
}
const storedChunks = () => inChunks(blobs().reduce((sum, file) => sum + statSync(file).size, 0));

async function assertRestores({ path }: { path: string }, letters: string, ...keys: string[]): Promise<void> {
  assert.ok((await restoredImage(target, path, ...keys)).equals(imageOf(letters)), `${path} has ${letters}`);
}

function flipBit(file: string): void {
  const content = readFileSync(file);
  content[content.length >> 1]! ^= 1;
  writeFileSync(file, content);
}

test('a chunk is stored once, and old backups go without harm to the others', async () => {
  const first = await backUp(0, 'ab_a');
  const second = await backUp(1, 'abC_');
  const third = await backUp(2, 'baD');
  assert.equal(
    [first, second, third].map(({ storedBytes }) => inChunks(storedBytes)),
    [2, 1, 1],
  );
  await assertRestores(first, 'ab_a');
  await assertRestores(second, 'abC_');

  const other = await backUp(0, 'a', { ids: ['76543210'] });
  writeFileSync(join(root, 'volumes/a/b/of-a-person.volume'), '');
  const last = await backUp(3, 'ab', { keep: 2 });
  const kept = [other.name, third.name, last.name, '01234567', '76543210', 'of-a-person.volume'];
  assert.equal(readdirSync(join(root, 'volumes/a/b')).sort(), kept.sort());
  assert.is(storedChunks(), 3);
  await assertRestores(third, 'baD');
  await assertRestores(other, 'a');
});

test('patches overwrite the chunks of their own backup only', async () => {
  const patches = [0, chunkBytes].map((offset) => ({ offset, data: chunkOf('p') }));
  await assertRestores(await backUp(0, 'a_c', { patches }), 'ppc');
  await assertRestores(await backUp(1, 'a_c'), 'a_c');
});

test('a pack that is mostly unused expires', async () => {
  await backUp(0, 'abcdef');
  await backUp(1, 'a', { keep: 1 });
  await assertRestores(await backUp(2, 'a', { keep: 1 }), 'a');
  assert.is(storedChunks(), 1);
});

test('encrypted data is deduplicated and pruned without the key, and stored anew for another key', async () => {
  const old = await newRecoveryKey();
  const next = await newRecoveryKey();
  const forKey = ({ recipient }: { recipient: string }) => ({ encryption: { recipient, salt: 'salt' }, keep: 2 });
  await backUp(0, 'ab');
  const first = await backUp(1, 'ab', forKey(old));
  const second = await backUp(2, 'aB', forKey(old));
  const third = await backUp(3, 'aB', forKey(next));
  assert.equal(
    [first, second, third].map(({ storedBytes }) => inChunks(storedBytes)),
    [2, 1, 2],
  );

  for (const file of [...blobs(), join(root, third.path)]) {
    for (const plain of [chunkOf('a').subarray(100, 132), 'confidential', 'salt"'])
      assert.not.ok(readFileSync(file).includes(plain));
  }
  await assertRestores(second, 'aB', old.secret);
  await assertRestores(third, 'aB', next.secret);
  assert.equal((await openVolumeBackup(target, third.path, async () => [next.secret])).claim, {
    labels: { app: 'confidential' },
  });
  assert.is(await failureOf(restoredImage(target, second.path)), 'WrongKey');
  assert.is(await failureOf(restoredImage(target, third.path, old.secret)), 'WrongKey');
});

const damages: Record<string, { harm: (manifest: string) => void; verifies?: true; sampleBytes?: number }> = {
  'a truncated pack': { harm: () => writeFileSync(blobs()[0]!, '') },
  'a missing pack': { harm: () => rmSync(blobs()[0]!) },
  'a flipped bit in a pack': { harm: () => flipBit(blobs()[0]!), verifies: true },
  'a flipped bit in a sampled pack': { harm: () => flipBit(blobs()[0]!), sampleBytes: 1 << 20 },
  'a flipped bit in an index page': { harm: () => flipBit(blobs().at(-1)!) },
  'a flipped bit in a manifest': { harm: flipBit },
};
for (const [name, { harm, verifies = false, sampleBytes }] of Object.entries(damages)) {
  test(`${name} is reported, and spoils no later backup`, async () => {
    const { recipient, secret } = await newRecoveryKey();
    const encryption = { recipient, salt: 'salt' };
    const first = await backUp(0, 'ab', { encryption });
    harm(join(root, first.path));
    assert.match((await failureOf(restoredImage(target, first.path, secret))) ?? '', /^(Damaged|NoSuchBackup)$/);

    const second = await backUp(1, 'ab', { encryption, verifies, sampleBytes });
    const third = await backUp(2, 'ab', { encryption, knownDamaged: second.damaged });
    assert.equal([second.damaged, third.damaged], [[first.name], [first.name]]);
    for (const backup of [second, third]) await assertRestores(backup, 'ab', secret);

    rmSync(join(root, first.path));
    assert.is((await backUp(3, 'ab', { encryption, knownDamaged: third.damaged })).damaged, undefined);
  });
}

test('a failed backup leaves no manifest, and the next one removes its data', async () => {
  const first = await backUp(0, 'ab');
  const beforeCommit = () => rmSync(blobs()[0]!);
  assert.is(await failureOf(backUp(1, 'abc', { beforeCommit })), 'Damaged');
  assert.equal(readdirSync(join(root, 'volumes/a/b')).sort(), ['01234567', first.name]);

  // The same pack again repairs the first backup.
  assert.equal((await backUp(2, 'ab')).damaged, []);
  await assertRestores(first, 'ab');
  assert.is(storedChunks(), 2);
});

test('no data is removed while a manifest is unreadable', async () => {
  const expiring = await backUp(0, 'a');
  await backUp(1, 'c');
  const kept = await backUp(2, 'a');
  flipBit(join(root, kept.path));
  assert.match((await backUp(3, 'b', { keep: 2 })).unremoved ?? '', kept.path);
  flipBit(join(root, kept.path));

  assert.not.ok(existsSync(join(root, expiring.path)));
  await assertRestores(kept, 'a');
});

test('a backup of a newer format is not reported as damaged, and keeps its data', async () => {
  await backUp(0, 'a');
  const newer = await backUp(1, 'a');
  const file = join(root, newer.path);
  const original = readFileSync(file);
  writeFileSync(file, JSON.stringify({ format: 3 }));

  const later = await backUp(2, 'b', { keep: 1 });
  assert.is(later.damaged, undefined);
  assert.ok(later.unremoved);
  assert.is(await readManifest(target, newer.path).catch(errorCode), 'NewerFormat');

  writeFileSync(file, original);
  await assertRestores(newer, 'a');
});

test('a flipped bit in the format number is damage', async () => {
  const { path } = await backUp(0, 'a');
  writeFileSync(join(root, path), readFileSync(join(root, path), 'utf8').replace('"format":2', '"format":3'));
  assert.is(await readManifest(target, path).catch(errorCode), 'Damaged');
});

test('no data is removed while an index page is unreadable', async () => {
  await backUp(0, 'a');
  const earlier = blobs();
  const kept = await backUp(1, 'aa');
  const pages = blobs().filter((file) => !earlier.includes(file));
  for (const page of pages) flipBit(page);
  await backUp(2, 'b', { keep: 2 });
  for (const page of pages) flipBit(page);

  await assertRestores(kept, 'aa');
});

/** As during a copy of the target to another disk. */
async function whileMissing({ path }: { path: string }, work: () => Promise<unknown>): Promise<void> {
  renameSync(join(root, path), join(root, 'aside'));
  await work();
  renameSync(join(root, 'aside'), join(root, path));
}

test('the data of a missing manifest stays', async () => {
  const first = await backUp(0, 'a');
  await whileMissing(first, async () => {
    for (const days of [1, 2]) await backUp(days, 'b', { keep: 1 });
  });
  await assertRestores(first, 'a');
});

test('the data that a missing manifest shares with an expired one stays until both have expired', async () => {
  const retention = { keep: 1, keepMonthly: 2 };
  const january = await backUp(0, 'abc', retention);
  await backUp(40, 'abc', retention);
  const next = (days: number) => backUpImage(target, days * day, chunkOf('d'), retention);
  await whileMissing(january, async () => {
    for (const days of [41, 42]) await next(days);
  });
  await assertRestores(january, 'abc');

  await whileMissing(january, () => next(70));
  assert.is(storedChunks(), 1);
});

test('the next backup removes most data of a killed one', async () => {
  const letters = Array.from({ length: 160 }, (_, index) => String.fromCharCode(256 + index)).join('');
  await new Promise((onHang) => void backUp(0, letters, { beforeCommit: () => new Promise(onHang) }));
  const uploaded = blobs();
  await backUp(1, 'a');
  assert.ok(uploaded.filter((file) => !existsSync(file)).length >= 16);
});

test('the next backup finishes an interrupted removal', async () => {
  await backUpImage(target, 0, chunkOf('a'));
  const remove = target.remove.bind(target);
  target.remove = (path) => (path.endsWith('.volume') ? remove(path) : Promise.reject(new Error('unreachable')));
  assert.is((await backUp(1, 'b', { keep: 1 })).unremoved, 'unreachable');

  target.remove = remove;
  await backUp(2, 'b', { keep: 1 });
  assert.equal([storedChunks(), blobs().length], [1, 2]);
});

test('an intact pack is not written again, since a failed write may remove it', async () => {
  const patches = [{ offset: 0, data: chunkOf('p') }];
  const next = (days: number) => backUpImage(target, days * day, chunkOf('_'), { patches });
  await next(0);
  assert.is(inChunks((await next(1)).storedBytes), 0);
});

test("retention keeps the last backup whatever the dates, a user's file, and another node's upload", async () => {
  const future = await backUp(400_000, 'a');
  const old = await backUp(0, 'b');
  const [notes = '', upload = ''] = ['notes.txt', 'f'.repeat(64)].map((name) => join(root, 'volumes/a/b/01234567', name));
  writeFileSync(notes, 'mine');

  await assertRestores(await backUp(1, 'c', { keep: 1, beforeCommit: () => writeFileSync(upload, '') }), 'c');
  assert.equal([notes, upload, join(root, old.path), join(root, future.path)].map(existsSync), [true, true, false, false]);
});

test('backups that release 9fdb4c3e wrote, plain and encrypted, are restored, verified and pruned', async () => {
  execFileSync('tar', ['-C', root, '--zstd', '-xf', join(releasedDir, '9fdb4c3e/series.tar.zst')]);
  const secret = readFileSync(join(root, 'recovery.key'), 'utf8');
  const chunks = [...`A\0B${'\0'.repeat(30)}C`].map((byte) => Buffer.alloc(chunkBytes, byte));
  const image = Buffer.concat([...chunks, Buffer.from('end')]);
  const restores = async (path: string) => (await restoredImage(target, path, secret)).equals(image);

  const paths = ['01', '02'].map((date) => `volumes/a/b/1970-01-${date}T000000Z-0000000a.volume`);
  const isIntact = (path: string) => new Audit(target, { reads: () => true, secrets: async () => [secret] }).check(path);
  for (const path of paths) {
    assert.ok(await restores(path));
    assert.ok(await isIntact(path));
  }

  const [plain = '', encrypted = ''] = paths;
  assert.is(await failureOf(restoredImage(target, encrypted)), 'WrongKey');
  await backUp(2, 'a', { ids: ['01234567', '0000000a'], keep: 2, verifies: true });
  assert.equal([existsSync(join(root, plain)), blobs('0000000a').length], [false, 2]);
  assert.ok(await restores(encrypted));

  const [one = '', other = ''] = blobs('0000000a');
  writeFileSync(other, readFileSync(one));
  assert.equal([await isIntact(encrypted), await failureOf(restoredImage(target, encrypted, secret))], [false, 'Damaged']);
});

test.run();

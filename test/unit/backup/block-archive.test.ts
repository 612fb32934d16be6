/** Backups of large files: each block is stored once, is intact or reported as corrupt, and stays while a backup needs it. */
import { copyFileSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { archiveFile, openedList, readArchive, readBlockList, removeOldArchives } from '../../../src/backup/block-archive.ts';
import { inChunks } from '../../../src/backup/chunks.ts';
import { newRecoveryKey } from '../../../src/backup/encryption.ts';
import { DirectoryTarget } from '../../../src/backup/targets/directory.ts';
import { errorMessage } from '../../../src/lib/errors.ts';

const day = 86_400_000;

async function* blocks(text: string): AsyncGenerator<Uint8Array> {
  yield* inChunks(
    (async function* () {
      for (const character of text) yield Buffer.from(character === '_' ? '\0' : character);
    })(),
    4,
  );
}

async function withArchive(work: (dir: string, archive: { target: DirectoryTarget; dir: string; id: string }) => Promise<void>) {
  const dir = mkdtempSync(join(tmpdir(), 'ktk-archive-'));
  const archive = { target: new DirectoryTarget({ dir, onRootDisk: true }), dir: 'volumes/a/b', id: '01234567' };
  await work(join(dir, archive.dir), archive).finally(() => rmSync(dir, { recursive: true }));
}

async function contentOf(
  { target, dir }: { target: DirectoryTarget; dir: string },
  name: string,
  ...keys: string[]
): Promise<string> {
  const path = `${dir}/${name}`;
  const pieces: Uint8Array[] = [];
  const secrets = async () => keys;
  const list = await openedList(await readBlockList(target, path), secrets);
  for await (const piece of readArchive(target, path, list, secrets)) pieces.push(piece);
  return Buffer.concat(pieces).toString().replaceAll('\0', '_');
}

test('a block that several backups have is stored once, zeros never, and old backups go without harm to the others', async () => {
  await withArchive(async (dir, archive) => {
    const texts = ['aaaabbbb____cc', 'aaaaBBBB____cc', 'aaaaBBBBdddd__', 'aaaa____dddd__x'];
    const names: string[] = [];
    for (const [at, text] of texts.entries()) {
      const { name, bytes } = await archiveFile(archive, at * day, blocks(text), {}, 4);
      assert.is(bytes, text.length);
      names.push(name);
    }
    const stored = () => readdirSync(join(dir, archive.id)).length;
    // aaaa, bbbb, cc, BBBB, dddd, __x
    assert.is(stored(), 6);
    for (const [at, name] of names.entries()) assert.is(await contentOf(archive, name), texts[at]);
    writeFileSync(join(dir, 'of-a-person.volume'), '');
    const other = await archiveFile({ ...archive, id: '76543210' }, 0, blocks('aaaa'), {}, 4);
    await removeOldArchives(archive, 2);
    assert.equal(readdirSync(dir).sort(), [other.name, names[2], names[3], archive.id, '76543210', 'of-a-person.volume'].sort());
    assert.is(stored(), 4);
    for (const at of [2, 3]) assert.is(await contentOf(archive, names[at]!), texts[at]);
  });
});

test('encrypted blocks are stored once, too, removed by who cannot read them, and made anew for another key', async () => {
  await withArchive(async (dir, archive) => {
    const [old, next] = [await newRecoveryKey(), await newRecoveryKey()];
    const secret = Buffer.alloc(32, 7);
    const forOwner = ({ recipient }: { recipient: string }) => ({ ...archive, owner: { recipient, secret } });
    const plain = await archiveFile(archive, 0, blocks('aaaabbbb____cc'), {}, 4);
    const digests = readdirSync(join(dir, archive.id));
    const first = await archiveFile(forOwner(old), day, blocks('aaaabbbb____cc'), { claim: 'x' }, 4);
    const second = await archiveFile(forOwner(old), 2 * day, blocks('aaaaBBBB____cc'), {}, 4);
    const stored = () => readdirSync(join(dir, archive.id));
    assert.is(stored().length, 3 + 4);
    const third = await archiveFile(forOwner(next), 3 * day, blocks('aaaabbbb____cc'), {}, 4);
    assert.is(stored().length, 3 + 4 + 3);
    // Neither names nor lists reveal the blocks' content.
    for (const digest of digests)
      for (const { name } of [first, second, third]) assert.not.match(readFileSync(join(dir, name), 'utf8'), digest);

    const refused = (work: Promise<unknown>) =>
      work.then(
        () => 'no error',
        ({ code }) => code,
      );
    assert.is(await contentOf(archive, plain.name), 'aaaabbbb____cc');
    assert.is(await contentOf(archive, first.name, old.secret), 'aaaabbbb____cc');
    assert.is(await contentOf(archive, third.name, old.secret, next.secret), 'aaaabbbb____cc');
    assert.equal(
      await Promise.all([refused(contentOf(archive, first.name)), refused(contentOf(archive, third.name, old.secret))]),
      ['WrongKey', 'WrongKey'],
    );
    await removeOldArchives(archive, 2);
    assert.is(stored().length, 3 + 3);
    assert.is(await contentOf(archive, second.name, old.secret), 'aaaaBBBB____cc');
    // Someone with write access to the target swaps two blocks.
    const [one = '', other = ''] = (await readBlockList(archive.target, `${archive.dir}/${second.name}`)).blocks as string[];
    copyFileSync(join(dir, archive.id, one), join(dir, archive.id, other));
    assert.is(await refused(contentOf(archive, second.name, old.secret)), 'Damaged');
  });
});

test('a truncated file produces no backup; a modified block is reported', async () => {
  await withArchive(async (dir, archive) => {
    const broken = async function* () {
      yield* blocks('aaaabbbb');
      throw new Error('the disk fails');
    };
    const refused = (work: Promise<unknown>) => work.then(() => 'no error', errorMessage);
    assert.is(await refused(archiveFile(archive, 0, broken(), {}, 4)), 'the disk fails');
    assert.equal(readdirSync(dir), [archive.id]);
    const { name, storedBytes } = await archiveFile(archive, 0, blocks('aaaabbbb'), {}, 4);
    assert.is(storedBytes, 0);
    const [first = ''] = readdirSync(join(dir, archive.id));
    writeFileSync(join(dir, archive.id, first), 'x');
    assert.match(await refused(contentOf(archive, name)), /is corrupt$/);
  });
});

test("retention keeps a new backup beside one dated in the future, and a user's file among the blocks", async () => {
  await withArchive(async (dir, archive) => {
    await archiveFile(archive, Date.UTC(2999, 0), blocks('aaaa'), {}, 4);
    const old = await archiveFile(archive, 0, blocks('bbbb'), {}, 4);
    const { name } = await archiveFile(archive, day, blocks('cccc'), {}, 4);
    writeFileSync(join(dir, archive.id, 'notes.txt'), 'mine');
    await removeOldArchives(archive, 1);
    assert.is(readFileSync(join(dir, archive.id, 'notes.txt'), 'utf8'), 'mine');
    assert.is(await contentOf(archive, name), 'cccc');
    assert.not.ok(readdirSync(dir).includes(old.name));
  });
});

test.run();

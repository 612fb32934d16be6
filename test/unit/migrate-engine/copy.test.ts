/** Copies directories and devices with the real scripts, in small parts. */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { copyFileSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { newRecoveryKey } from '../../../src/backup/encryption.ts';
import { openArchive } from '../../../src/cli/migrate/open-archive.ts';
import { type Archive, saveArchive, writeEncrypted } from '../../../src/migrate-engine/archive.ts';
import { ChecksumMismatch, filesOf, partFileOf, readVolume, removeSupersededParts } from '../../../src/migrate-engine/parts.ts';
import { copyVolume } from '../../../src/migrate-engine/source/copy.ts';
import { hostShell, type Shell } from '../../../src/migrate-engine/source/shell.ts';
import { test } from '../../support/uvu.ts';

const root = mkdtempSync(join(tmpdir(), 'kontiki-migrate-'));
const { PATH } = process.env;
const { secret, recipient } = await newRecoveryKey();
const partBytes = 32 << 10;
const failureOf = (work: Promise<unknown>) => work.catch((error: unknown) => error);

test.after(() => {
  process.env.PATH = PATH;
  rmSync(root, { recursive: true });
});

function setUp() {
  const dir = mkdtempSync(join(root, 'export-'));
  const data = `${dir}-data`;
  const archive: Archive = { format: 2, id: 'id', recipient, entries: [], unreadApis: [], copies: {} };
  const opened = { dir, keys: [secret], archive };
  mkdirSync(data);
  writeFileSync(join(data, 'a-sparse'), 'start');
  truncateSync(join(data, 'a-sparse'), 1 << 20);
  writeFileSync(join(data, 'table'), randomBytes(10 * partBytes));

  /** Returns the bytes that were transferred. */
  async function copy(shell: Shell = hostShell(data), isDevice = false): Promise<number> {
    let counted = 0;
    const progress = {
      begin: () => undefined,
      warn: () => undefined,
      add(bytes: number) {
        counted += bytes;
      },
    };
    const fileOf = partFileOf.bind(undefined, opened, 'v');
    const copied = await copyVolume({ open: async () => shell, isDevice, fileOf, recipient, progress, partBytes });
    archive.copies.v = { ...copied, exportId: archive.id };
    return counted - copied.bytes;
  }
  return { dir, data, opened, copy, content: () => buffer(readVolume(opened, 'v')) };
}

/** Changes the output of the first transfer, which follows the checksums. */
function disturbed(path: string, disturb: (output: Buffer) => Iterable<Buffer>): Shell {
  const shell = hostShell(path);
  let runs = 0;
  return {
    ...shell,
    async *run(script, args) {
      yield* ++runs === 2 ? disturb(await buffer(shell.run(script, args))) : shell.run(script, args);
    },
  };
}

test('a missing directory or device is not an empty volume', async () => {
  const { copy, dir } = setUp();
  for (const isDevice of [false, true]) assert.instance(await failureOf(copy(hostShell(join(dir, 'missing')), isDevice)), Error);
  assert.equal(readdirSync(dir), []);
});

test('a lost connection costs only the unfinished part, and unchanged data is not sent again', async () => {
  const { copy, data, content } = setUp();
  const shell = disturbed(data, function* (output) {
    yield output.subarray(0, 5 * partBytes + 100);
    throw new Error('connection lost');
  });
  assert.is(await copy(shell), (await content()).length + 100);
  execFileSync('tar', ['--compare', '-f', '-', '-C', data], { input: await content() });
  assert.is(await copy(), 0);
});

test('a bit that flips on the way fails the copy, and the next one resumes there', async () => {
  const { copy, data, content } = setUp();
  const shell = disturbed(data, (output) => [Buffer.from(output.with(3 * partBytes, output[3 * partBytes]! ^ 1))]);
  assert.instance(await failureOf(copy(shell)), ChecksumMismatch);
  assert.is(await copy(), (await content()).length - 3 * partBytes);
});

test('of a device, zeros are sent once, and later only the changed parts', async () => {
  const { copy, data, dir, opened, content } = setUp();
  const device = join(data, 'a-sparse');
  assert.is(await copy(hostShell(device), true), 2 * partBytes);

  writeFileSync(device, 'later', { flag: 'r+' });
  assert.is(await copy(hostShell(device), true), partBytes);
  await removeSupersededParts(opened, 'v');
  assert.is(readdirSync(dir).length, 2);
  assert.ok(readFileSync(device).equals(await content()));
});

test('a well-formed part with other content is refused', async () => {
  const { copy, opened, content } = setUp();
  await copy();
  const [first, second] = filesOf(opened, 'v');
  copyFileSync(first!, second!);
  assert.instance(((await failureOf(content())) as Error).cause, ChecksumMismatch);
});

test('an export in the format of release 1.0 is read', async () => {
  const { dir, opened } = setUp();
  await saveArchive(dir, { ...opened.archive, format: 1, copies: { v: { bytes: 3, files: 1, exportId: 'id' } } });
  await writeEncrypted(join(dir, 'v.tar.zst.age'), Readable.from([Buffer.from('tar')]), recipient);
  writeFileSync(`${dir}.key`, secret);
  assert.is(`${await buffer(readVolume(await openArchive(dir, {}), 'v'))}`, 'tar');
});

test('a copy is refused if tar fails, or a file changes after tar has read it', async () => {
  const tar = execFileSync('sh', ['-c', 'command -v tar'], { encoding: 'utf8' }).trim();
  process.env.PATH = `${root}:${PATH}`;
  for (const afterwards of ['exit 2', 'echo row >>table']) {
    const { copy, dir } = setUp();
    writeFileSync(join(root, 'tar'), `#!/bin/sh\n"${tar}" "$@"; [ "$1" = --version ] || ${afterwards}\n`, { mode: 0o755 });
    assert.instance(await failureOf(copy()), Error);
    assert.equal(readdirSync(dir), []);
  }
});

test.run();

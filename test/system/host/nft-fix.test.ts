/** The patch of the bundled nft, on this host's copy of the same library. test/long/host-programs runs other versions beside it. */
import { execFileSync } from 'node:child_process';
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { nftLibrary, withNftFix } from '../../../scripts/package/nft-fix.ts';
import { addSets, assertListsSets } from '../../support/nft-sets.ts';
import { suite } from '../../support/uvu.ts';

const test = suite('patched nft');
const architecture = process.arch === 'arm64' ? 'arm64' : 'amd64';
const patched = () => withNftFix(readFileSync(globSync(`/usr/lib/*-linux-gnu/${nftLibrary}`)[0] ?? nftLibrary), architecture);

test("it reads a newer nft's set, and still reads the types of its own", () => {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-nft-'));
  try {
    writeFileSync(join(dir, nftLibrary), patched());
    const script = `${addSets}; nft list ruleset`;
    const env = { ...process.env, LD_LIBRARY_PATH: dir };
    assertListsSets(execFileSync('unshare', ['--net', 'sh', '-ec', script], { env, encoding: 'utf8' }));
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test('a library with other code is refused', () => {
  const other = patched();
  assert.throws(() => withNftFix(other, architecture));
});

test.run();

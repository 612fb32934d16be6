/** The patch of the bundled nft, on this host's copy of the same library. test/long/host-programs runs other versions beside it. */
import { execFileSync } from 'node:child_process';
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { nftLibrary, withNftFix } from '../../../scripts/package/nft-fix.ts';
import { suite } from '../../support/uvu.ts';

const test = suite('patched nft');
const architecture = process.arch === 'arm64' ? 'arm64' : 'amd64';
const patched = () => withNftFix(readFileSync(globSync(`/usr/lib/*-linux-gnu/${nftLibrary}`)[0] ?? nftLibrary), architecture);

/** The netlink messages of nft 1.1.3 for `add set inet bans addresses { type ipv4_addr; }`, recorded with strace. */
const newerSet = [
  '140000001000010000000000000000000000000a',
  '64000000090a01040100000000000000010000000900010062616e73000000000e0002006164647265737365730000000800',
  '0300000000000800040000000007080005000000000408000a000000000114000d0000040200000003080004040000000100',
  '140000001100010002000000000000000000000a',
].join('');
const sendToNetfilter = 'socket(S, 16, 3, 12) && send(S, pack("H*", shift), 0) or die $!';

test("it reads a newer nft's set, and still reads the types of its own", () => {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-nft-'));
  try {
    writeFileSync(join(dir, nftLibrary), patched());
    const script = `nft add table inet bans; perl -e '${sendToNetfilter}' ${newerSet}
      nft 'add table ip own; add set ip own ports { typeof tcp dport; }'; nft list ruleset`;
    const env = { ...process.env, LD_LIBRARY_PATH: dir };
    const listing = execFileSync('unshare', ['--net', 'sh', '-ec', script], { env, encoding: 'utf8' });

    assert.match(listing, /set addresses \{\s+type ipv4_addr/);
    assert.match(listing, /set ports \{\s+typeof tcp dport/);
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test('a library with other code is refused', () => {
  const other = patched();
  assert.throws(() => withNftFix(other, architecture));
});

test.run();

/** Signs with the release's script, and verifies with the commands of the manual. */
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { suite } from '../../support/uvu.ts';

const test = suite('the signature of a release');
const script = 'scripts/release/sign.sh';
let root = '';

const succeeds = (command: string) =>
  spawnSync('bash', ['-ec', command], { cwd: root, env: { PATH: process.env.PATH } }).status === 0;
const signs = (key: string, option = '') => succeeds(`KONTIKI_SIGNING_KEY=${key} bash ${script} ${option}`);

function verifies(): boolean {
  const [commands] = /^ssh-keygen -Y verify[^`]+/m.exec(readFileSync('docs/reference/behavior/installation.md', 'utf8')) ?? [];
  assert.ok(commands);
  return succeeds(`cp release-signers packages; cd packages; ${commands}`);
}

test.before.each(() => {
  root = join(mkdtempSync(join(tmpdir(), 'kontiki-sign-')), 'checkout');
  cpSync(script, join(root, script));
  const setup = `for name in key other; do ssh-keygen -q -t ed25519 -N '' -f ../$name; done
    echo "kontiki $(cat ../key.pub)" >release-signers
    mkdir packages; cd packages; echo program >kontiki; sha256sum kontiki >SHA256SUMS`;
  assert.ok(succeeds(setup));
});
test.after.each(() => rmSync(join(root, '..'), { recursive: true }));

test('a signed release verifies until a package or the checksums change', () => {
  assert.ok(signs('../key'));
  assert.ok(verifies());

  for (const change of ['echo other >kontiki', 'sha256sum kontiki >SHA256SUMS']) {
    assert.ok(succeeds(`cd packages; ${change}`));
    assert.not.ok(verifies(), change);
  }
});

test('a binary outside its directory is verified too, whatever lies beside it', () => {
  assert.ok(succeeds('cd packages; mkdir amd64; mv kontiki amd64; echo other >a.deb; sha256sum amd64/kontiki a.deb >SHA256SUMS'));
  assert.ok(signs('../key'));
  assert.not.ok(verifies());

  assert.ok(succeeds('cd packages; mv amd64/kontiki .'));
  assert.ok(verifies());

  assert.ok(succeeds('echo tampered >packages/kontiki'));
  assert.not.ok(verifies());
});

test('a missing key, an unlisted key, a key in the checkout and damaged packages get no signature', () => {
  assert.ok(signs('../key', '--check'));
  assert.ok(succeeds('cp ../key packages/key'));
  for (const key of ['', '../other', 'packages/key']) assert.not.ok(signs(key, '--check') || signs(key), key);

  assert.ok(succeeds('echo damaged >packages/kontiki'));
  assert.not.ok(signs('../key'));
  assert.not.ok(existsSync(join(root, 'packages/SHA256SUMS.sig')));
});

test.run();

/** Runs the machine code that Kontiki writes or patches on an arm64 kernel. It needs no packages of Kontiki. */
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { nftLibrary, withNftFix } from '../../../scripts/package/nft-fix.ts';
import { executable } from '../../../src/agent/runtime/executable.ts';
import { denials } from '../../../src/agent/runtime/trial-program.ts';
import { addSets, assertListsSets } from '../../support/nft-sets.ts';
import { suite } from '../../support/uvu.ts';
import { prepareVm } from './vm.ts';

const test = suite('machine code on arm64');

const asFirstProcess = 'unshare -p -f -m --mount-proc';
const scripts = {
  patched: `export LD_LIBRARY_PATH=/ours; ${addSets}; nft list ruleset`,
  unpatched: 'nft list ruleset',
  start: `K=%FA%BE /ours/start /none /applets/sh '' sh -c 'echo $K $0' %FBc`,
  missing: `/ours/start /none '' none`,
  gate: `echo ab | /ours/gate /none /applets/cat '' cat`,
  pause: `/ours/pause & until grep -q 'SigIgn:.*1....$' /proc/$!/status && grep -q sleeping /proc/$!/status; do :; done; kill $!; wait $!`,
  trial: `${asFirstProcess} /ours/trial; wc -c < /file`,
  // The file of the trial before belongs to root.
  denied: `${asFirstProcess} perl -e '$< = $> = 1; exec "/ours/trial"'`,
  exit: '/ours/exit',
};
let output: typeof scripts;

test.before(() => {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-arm64-'));
  try {
    const { root, run } = prepareVm(dir, ['nftables', 'perl-base']);
    const ours = join(root, 'ours');
    mkdirSync(ours);

    const [library = nftLibrary] = globSync(join(root, 'usr/lib/aarch64-linux-gnu', nftLibrary));
    writeFileSync(join(ours, nftLibrary), withNftFix(readFileSync(library), 'arm64'));
    for (const name of ['start', 'gate', 'pause', 'trial', 'exit'] as const)
      writeFileSync(join(ours, name), executable(name, 'arm64'), { mode: 0o755 });

    output = run(scripts);
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test("the patched nft reads a newer nft's set and the types of its own, while Debian's crashes", () => {
  assertListsSets(output.patched);
  assert.match(output.patched, /exit 0$/);
  assert.match(output.unpatched, /exit 139$/);
});

test('the launcher decodes variables and arguments, and reports a missing command', () => {
  assert.is(output.start, 'a% bc\nexit 0');
  assert.is(output.missing, "failed to execute the container's command\nexit 127");
});

test('the gate takes one byte of the input', () => assert.is(output.gate, 'b\nexit 0'));

test('the pause process ignores SIGCHLD, and sleeps until it is killed', () => assert.match(output.pause, /exit 143$/));

test('the trial passes, and tells a denial', () => {
  assert.is(output.trial, '1\nexit 0');
  assert.is(output.denied, `exit ${denials.write.exitCode}`);
  assert.is(output.exit, 'exit 0');
});

test.run();

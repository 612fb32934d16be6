/** A new binary on trial, with the wrapper script that shells run in its place. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { InstalledBinary } from '../../../../../src/cluster/upgrade/linux/own-program.ts';
import { asRoot } from '../../../../support/as-root.ts';
import { suite } from '../../../../support/uvu.ts';

const test = suite('own program');
const dirs: string[] = [];
test.after(() => {
  for (const dir of dirs) rmSync(dir, { recursive: true });
});

/** A node whose binaries are scripts. */
function node(next: string, limits = { startsMax: 2, worksSeconds: 20, confirmedSeconds: 20 }) {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-own-'));
  dirs.push(dir);
  const binaryPath = join(dir, 'kontiki');
  const write = (path: string, text: string) => writeFileSync(path, `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  write(binaryPath, 'echo old');
  write(`${binaryPath}.next`, next);
  const program = (build: string) =>
    new InstalledBinary(
      { KONTIKI_FILE: binaryPath, KONTIKI_BUILD: build, KONTIKI_SERVICE: 'runit' },
      'file:///elsewhere',
      limits,
    );
  const outputOf = (word: string) => spawnSync(binaryPath, [word], { encoding: 'utf8' }).stdout.trim();
  return { binaryPath, dir, program, says: outputOf };
}

const trial = { order: 'o', build: 'new' };

test('a binary that fails to start is retried, then the previous one is restored and reports it', async () => {
  const { binaryPath, program, says } = node('echo new; exit 1');
  await program('old').try(trial);
  assert.equal(['up', 'up', 'up', 'up'].map(says), ['new', 'new', 'old', 'old']);
  const after = program('old');
  assert.equal(after.facts.failed, { order: 'o', what: 'returned' });
  await after.works();
  assert.not.ok(after.isOnTrial);
  assert.not.ok(existsSync(`${binaryPath}.next`));
});

test('other commands use the old binary meanwhile; once confirmed, the new one replaces it', async () => {
  const { binaryPath, dir, program, says } = node('echo new');
  await program('old').try(trial);
  assert.equal([says('status'), says('up')], ['old', 'new']);
  const now = program('new');
  assert.equal([now.isOnTrial, now.facts.failed], [true, undefined]);
  await now.works();
  await now.confirm();
  assert.equal([says('status'), says('up'), now.isOnTrial], ['new', 'new', false]);
  assert.equal(readdirSync(dir).sort(), ['kontiki', 'kontiki.old']);
  await now.goBack();
  assert.equal([says('up'), program('old').facts.failed], ['old', undefined]);
  assert.equal(readdirSync(dir), ['kontiki']);
  assert.match(readFileSync(binaryPath, 'utf8'), /old/);
});

asRoot(test)('an upgrade leaves no program that belongs to a user', async () => {
  const { binaryPath, program, says } = node('echo new');
  const owners = () => ['', '.old'].map((suffix) => statSync(`${binaryPath}${suffix}`)).map(({ uid, gid }) => `${uid}:${gid}`);
  chownSync(binaryPath, 1000, 1000);
  await program('old').try(trial);
  assert.equal([owners(), says('status'), says('up')], [['0:0', '0:0'], 'old', 'new']);
  await program('new').confirm();
  assert.equal(owners(), ['0:0', '0:0']);
});

for (const [what, works] of [
  ['never works', false],
  ['is not confirmed', true],
] as const) {
  test(`a program that ${what} in time is ended, and the one before it comes back`, async () => {
    const { binaryPath, program, says } = node('exec sleep 60', { startsMax: 2, worksSeconds: 1, confirmedSeconds: 1 });
    await program('old').try(trial);
    const daemon: ChildProcess = spawn(binaryPath, ['up'], { stdio: 'ignore' });
    if (works) await program('new').works();
    const [, signal] = await once(daemon, 'exit');
    assert.is(signal, 'SIGKILL');
    assert.is(says('up'), 'old');
    assert.is(program('old').facts.failed?.what, 'returned');
  });
}

test('a binary can read the settings on a host without the links in /dev', async () => {
  const { program } = node('case $3 in /dev/*) exit 2 ;; esac; echo "$3 $(cat "$3")" >&2; exit 1');
  assert.is(await program('old').settingsRefusal('.next', { a: 1 }), 'ClusterSettings {"a":1}');
});

test('a program of apt, of a container or of no service has another owner', () => {
  const variables = { KONTIKI_FILE: '/usr/local/bin/kontiki.next', KONTIKI_BUILD: 'b', KONTIKI_SERVICE: 'systemd' };
  const ownerOf = (env: object, url = 'file:///x') => new InstalledBinary(env as NodeJS.ProcessEnv, url).facts.owner;
  assert.is(new InstalledBinary(variables, 'file:///x').file, '/usr/local/bin/kontiki');
  assert.equal(
    [
      ownerOf(variables),
      ownerOf({}, 'file:///usr/lib/kontiki/dist/main.js'),
      ownerOf({ ...variables, KONTIKI_CONTAINER: '1' }),
      ownerOf({ ...variables, KONTIKI_SERVICE: undefined }),
      ownerOf({ ...variables, KONTIKI_FILE: 'kontiki' }),
    ],
    ['kontiki', 'apt', 'other', 'other', 'other'],
  );
});

test.run();

/** System calls that the executor makes itself instead of running a command. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { Executor } from '../../../src/host/executor.ts';
import { createExecutor } from '../../../src/host/linux/executor/executor.ts';
import { changeNetwork, makeNamespaces, mountFileSystem } from '../../../src/host/linux/executor/system-calls.ts';
import { deleteAll } from '../../../src/host/linux/file-systems/deletion.ts';
import { mountsBelow, removeTree, unmountBelow } from '../../../src/host/linux/file-systems/mounts.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { insideMessages } from '../../../src/network/pod/kernel/netlink.ts';
import { test } from '../../support/uvu.ts';

let executor: Executor;
let dir: string;
test.before.each(async () => {
  executor = await createExecutor({ logger: silentLogger });
  dir = mkdtempSync(join(tmpdir(), 'kontiki-calls-'));
});
test.after.each(async () => {
  await executor.close();
  rmSync(dir, { recursive: true });
});

const file = (name: string) => {
  writeFileSync(join(dir, name), '');
  return join(dir, name);
};
const namespacesOfCommands = () =>
  executor.check(
    'readlink',
    ['net', 'ipc', 'uts'].map((kind) => `/proc/self/ns/${kind}`),
  );

/** The error message; empty on success. */
const refusal = (done: Promise<void>) =>
  done.then(
    () => '',
    (error: Error) => error.message,
  );

test('namespaces are made and bound, and the executor is back in its own, also after a failure', async () => {
  const before = await namespacesOfCommands();
  const files = { net: file('net'), uts: file('uts') };
  try {
    await makeNamespaces(executor, files, 'elsewhere');
    const inside = ['--net', '--uts'].map((option, at) => `${option}=${Object.values(files)[at]}`);
    assert.is(execFileSync('nsenter', [...inside, 'hostname'], { encoding: 'utf8' }), 'elsewhere\n');
    assert.is(await namespacesOfCommands(), before);
    const failed = await refusal(makeNamespaces(executor, { ipc: join(dir, 'missing') }));
    assert.match(failed, 'No such file or directory');
    assert.is(await namespacesOfCommands(), before);
  } finally {
    for (const one of Object.values(files)) await executor.check('umount', [one]);
  }
});

test('all container mounts below a directory are removed, also stacked ones, and busy ones if they are private', async () => {
  for (const name of ['pod/memory', 'pod/files', 'pod-2']) mkdirSync(join(dir, name), { recursive: true });
  const tmpfs = (name: string) =>
    mountFileSystem(executor, { type: 'tmpfs', source: 'tmpfs', target: join(dir, name), options: [] });
  for (const name of ['pod/memory', 'pod/memory', 'pod-2']) await tmpfs(name);
  const net = file('pod/net');
  await makeNamespaces(executor, { net });
  const user = spawn('sleep', ['1000'], { cwd: join(dir, 'pod/memory'), stdio: 'ignore' });
  try {
    await once(user, 'spawn');
    assert.match(await refusal(unmountBelow(join(dir, 'pod'), executor)), join(dir, 'pod/memory'));
    await unmountBelow(join(dir, 'pod'), executor, { isPrivate: true });
    assert.equal(await mountsBelow(join(dir, 'pod'), join(dir, 'pod-2')), [join(dir, 'pod-2')]);
    // Anything else is left to `umount`.
    await executor.check('mount', ['--bind', dir, join(dir, 'pod/files')]);
    await tmpfs('pod/memory');
    await unmountBelow(join(dir, 'pod'), executor);
    assert.equal(await mountsBelow(join(dir, 'pod')), []);
  } finally {
    user.kill();
    await unmountBelow(dir, executor);
  }
});

test('directories are deleted with all their content, except what is mounted in them', async () => {
  const doomed = join(dir, 'doomed');
  const isGone = async () => {
    await deleteAll(executor, doomed);
    return !existsSync(doomed);
  };
  assert.ok(await isGone(), 'there is none');
  const fill = (script: string) => execFileSync('sh', ['-c', `mkdir -p "$0/a/b" && cd "$0" && ${script}`, doomed]);
  fill('touch a/file && ln -s /etc a/b/link && chmod 0 a');
  assert.ok(await isGone(), 'a small one');
  fill('seq 200 | xargs touch');
  assert.ok(await isGone(), 'one with many files');
  fill('head -c 100000 /dev/zero > a/zeros');
  assert.ok(await isGone(), 'one with a large file');
  fill(`touch "$(printf 'a/\\377')"`);
  assert.ok(await isGone(), 'a name that is not UTF-8');
  fill('mount -t tmpfs tmpfs a/b && touch a/b/kept');
  try {
    assert.match(await refusal(deleteAll(executor, doomed)), 'a/b');
    assert.ok(existsSync(join(doomed, 'a/b/kept')));
  } finally {
    await unmountBelow(doomed, executor);
  }
});

/** A pod directory behind a symlink, with a bind mount of a user's directory from the same file system, as a subPath of a hostPath is. */
async function withBoundPod(work: (pod: string) => Promise<void>): Promise<void> {
  const base = mkdtempSync(join(dir, 'bound-'));
  const script = 'mkdir -p disk/pod/sub user && touch user/kept && ln -s disk pods && mount --bind user disk/pod/sub';
  execFileSync('sh', ['-c', script], { cwd: base });
  try {
    await work(join(base, 'pods/pod'));
  } finally {
    await unmountBelow(base, executor);
  }
  assert.ok(existsSync(join(base, 'user/kept')));
}

test('nothing is deleted through a bind mount from the same file system', () =>
  withBoundPod(async (pod) => {
    assert.match(await refusal(deleteAll(executor, pod)), join(pod, 'sub'));
    execFileSync('sh', ['-c', 'seq 200 | xargs touch'], { cwd: pod });
    assert.match(await refusal(deleteAll(executor, pod)), join(pod, 'sub'));
  }));

test('mounts are found and unmounted behind a symlinked parent directory', () =>
  withBoundPod(async (pod) => {
    assert.equal(await mountsBelow(pod), [join(pod, 'sub')]);
    await removeTree(pod, executor);
    assert.not.ok(existsSync(pod));
  }));

test('a symlink is removed, and what is mounted behind it stays', () =>
  withBoundPod(async (pod) => {
    const link = join(dir, 'link');
    symlinkSync(pod, link);
    await removeTree(link, executor);
    assert.equal([existsSync(link), existsSync(join(pod, 'sub/kept'))], [false, true]);
  }));

test('the first message that the kernel rejects is reported, and aborts the change', async () => {
  const net = file('net');
  await makeNamespaces(executor, { net });
  try {
    const link = {
      device: `ktkt${process.pid}`,
      mac: '0a:58:0a:62:00:02',
      mtu: 1_450,
      addresses: [{ ip: 0x0a62_0002, gateway: 0x0a62_0001 }],
    };
    assert.is(await refusal(changeNetwork(executor, insideMessages(link), net)), '');
    const again = await refusal(changeNetwork(executor, insideMessages(link), net));
    assert.match(again, 'message 1: File exists');
  } finally {
    await executor.check('ip', ['link', 'delete', `ktkt${process.pid}`]);
    await executor.check('umount', [net]);
  }
});

test('a process blocked on a named pipe is released, whichever side comes first, and other requests are served meanwhile; the pipe is then removed', async () => {
  const pipe = join(dir, 'pipe');
  const write = () => spawn('sh', ['-c', 'printf 0 > "$1"', 'sh', pipe], { stdio: 'ignore' });
  for (const writerFirst of [true, false]) {
    execFileSync('mkfifo', [pipe]);
    if (writerFirst) write();
    const taken = executor.run('+take', ['30', pipe]);
    if (!writerFirst) {
      // Served while the pipe, which is open by then, is still blocked.
      await executor.run('true', []);
      write();
    }
    assert.is((await taken).exitCode, 0);
    assert.not(existsSync(pipe));
  }
});

test('a waiting reader of a named pipe gets data; without a reader the pipe stays', async () => {
  const pipe = join(dir, 'pipe');
  execFileSync('mkfifo', [pipe]);
  const refused = await executor.run('+give', [pipe]);
  assert.match(refused.stderr, 'No such device or address');
  assert.ok(existsSync(pipe));
  // Opened before the command starts, as in a created container.
  const reader = spawn('sh', ['-c', 'exec 4<>"$1"; echo open; head -c 1 <&4', 'sh', pipe], {
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  const output = reader.stdout[Symbol.asyncIterator]();
  assert.is(String((await output.next()).value), 'open\n');
  assert.is((await executor.run('+give', [pipe])).exitCode, 0);
  assert.is(String((await output.next()).value), '\0');
  assert.not(existsSync(pipe));
});

test('the pipe stays if no writer comes in time', async () => {
  const pipe = join(dir, 'pipe');
  execFileSync('mkfifo', [pipe]);
  assert.is((await executor.run('+take', ['1', pipe])).exitCode, 1);
  assert.ok(existsSync(pipe));
});

test.run();

import * as assert from 'uvu/assert';
import { FileCalls, responseMsMax } from '../../../../../src/host/linux/file-systems/file-calls.ts';
import { errorCode } from '../../../../../src/lib/errors.ts';
import { ManualClock } from '../../../../support/manual-clock.ts';
import { test } from '../../../../support/uvu.ts';

/** Calls outside /opt block until `server` resolves. Nothing can kill them, as with FUSE. */
function world() {
  const clock = new ManualClock();
  const server = Promise.withResolvers<void>();
  const nas = { device: '0:50', type: 'nfs4', propagation: 'private' as const, source: 'nas:/media' };
  const root = { device: '8:1', type: 'ext4', propagation: 'private' as const, source: '/dev/sda1', point: '/' };
  const mounts = [root, { ...nas, point: '/nas' }, { ...nas, point: '/pod/bound' }];
  const processes: { hasEnded: boolean }[] = [];

  async function start() {
    const process = {
      hasEnded: false,
      async request([path]: readonly unknown[]) {
        if (path !== '/opt') await server.promise;
        return [Buffer.from('done')];
      },
      kill() {
        process.hasEnded = true;
      },
    };
    processes.push(process);
    return process;
  }

  const calls = new FileCalls({ start, mounts: () => mounts, clock, background: clock });
  const run = (path: string, killIfLate = false) => calls.run(path, [path], { killIfLate }).then(String, errorCode);
  const alive = () => processes.filter(({ hasEnded }) => !hasEnded).length;
  return { clock, server, mounts, calls, run, alive };
}

test('a hung file system blocks one process, fails its own calls, and recovers', async () => {
  const { clock, server, calls, run, alive } = world();
  const hung = ['/pod/bound/a', '/nas', '/nas/b', '/opt/../nas/c'].map((path) => run(path));
  const other = run('/opt');
  await clock.advance(1_000);
  assert.equal([await other, alive(), calls.unresponsive()], ['done', 2, []]);

  await clock.advance(responseMsMax);
  assert.equal(await Promise.all([...hung, run('/nas/later')]), Array(5).fill('MountUnresponsive'));
  assert.equal([alive(), calls.unresponsive()], [2, ['/nas (nfs4 nas:/media)']]);

  server.resolve();
  await clock.advance(1);
  assert.equal([await run('/nas'), alive(), calls.unresponsive()], ['done', 1, []]);
  await clock.advance(600_000);
  assert.is(alive(), 0);
});

test('a slow file system fails nothing', async () => {
  const { clock, server, run } = world();
  const slow = [run('/nas/a'), run('/nas/b')];
  await clock.advance(responseMsMax - 1);
  server.resolve();
  assert.equal(await Promise.all(slow), ['done', 'done']);
});

test('a detached mount is forgotten', async () => {
  const { clock, mounts, calls, run, alive } = world();
  void run('/nas');
  await clock.advance(2 * responseMsMax);
  mounts.splice(1);
  await clock.advance(responseMsMax);
  assert.equal([calls.unresponsive(), calls.isOverdue('/nas'), alive()], [[], false, 0]);
});

test('a call that seems to hang on the root file system blocks no other path', async () => {
  const { clock, run } = world();
  const hung = run('/detached');
  await clock.advance(2 * responseMsMax);
  assert.equal([await hung, await run('/opt')], ['MountUnresponsive', 'done']);
});

test('a call that must not take effect late is killed at its deadline', async () => {
  const { clock, run, alive } = world();
  const aliveAtFailure = run('/nas', true).then(alive);
  await clock.advance(2 * responseMsMax);
  assert.is(await aliveAtFailure, 0);
});

test.run();

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { type LabPeer, pidOf } from '../../../../src/local-cluster/state/state.ts';
import { test } from '../../../support/uvu.ts';

const dir = mkdtempSync(join(tmpdir(), 'kontiki-lab-state-'));
const peer: LabPeer = {
  number: 1,
  name: 'peer-1',
  dataDir: dir,
  configFile: join(dir, 'config.yaml'),
  logFile: join(dir, 'log'),
  pidFile: join(dir, 'pid'),
  localPort: 0,
};
test.after(() => rmSync(dir, { recursive: true }));

const written = (pid: number | undefined) => writeFileSync(peer.pidFile, String(pid));

test('a daemon runs at every moment while it replaces one program by the next, and not when it has ended', async () => {
  let polls = 0;
  for (let round = 0; round < 20; round++) {
    // Each shell execs the next; in between, the command line is empty.
    const chain = 'n=$1; [ $n = 0 ] && exec sleep 60; exec sh -c "$0" "$0" $((n - 1)) "$2"';
    const child = spawn('sh', ['-c', chain, chain, '10', peer.configFile], { stdio: 'ignore' });
    written(child.pid);
    // The final sleep no longer names the configuration; until then every poll must find the process.
    while (pidOf(peer) === child.pid) polls++;
    const { stdout } = spawn('ps', ['-o', 'args=', '-p', String(child.pid)], { stdio: ['ignore', 'pipe', 'ignore'] });
    let args = '';
    for await (const chunk of stdout) args += chunk;
    const exited = once(child, 'exit');
    child.kill('SIGKILL');
    await exited;
    assert.match(args, 'sleep 60');
    assert.is(pidOf(peer), undefined);
  }
  // On a busy host a round may end before the first poll, but not every round.
  assert.ok(polls > 0);
});

test('a daemon that was killed runs until its last thread has ended, since its files are open until then', async () => {
  const program = `import ctypes, sys, threading
threading.Thread(target=sys.stdin.read).start()
ctypes.CDLL(None).pthread_exit(None)`;
  const child = spawn('/usr/bin/python3', ['-c', program, peer.configFile], { stdio: ['pipe', 'ignore', 'inherit'] });
  const exited = once(child, 'exit');
  written(child.pid);
  const stateOf = () => /^State:\t(.)/m.exec(readFileSync(`/proc/${child.pid}/status`, 'utf8'))?.[1];
  while (stateOf() !== 'Z') assert.is(pidOf(peer), child.pid);
  assert.is(child.exitCode, null);
  assert.is(pidOf(peer), child.pid);
  child.stdin.end();
  await exited;
  assert.is(pidOf(peer), undefined);
});

test('a number that another program has now is not the daemon', () => {
  written(process.pid);
  assert.is(pidOf(peer), undefined);
  rmSync(peer.pidFile);
  assert.is(pidOf(peer), undefined);
});

test.run();

import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { crunCommand } from '../../../src/agent/runtime/crun.ts';
import { test } from '../../support/uvu.ts';

test("crun gets a null device that is not the host's, and other streams as they are", async () => {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-crun-'));
  try {
    const wrapper = await crunCommand('/bin/sh', dir);
    const script = 'cat && echo unseen >&2 && stat -L -c "%d %t,%T %a" /dev/stdin /dev/stderr';

    for (const command of ['create', 'run', 'exec']) {
      const output = execFileSync(wrapper, ['-c', script, command], { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] });
      assert.match(output, /^(\d+) 1,3 666\n\1 1,3 666\n$/);
      assert.is.not(Number.parseInt(output, 10), statSync('/dev/null').dev, command);
    }
    assert.is(execFileSync(wrapper, ['-c', 'cat', 'exec'], { encoding: 'utf8', input: 'text' }), 'text');
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test('a host that cannot create devices does not give crun its /dev/null either', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-crun-'));
  try {
    const script = 'cat && stat -L -c %F /dev/stdin /dev/stdout';
    const args = ['--bounding-set=-mknod', '--inh-caps=-mknod', await crunCommand('/bin/sh', dir), '-c', script, 'create'];

    assert.is(spawnSync('setpriv', args, { encoding: 'utf8', stdio: ['ignore', 'ignore', 'pipe'] }).stderr, 'fifo\nsocket\n');
    assert.is.not(spawnSync('setpriv', args, { stdio: 'ignore' }).status, 0);
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test.run();

import { execFileSync } from 'node:child_process';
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

test.run();

import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { prepareExec } from '../../../../src/agent/runtime/exec.ts';
import { errorMessage } from '../../../../src/lib/errors.ts';
import { asRoot } from '../../../support/as-root.ts';
import { test } from '../../../support/uvu.ts';

asRoot(test)("an exec on a full disk names the node's disk, and leaves no file", async () => {
  const bundle = mkdtempSync(join(tmpdir(), 'kontiki-exec-'));
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=4k', 'tmpfs', bundle]);
  try {
    writeFileSync(join(bundle, 'config.json'), JSON.stringify({ process: { args: [], env: [] } }));
    const runtime = { commandFor: async () => ({ command: 'crun', args: [] }) };
    const message = await prepareExec(runtime, { id: 'id', bundle } as never, ['true'], { tty: false }).then(
      String,
      errorMessage,
    );
    assert.match(message, /the node's disk is full.*kontiki why node/);
    assert.equal(readdirSync(bundle), ['config.json']);
  } finally {
    execFileSync('umount', [bundle]);
    rmSync(bundle, { recursive: true });
  }
});

test.run();

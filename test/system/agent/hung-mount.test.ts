import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { test } from '../../support/uvu.ts';

// The scenario has the assertions. It needs a mount namespace, because other suites must not meet its mounts.
test('a hung mount stops only what uses it', async () => {
  const scenario = join(import.meta.dirname, 'support/hung-mount-scenario.ts');
  await promisify(execFile)('unshare', ['--mount', process.execPath, scenario], { timeout: 600_000, killSignal: 'SIGKILL' });
});

test.run();

/** How the daemon distinguishes its own stop from a host shutdown. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { isHostShuttingDown } from '../../../../src/host/linux/shutdown.ts';
import { test } from '../../../support/uvu.ts';

test('pods stop on host shutdown, and keep running when only the daemon stops or the cause is unknown', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-systemctl-'));
  const systemctl = join(dir, 'systemctl');
  /** As with systemd, only a host without failed units is a success. */
  const isShutdownWhen = (state: string) => {
    writeFileSync(systemctl, `#!/bin/sh\necho ${state}\n[ ${state} = running ]\n`, { mode: 0o755 });
    return isHostShuttingDown(systemctl);
  };
  try {
    assert.is(await isHostShuttingDown(systemctl), false, 'there is no systemd');
    assert.is(await isShutdownWhen('running'), false);
    assert.is(await isShutdownWhen('degraded'), false);
    assert.is(await isShutdownWhen('stopping'), true);
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test.run();

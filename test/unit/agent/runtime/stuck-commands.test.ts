import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as assert from 'uvu/assert';
import { StuckCommands } from '../../../../src/agent/runtime/stuck-commands.ts';
import { linksOf } from '../../../../src/host/linux/processes/process-identity.ts';
import { test } from '../../../support/uvu.ts';

test('a probe pauses while three of its killed runs still exist, and other probes continue', async () => {
  const stuck = new StuckCommands();
  const survivor = spawn('cat');
  try {
    for (let run = 0; run < 3; run++) {
      assert.not(await stuck.isAtLimit('probe'));
      stuck.add('probe', [linksOf(survivor.pid!)!]);
    }
    assert.equal([await stuck.isAtLimit('probe'), await stuck.isAtLimit('other')], [true, false]);
  } finally {
    survivor.kill();
    await once(survivor, 'exit');
  }

  assert.not(await stuck.isAtLimit('probe'));
});

test.run();

/** `kontiki uninstall` acts on the installed service, whatever configuration other commands use. */

import * as assert from 'uvu/assert';
import { addInstallCommands } from '../../../../src/cli/install/install-commands.ts';
import { KontikiCommand } from '../../../../src/cli/tree/command.ts';
import { test } from '../../../support/uvu.ts';

test('uninstall does not reset the daemon that KONTIKI_CONFIG names', async () => {
  const program = new KontikiCommand();
  addInstallCommands(program);
  process.env.KONTIKI_CONFIG = 'other.yaml';
  try {
    // Without --yes, so that nothing is removed even if this test fails.
    const refusal = await program.parseAsync(['uninstall'], { from: 'user' }).catch((error: Error) => error.message);
    assert.match(String(refusal), 'unset KONTIKI_CONFIG');
  } finally {
    delete process.env.KONTIKI_CONFIG;
  }
});

test.run();

/** Containers run unconfined only where the host has shown that it cannot confine them. */
import * as assert from 'uvu/assert';
import { AppArmor } from '../../../../src/agent/runtime/apparmor.ts';
import { HostError } from '../../../../src/host/errors.ts';
import { errorCode } from '../../../../src/lib/errors.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { test } from '../../../support/uvu.ts';

/** Its parser fails once, with these fields. */
function failingOnce(fields: Record<string, unknown>): AppArmor {
  const failures = [new HostError('CommandFailed', 'apparmor_parser failed', fields)];
  const check = async () => {
    if (failures.length > 0) throw failures.pop();
    return '';
  };
  return new AppArmor({ executor: { check } as never, logger: silentLogger, enabled: true, parser: process.execPath });
}

test('a parser that times out or is killed delays a container, which then gets its profile', async () => {
  for (const fields of [{ timeoutMs: 60_000 }, { exitCode: 137, signal: 'SIGKILL' }]) {
    const appArmor = failingOnce(fields);
    assert.is(await appArmor.defaultProfile().catch(errorCode), 'CommandFailed');
    assert.is(await appArmor.defaultProfile(), 'kontiki-default');
  }
});

test('a host that refuses the profile has none', async () => {
  assert.is(await failingOnce({ exitCode: 1 }).defaultProfile(), undefined);
});

test.run();

/** Containers run unconfined only where the host has no usable AppArmor. */
import * as assert from 'uvu/assert';
import { AppArmor, type AppArmorOptions } from '../../../../src/agent/runtime/apparmor.ts';
import { HostError } from '../../../../src/host/errors.ts';
import { errorCode } from '../../../../src/lib/errors.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { test } from '../../../support/uvu.ts';

/** Its parser fails once, with these fields. */
function failingOnce(fields: Record<string, unknown>, missing: Partial<AppArmorOptions> = {}): AppArmor {
  const failures = [new HostError('CommandFailed', 'apparmor_parser failed', fields)];
  const check = async () => {
    if (failures.length > 0) throw failures.pop();
    return '';
  };
  const host = { enabled: true, parser: process.execPath, securityDir: '/', ...missing };
  return new AppArmor({ executor: { check } as never, logger: silentLogger, ...host });
}

test('a parser that times out or is killed delays a container, which then gets its profile', async () => {
  for (const fields of [{ timeoutMs: 60_000 }, { exitCode: 137, signal: 'SIGKILL' }]) {
    const appArmor = failingOnce(fields);
    assert.is(await appArmor.defaultProfile().catch(errorCode), 'CommandFailed');
    assert.is(await appArmor.defaultProfile(), 'kontiki-default');
  }
});

test('while a host refuses the profile, containers wait', async () => {
  const appArmor = failingOnce({ exitCode: 1 });
  assert.is(await appArmor.defaultProfile().catch(errorCode), 'ContainerConfig');
  assert.is(await appArmor.defaultProfile(), 'kontiki-default');
});

test('a host without AppArmor, its parser or its interface has no profile', async () => {
  for (const missing of [{ enabled: false }, { parser: '/nonexistent' }, { securityDir: '/nonexistent' }])
    assert.is(await failingOnce({ exitCode: 1 }, missing).defaultProfile(), undefined);
});

test.run();

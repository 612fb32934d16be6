import * as assert from 'uvu/assert';
import { LinuxHost } from '../../../../../src/cluster/reboot/linux/own-host.ts';
import { errorCode } from '../../../../../src/lib/errors.ts';
import { systemClock } from '../../../../../src/lib/time/clock.ts';
import { test } from '../../../../support/uvu.ts';
import { type FakeHost, fakeSystem, lookalikes, strangers } from './fake-system.ts';

const { signal } = new AbortController();
const factsOf = (host: FakeHost, checksNeed = true) => new LinuxHost(fakeSystem(host), systemClock).facts(checksNeed, signal);
const reboots = ({ commands }: { commands: string[] }) => commands.filter((command) => command.includes('reboot.target')).length;

test('the service asks systemd for the reboot', async () => {
  const system = fakeSystem();
  await new LinuxHost(system, systemClock).reboot(signal);
  assert.is(reboots(system), 1);
});

test('no other daemon does, even if it is ordered to', async () => {
  for (const [name, host] of Object.entries({ ...strangers, ...lookalikes })) {
    const system = fakeSystem(host);
    const ownHost = new LinuxHost(system, systemClock);
    assert.ok((await ownHost.facts(false, signal)).refusal, name);
    assert.is(await ownHost.reboot(signal).catch(errorCode), 'RebootRefused', name);
    assert.is(reboots(system), 0, name);
  }
});

test('the guard runs again before the reboot', async () => {
  const system = fakeSystem();
  const ownHost = new LinuxHost(system, systemClock);
  assert.not((await ownHost.facts(false, signal)).refusal);

  system.parentPid = 650;
  assert.is(await ownHost.reboot(signal).catch(errorCode), 'RebootRefused');
  assert.ok((await ownHost.facts(false, signal)).refusal);
});

test("the boot ID changes with the kernel's, and with a new init on the same kernel", async () => {
  const hosts: FakeHost[] = [
    {},
    {},
    { files: { '/proc/sys/kernel/random/boot_id': 'kernel-b\n' } },
    { files: { '/proc/1/stat': `1 (systemd) S${' 0'.repeat(18)} 99 0\n` } },
  ];
  const ids = await Promise.all(hosts.map(async (host) => (await factsOf(host)).bootId));
  assert.equal(ids, ['kernel-a/12', 'kernel-a/12', 'kernel-b/12', 'kernel-a/99']);
});

test('a sentinel file or needs-restarting shows the need, and neither counts without a window', async () => {
  const sentinel = { inodes: { '/var/run/reboot-required': '0:9' } };
  const updated = { programs: { 'needs-restarting': 1 }, stdout: 'Updated since boot-up:\n  * kernel\n' };
  const failing = { programs: { 'needs-restarting': 1 }, stdout: '' };
  const needs = (checks: boolean) =>
    Promise.all([sentinel, updated, failing, {}].map(async (host) => (await factsOf(host, checks)).needsReboot === true));

  assert.equal(await needs(true), [true, true, false, false]);
  assert.equal(await needs(false), [false, false, false, false]);
});

test.run();

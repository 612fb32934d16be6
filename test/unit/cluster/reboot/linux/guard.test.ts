import * as assert from 'uvu/assert';
import { rebootRefusal } from '../../../../../src/cluster/reboot/linux/guard.ts';
import { test } from '../../../../support/uvu.ts';
import { fakeSystem, lookalikes, strangers } from './fake-system.ts';

const { signal } = new AbortController();

test("the main process of the host's enabled service may reboot it", async () => {
  assert.is(await rebootRefusal(fakeSystem(), signal), undefined);
});

test('a daemon that is no service of its own init is refused, and contacts no init system', async () => {
  for (const [name, host] of Object.entries(strangers)) {
    const system = fakeSystem(host);
    assert.ok(await rebootRefusal(system, signal), name);
    assert.equal(system.commands, [], name);
  }
});

test('a daemon that systemd does not confirm is refused', async () => {
  for (const [name, host] of Object.entries(lookalikes)) assert.ok(await rebootRefusal(fakeSystem(host), signal), name);
});

test('a check that fails is a refusal', async () => {
  const inodeOf = () => {
    throw new Error('EACCES');
  };
  assert.ok(await rebootRefusal({ ...fakeSystem(), inodeOf }, signal));
});

test.run();

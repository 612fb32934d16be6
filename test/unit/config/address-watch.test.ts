/** When a daemon switches to another IP address of its host, and when it waits for the old one. */

import * as assert from 'uvu/assert';
import { AddressWatch } from '../../../src/config/address-watch.ts';
import { type Devices, defaultDeviceIn } from '../../../src/host/interfaces.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';

function watch(at: Record<string, string[]>, more: { device?: string; former?: string } = {}) {
  const clock = new ManualClock();
  const moved: string[] = [];
  let devices = at;
  const network = {
    devices: () =>
      Object.fromEntries(
        Object.entries(devices).map(([name, addresses]) => [name, addresses.map((address) => ({ address, internal: false }))]),
      ) as unknown as Devices,
    defaultDevice: () => Object.keys(devices).find((name) => name !== 'docker0'),
  };
  const onMoved = (address: string) => void moved.push(address);
  const warnings: unknown[] = [];
  const logger = { ...silentLogger, warn: (fields: unknown) => void warnings.push(fields) };
  const watched = new AddressWatch({ address: '10.0.0.5', onMoved, clock, logger, network, ...more });
  watched.start();
  const become = async (next: Record<string, string[]>) => {
    devices = next;
    await clock.advance(10_000);
    assert.equal(warnings, []);
    return moved.splice(0).join();
  };
  return { become, watched };
}

const docker = { docker0: ['172.17.0.1'] };

test('a new address on the same device is taken, and the next one, too', async () => {
  const { become, watched } = watch({ eth0: ['10.0.0.5'], ...docker });
  assert.is(await become({ eth0: ['10.0.0.6', '10.0.0.5'], ...docker }), '', 'it still has the old one');
  assert.is(await become({ eth0: ['fe80::1', 'fd00::6', '10.0.0.6'], ...docker }), '10.0.0.6');
  assert.is(await become({ eth0: ['10.9.0.7'], ...docker }), '10.9.0.7');
  await watched.stop();
});

test('a pulled cable changes nothing, unless another interface reaches the other nodes', async () => {
  const { become, watched } = watch({ eth0: ['10.0.0.5'], ...docker });
  assert.is(await become(docker), '');
  assert.is(await become({ eth0: ['10.0.0.5'], ...docker }), '');
  assert.is(await become({ wlan0: ['192.168.1.7'], ...docker }), '192.168.1.7');
  await watched.stop();
});

test('with a configured interface, no other one is taken', async () => {
  const { become, watched } = watch({ eth0: ['192.168.1.7'], wg0: ['10.0.0.5'] }, { device: 'wg0' });
  assert.is(await become({ eth0: ['192.168.1.7'] }), '');
  assert.is(await become({ eth0: ['192.168.1.7'], wg0: ['10.0.0.6'] }), '10.0.0.6');
  await watched.stop();
});

test('a node that started before its interface returns to its address', async () => {
  const { become, watched } = watch({ eth0: ['10.0.0.5'] }, { former: '10.1.0.5' });
  assert.is(await become({ eth0: ['10.0.0.5', '10.1.0.5'] }), '', 'this interface was not late');
  assert.is(await become({ eth0: ['10.0.0.5'], eth1: ['10.1.0.5'] }), '10.1.0.5');
  await watched.stop();
});

test("the device of the default route is found in the kernel's table", () => {
  const head = 'Iface\tDestination\tGateway\tFlags\tRefCnt\tUse\tMetric\tMask\tMTU\tWindow\tIRTT\n';
  const near = 'docker0\t000011AC\t00000000\t0001\t0\t0\t0\t0000FFFF\t0\t0\t0\n';
  const rest = 'eth0\t00000000\t014D4D0A\t0003\t0\t0\t0\t00000000\t0\t0\t0\n';
  assert.is(defaultDeviceIn(head + near + rest), 'eth0');
  assert.is(defaultDeviceIn(head + near), undefined);
});

test.run();

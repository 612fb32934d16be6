import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { DevicePlugins } from '../../../../src/agent/devices/device-plugins.ts';
import { createLogger } from '../../../../src/lib/logging/logger.ts';
import { TestDevicePlugin } from '../../../support/device-plugin.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';

test('a plugin that asks for nonsense or stays silent is named, and its devices stay out of reach', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'ktk-plugins-'));
  const clock = new ManualClock();
  const warnings: string[] = [];
  const reported: [string, boolean[]][] = [];
  const plugins = new DevicePlugins({
    ...{ dir, clock, logger: createLogger('agent', 'error'), warn: (_, message) => warnings.push(message) },
    onDevices: (resource, devices) => reported.push([resource, devices.map(({ healthy }) => healthy)]),
  });
  await plugins.start();
  const register = async (resource: string, version?: string) => {
    const plugin = new TestDevicePlugin({ resource, dir }, ['a']);
    const response = await plugin.start(version).catch(String);
    await plugin.stop();
    return String(response);
  };
  assert.match(await register('example.com/gpu', 'v1alpha'), /"v1alpha" is not supported by kubelet/);
  assert.match(await register('gpu'), /the ResourceName "gpu" is invalid/);
  assert.match(warnings[0]!, /rejected the registration of a device plugin \(test-0.sock\): requested API version/);

  const silent = createServer(() => {});
  await new Promise<void>((resolve) => silent.listen(join(dir, 'silent.sock'), resolve));
  plugins.expect('example.com/tuner', [{ id: 'a', healthy: true }]);
  plugins.register('example.com/tuner', join(dir, 'silent.sock'), {});
  await clock.advance(10_000);
  assert.match(warnings.at(-1)!, /the device plugin for example.com\/tuner has not reported its devices for 10 s/);
  assert.equal(reported.splice(0), [
    ['example.com/tuner', [true]],
    ['example.com/tuner', [false]],
  ]);
  await clock.advance(5 * 60_000);
  assert.equal(reported, [['example.com/tuner', []]], 'it is away for good');
  await plugins.stop();
  silent.close();
  rmSync(dir, { recursive: true });
});

test.run();

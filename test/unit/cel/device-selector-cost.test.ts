import * as assert from 'uvu/assert';
import { compileDeviceSelector, deviceSelectorCost } from '../../../src/cel/devices.ts';
import { celCosts } from '../../../src/cel/index.ts';
import { test } from '../../support/uvu.ts';

test('a device selector may match a pattern against the driver or an attribute', () => {
  const attributes = "device.attributes['gpu.example.com']";
  for (const text of ['device.driver', `${attributes}['model']`, `${attributes}.model`]) {
    assert.ok(deviceSelectorCost(compileDeviceSelector(`${text}.matches('^.*a100.*$')`)) <= celCosts.perCall, text);
  }
});

test.run();

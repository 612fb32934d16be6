/** CSI messages, against bytes that another implementation encoded from the same values. */

import * as assert from 'uvu/assert';
import { type CallName, calls, rpcCapabilitiesOf } from '../../../../src/protocols/csi/calls.ts';
import { decode, encode, type Shape } from '../../../../src/protocols/grpc/wire.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite('csi calls');
const zone = { segments: { zone: 'z1' } };

const table: [name: CallName, part: 0 | 1, value: object, bytes: string][] = [
  [
    'csi.v1.Controller/CreateVolume',
    0,
    {
      name: 'é',
      capacityRange: { requiredBytes: 5_368_709_120 },
      volumeCapabilities: [{ mount: { fsType: 'ext4', mountFlags: ['a', 'b'] }, accessMode: { mode: 1 } }],
      parameters: { k: 'v' },
      accessibilityRequirements: { requisite: [zone] },
    },
    '0a02c3a912060880808080141a12120c0a04657874341201611201621a02080122060a016b1201763a0e0a0c0a0a0a047a6f6e6512027a31',
  ],
  [
    'csi.v1.Node/NodePublishVolume',
    0,
    {
      volumeId: 'v',
      publishContext: { d: '1' },
      stagingTargetPath: '/s',
      targetPath: '/t',
      volumeCapability: { block: {}, accessMode: { mode: 5 } },
      readonly: true,
      secrets: { p: 's' },
      volumeContext: { c: 'x' },
    },
    '0a017612060a01641201311a022f7322022f742a060a001a02080530013a060a017012017342060a0163120178',
  ],
  [
    'csi.v1.Node/NodeGetInfo',
    1,
    { nodeId: 'n', maxVolumesPerNode: 300, accessibleTopology: zone },
    '0a016e10ac021a0c0a0a0a047a6f6e6512027a31',
  ],
  [
    'csi.v1.Controller/ControllerExpandVolume',
    1,
    { capacityBytes: 1_099_511_627_776, nodeExpansionRequired: true },
    '088080808080201001',
  ],
  [
    'csi.v1.Node/NodeGetVolumeStats',
    1,
    {
      usage: [
        { available: 1, total: 3, used: 2, unit: 1 },
        { total: 9, unit: 2 },
      ],
    },
    '0a0808011003180220010a0410092002',
  ],
];

for (const [name, part, value, bytes] of table) {
  test(`${name}, ${part === 0 ? 'asked' : 'answered'}`, () => {
    const shape = calls[name][part] as Shape;
    assert.equal(decode(shape, Buffer.from(bytes, 'hex')), value);
    assert.is(encode(shape, value).toString('hex'), bytes);
  });
}

test('unknown fields are skipped, and abilities are known by their numbers', () => {
  const [, responded] = calls['csi.v1.Node/NodeGetCapabilities'];
  const bytes = Buffer.from('0a040a0208010a040a0208097a0161', 'hex');
  assert.equal([...rpcCapabilitiesOf(decode(responded, bytes))], [1, 9]);
});

test.run();

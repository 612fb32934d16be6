/** Which devices a claim gets on a node, or which request gets none. */

import * as assert from 'uvu/assert';
import { seededRandom } from '../../../../src/lib/random.ts';
import type { Device, DeviceClaim, ResourceClaim, ResourceSlice } from '../../../../src/machinery/kinds/device-types.ts';
import { allocationOf } from '../../../../src/scheduler/devices/allocation.ts';
import { allocate } from '../../../../src/scheduler/devices/allocator.ts';
import { dynamicResources } from '../../../../src/scheduler/filters/dynamic-resources.ts';
import type { Check } from '../../../../src/scheduler/types.ts';
import { test } from '../../../support/uvu.ts';
import { nodeOf } from '../decide.ts';
import { asking, claimOf, classOf, devicesOf, driver, exactly, gpus, holding, podWith, sliceOf } from './offers.ts';

const node = nodeOf('a');
const classes = [
  classOf('gpu'),
  classOf('large', 'device.capacity["gpu.example.com"].memory.compareTo(quantity("40Gi")) >= 0'),
  classOf('nic', 'device.attributes["gpu.example.com"].?kind.orValue("") == "nic"'),
  classOf('broken', 'device.attributes["gpu.example.com"].nothing == 1'),
];
const memory = (value: string) => ({ capacity: { memory: { value } } });
const numa = (int: number, kind = 'gpu') => ({ attributes: { numa: { int }, kind: { string: kind } } });
const named = (devices: Record<string, Partial<Device>>): Device[] =>
  Object.entries(devices).map(([name, more]) => ({ name, ...more }));

function outcome(slices: ResourceSlice[], claims: ResourceClaim[], others: ResourceClaim[] = []): string {
  const devices = devicesOf({ slices, classes, claims: others });
  const before = devices.usage();
  const offer = { pools: devices.pools(), usage: before, deviceClass: devices.deviceClass };
  const found = allocate(claims, node, offer);
  assert.equal(before, devicesOf({ slices, classes, claims: others }).usage(), 'what was taken for a trial is given back');
  if (!Array.isArray(found))
    return `${found.request}: ${found.free} of ${found.matching}${found.error ? `, ${found.error}` : ''}`;
  return found.map(({ request, device }) => `${request}=${device.device.name}`).join(' ');
}

const many: [what: string, slices: ResourceSlice[], devices: DeviceClaim, result: string, ...others: ResourceClaim[]][] = [
  ['the first free device', [sliceOf(gpus(3))], asking(), 'gpu=gpu-1', holding('other', 'gpu-0')],
  ['two devices', [sliceOf(gpus(3))], asking({ count: 2 }), 'gpu=gpu-0 gpu=gpu-2', holding('other', 'gpu-1')],
  ['more than are free', [sliceOf(gpus(3))], asking({ count: 3 }), 'gpu: 2 of 3', holding('other', 'gpu-1')],
  ['all devices', [sliceOf(gpus(2))], asking({ allocationMode: 'All' }), 'gpu=gpu-0 gpu=gpu-1'],
  [
    'all devices, of which one is in use',
    [sliceOf(gpus(2))],
    asking({ allocationMode: 'All' }),
    'gpu: 1 of 2',
    holding('x', 'gpu-0'),
  ],
  ['all devices of none', [sliceOf([])], asking({ allocationMode: 'All' }), 'gpu: 0 of 0'],
  ['a look at devices in use', [sliceOf(gpus(1))], asking({ adminAccess: true }), 'gpu=gpu-0', holding('x', 'gpu-0')],
  [
    'a class by capacity',
    [sliceOf(named({ small: memory('20Gi'), big: memory('80Gi') }))],
    asking({ deviceClassName: 'large' }),
    'gpu=big',
  ],
  [
    'a class whose selector fails',
    [sliceOf(gpus(1))],
    asking({ deviceClassName: 'broken' }),
    'gpu: 0 of 0, selector device.attributes["gpu.example.com"].nothing == 1 fails for device gpu.example.com/a/gpu-0: no such key: nothing',
  ],
  [
    'the second best',
    [sliceOf(named({ small: memory('20Gi') }))],
    {
      requests: [
        {
          name: 'gpu',
          firstAvailable: [
            { name: 'best', ...exactly({ deviceClassName: 'large' }) },
            { name: 'any', ...exactly() },
          ],
        },
      ],
    },
    'gpu/any=small',
  ],
  [
    'a GPU and a network card on one memory bus',
    [sliceOf(named({ g0: numa(0), g1: numa(1), n1: numa(1, 'nic') }))],
    {
      requests: [
        {
          name: 'gpu',
          exactly: exactly({ selectors: [{ cel: { expression: `device.attributes["${driver}"].kind == "gpu"` } }] }),
        },
        { name: 'nic', exactly: exactly({ deviceClassName: 'nic' }) },
      ],
      constraints: [{ matchAttribute: `${driver}/numa` }],
    },
    'gpu=g1 nic=n1',
  ],
  [
    'two devices of different buses',
    [sliceOf(named({ g0: numa(0), g1: numa(0), g2: numa(1) }))],
    { ...asking({ count: 2 }), constraints: [{ distinctAttribute: `${driver}/numa` }] },
    'gpu=g0 gpu=g2',
  ],
  [
    'a pool of which a slice is missing',
    [sliceOf(gpus(1), { pool: { name: 'a', generation: 1, resourceSliceCount: 2 } })],
    asking(),
    'gpu: 0 of 0',
  ],
  [
    'a pool that is written anew: only its last generation counts',
    [
      sliceOf(named({ old: {} }), { pool: { name: 'a', generation: 1, resourceSliceCount: 1 } }),
      sliceOf(named({ new: {} }), { pool: { name: 'a', generation: 2, resourceSliceCount: 1 } }),
    ],
    asking(),
    'gpu=new',
  ],
  ['devices of another node', [sliceOf(gpus(1), { nodeName: 'b' })], asking(), 'gpu: 0 of 0'],
  ['a tainted device', [sliceOf(gpus(1, { taints: [{ key: 'hot', effect: 'NoSchedule' }] }))], asking(), 'gpu: 0 of 1'],
  [
    'a tainted device that is tolerated',
    [sliceOf(gpus(1, { taints: [{ key: 'hot', effect: 'NoSchedule' }] }))],
    asking({ tolerations: [{ key: 'hot', operator: 'Exists' }] }),
    'gpu=gpu-0',
  ],
];

for (const [what, slices, devices, result, ...others] of many) {
  test(what, () => assert.is(outcome(slices, [claimOf('mine', devices)], others), result));
}

test('two claims of a pod get different devices', () => {
  assert.is(outcome([sliceOf(gpus(2))], [claimOf('one', asking()), claimOf('two', asking())]), 'gpu=gpu-0 gpu=gpu-1');
});

test('parts of a device exclude the whole: they share its counters', () => {
  const consumes = (value: string) => ({ consumesCounters: [{ counterSet: 'card', counters: { slices: { value } } }] });
  const pool = { name: 'a', generation: 1, resourceSliceCount: 2 };
  const counters = sliceOf([], { pool, sharedCounters: [{ name: 'card', counters: { slices: { value: '2' } } }] });
  const slices = [counters, sliceOf(named({ whole: consumes('2'), left: consumes('1'), right: consumes('1') }), { pool })];
  assert.is(outcome(slices, [claimOf('mine', asking())]), 'gpu=whole');
  assert.is(outcome(slices, [claimOf('mine', asking())], [holding('other', 'left')]), 'gpu=right');
  assert.is(outcome(slices, [claimOf('mine', asking())], [holding('other', 'whole')]), 'gpu: 0 of 3');
});

test('claims share the capacity of a device, in the amounts that it gives', () => {
  const requestPolicy = { default: '2Gi', validRange: { min: '2Gi', step: '2Gi' } };
  const devices = gpus(1, { allowMultipleAllocations: true, capacity: { memory: { value: '10Gi', requestPolicy } } });
  const slices = [sliceOf(devices)];
  const others: ResourceClaim[] = [];
  const facts = { node, now: '2030-01-01T00:00:00Z', uuid: () => String(others.length) };
  const given: string[] = [];
  for (const amount of ['3Gi', undefined, '5Gi', '1Gi', '1Gi']) {
    const claim = claimOf(`c${others.length}`, asking(amount ? { capacity: { requests: { memory: amount } } } : {}));
    const world = devicesOf({ slices, classes, claims: others });
    const found = allocate([claim], node, { pools: world.pools(), usage: world.usage(), deviceClass: world.deviceClass });
    if (!Array.isArray(found)) given.push('none');
    else {
      const allocation = allocationOf(claim, found, facts);
      given.push(allocation.devices?.results?.[0]?.consumedCapacity?.memory ?? '');
      others.push({ ...claim, status: { allocation } });
    }
  }
  assert.equal(given, ['4Gi', '2Gi', 'none', '2Gi', '2Gi']);
});

test('a hundred devices that are alike need no thousand trials', () => {
  const devices = Array.from({ length: 100 }, (_, index) => ({ name: `d${index}`, ...numa(index < 99 ? 0 : 1) }));
  const requests = ['a', 'b', 'c', 'd', 'e'].map((name) => ({ name, exactly: exactly({ count: 2 }) }));
  const only = { cel: { expression: `device.attributes["${driver}"].numa == 1` } };
  requests.push({ name: 'f', exactly: exactly({ selectors: [only] }) });
  const result = outcome(
    [sliceOf(devices)],
    [claimOf('mine', { requests, constraints: [{ matchAttribute: `${driver}/numa` }] })],
  );
  assert.is(result, 'f: 1 of 1');
});

test('no device is given twice, whatever pods come and go (property)', () => {
  for (let seed = 1; seed <= 40; seed++) {
    const random = seededRandom(seed);
    const slices = [sliceOf(gpus(1 + random.int(6)).map((device) => ({ ...device, ...numa(random.int(3)) })))];
    let claims: ResourceClaim[] = [];
    for (let step = 0; step < 40; step++) {
      if (random.int(3) === 0) claims = claims.filter(() => random.int(4) > 0);
      const constraints = random.int(2) ? [{ matchAttribute: `${driver}/numa` }] : [];
      const claim = claimOf(`c${step}`, { ...asking({ count: 1 + random.int(3) }), constraints });
      const world = devicesOf({ slices, classes, claims });
      const found = allocate([claim], node, { pools: world.pools(), usage: world.usage(), deviceClass: world.deviceClass });
      const held = claims.flatMap(({ status }) => status?.allocation?.devices?.results?.map(({ device }) => device) ?? []);
      const free = (slices[0]?.spec.devices ?? []).filter(({ name }) => !held.includes(name));
      const wanted = Number(claim.spec.devices?.requests?.[0]?.exactly?.count);
      const groups = Map.groupBy(free, ({ attributes }) => (constraints.length > 0 ? attributes?.numa?.int : 0));
      const fits = [...groups.values()].some((group) => group.length >= wanted);
      assert.is(Array.isArray(found), fits, `seed ${seed}, step ${step}`);
      if (!Array.isArray(found)) continue;
      for (const { device } of found) assert.not(held.includes(device.device.name), `seed ${seed}, step ${step}`);
      const allocation = allocationOf(claim, found, { node, now: '', uuid: () => '' });
      claims.push({ ...claim, status: { allocation } });
    }
  }
});

test('an allocation names its node, and the configuration of class and claim', () => {
  const opaque = (parameters: object) => ({ opaque: { driver, parameters } });
  const deviceClass = classOf('gpu', 'true', { config: [opaque({ mode: 'a' })] });
  const claim = claimOf('mine', { ...asking(), config: [{ requests: ['gpu'], ...opaque({ mode: 'b' }) }] });
  const world = devicesOf({ slices: [sliceOf(gpus(1))], classes: [deviceClass] });
  const found = allocate([claim], node, { pools: world.pools(), usage: world.usage(), deviceClass: world.deviceClass });
  assert.ok(Array.isArray(found));
  const { devices, nodeSelector } = allocationOf(claim, found, { node, now: '', uuid: () => '' });
  assert.equal(nodeSelector?.nodeSelectorTerms, [{ matchFields: [{ key: 'metadata.name', operator: 'In', values: ['a'] }] }]);
  assert.equal(devices?.config, [
    { source: 'FromClass', requests: ['gpu'], ...opaque({ mode: 'a' }) },
    { source: 'FromClaim', requests: ['gpu'], ...opaque({ mode: 'b' }) },
  ]);
});

test('the selectors for one node have a common limit', () => {
  const selectors = [{ cel: { expression: 'lists.range(20000).all(i, i >= 0)' } }];
  assert.match(outcome([sliceOf(gpus(2))], [claimOf('claim', asking({ selectors }))]), /^gpu=gpu-0$/);
  assert.match(outcome([sliceOf(gpus(100))], [claimOf('claim', asking({ selectors }))]), /^gpu: 0 of 0, /);
});

test('the selectors of one attempt have a common limit', () => {
  // Known results still count, by the length of their expression.
  const selectors = Array(32).fill({ cel: { expression: `true${' '.repeat(6_000)}` } });
  const claims = [claimOf('claim', asking({ selectors }))];
  const devices = devicesOf({ slices: [sliceOf(gpus(128))], classes, claims });
  const check = dynamicResources.prepare({ pod: podWith('claim') } as never, { devices } as never) as Check;
  const fits = Array.from({ length: 500 }, () => check.test({ node } as never) === undefined);
  assert.equal([fits[0], fits[100], fits.at(-1)], [true, true, false]);
});

test.run();

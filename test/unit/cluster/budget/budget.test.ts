import * as assert from 'uvu/assert';
import { largestParts } from '../../../../src/cluster/budget/largest.ts';
import { defaultBudget, nextLimit } from '../../../../src/cluster/budget/plan.ts';
import { usableMemory } from '../../../../src/host/linux/usable-memory.ts';
import { test } from '../../../support/uvu.ts';
import { MemoryCluster } from '../../api/memory-cluster.ts';

const gibibyte = 2 ** 30;

test('the default budget ignores workers, witnesses and nodes of unknown memory', () => {
  const ignored = [
    { nodeName: 'worker', log: 'none', memoryBytes: gibibyte },
    { nodeName: 'witness', log: 'witness', memoryBytes: gibibyte },
    { nodeName: 'old', log: 'held' },
  ] as const;
  assert.is(defaultBudget(ignored), undefined);

  const voters = [8, 4, 16].map((size) => ({ nodeName: `n${size}`, memoryBytes: size * gibibyte }));
  assert.equal(defaultBudget([...ignored, ...voters]), { nodeName: 'n4', bytes: gibibyte });
});

test('a limit is introduced or lowered only if the state fits, and is always raised', () => {
  const next = (usedBytes: number, limitBytes?: number) => nextLimit({ usedBytes, budget: { bytes: 100 }, limitBytes });
  assert.equal([next(90), next(110)], [100, undefined]);
  assert.equal([next(90, 400), next(110, 400)], [100, 400]);
  assert.equal([next(110, 100), next(110, 50)], [100, 100]);
  assert.is(nextLimit({ usedBytes: 1, budget: undefined, limitBytes: 50 }), 50);
});

test("a node's memory is the lowest limit of its cgroups", () => {
  const memory = (cgroups: string, limits: Record<string, string>) =>
    usableMemory({ read: (path) => (path.startsWith('/proc') ? cgroups : limits[path.replace('/sys/fs/cgroup/', '')]) }, 900);

  assert.is(memory('0::/a/b\n', { 'a/b/memory.max': 'max\n' }), 900);
  assert.is(memory('0::/a/b\n', { 'a/b/memory.max': '700\n', 'a/memory.max': '500\n' }), 500);
  assert.is(memory('0::/init\n', { 'memory.max': '300\n' }), 300);
  assert.is(memory('4:memory:/a\n0::/\n', { 'memory/a/memory.limit_in_bytes': '9223372036854771712\n' }), 900);
  assert.is(memory('4:memory:/docker/a\n0::/\n', { 'memory/memory.limit_in_bytes': '200\n' }), 200);
});

test('the largest kinds and namespaces are ranked by bytes', async () => {
  const kibibytes = {
    '/registry/core/secrets/shop/a': 30,
    '/registry/core/secrets/blog/a': 20,
    '/registry/apps/deployments/blog/a': 15,
    '/registry/core/nodes/a': 5,
    '/kontiki/manifests/files/a/b': 10,
  };
  const store = await MemoryCluster.open();
  for (const [key, size] of Object.entries(kibibytes)) {
    await store.write({ conditions: [], operations: [{ type: 'put', key, value: Buffer.alloc((size - 1) * 1024) }] });
  }

  const rankings = Object.values(largestParts(store)).map((all) => all.map(([name, bytes]) => `${name} ${bytes / 1024}`));
  assert.equal(rankings, [
    ['secrets 50', 'deployments.apps 15', '/kontiki/manifests 10'],
    ['blog 35', 'shop 30'],
  ]);
});

test.run();

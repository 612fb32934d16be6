/** Which pods move to a node that has joined, as a pure plan. */

import * as assert from 'uvu/assert';
import type { Pod, PodSpec } from '../../../src/machinery/kinds/types.ts';
import { needsOf } from '../../../src/scheduler/pod-needs.ts';
import { nextMove } from '../../../src/scheduler/rebalancing.ts';
import { test } from '../../support/uvu.ts';
import { asking, cacheOf, nodeOf, podOf } from './decide.ts';

const nodes = ['a', 'b', 'new'].map((name) => nodeOf(name));

function ready(name: string, owner?: string, spec: Partial<PodSpec> = {}): Pod {
  return { ...podOf(name, spec, owner), status: { conditions: [{ type: 'Ready', status: 'True' }] } };
}

const move = (placed: [Pod, string][], spared: string[] = []) => {
  const next = nextMove(cacheOf(nodes, placed).snapshot(), { arrived: new Set(['new']), spared: new Set(spared) });
  return typeof next === 'object' ? `${next.pod.metadata.name} to ${next.to}: ${next.why}` : String(next);
};

const trio = (change: (pod: Pod) => Pod = (pod) => pod, spec: Partial<PodSpec> = {}): [Pod, string][] => [
  [change(ready('web1', 'web', spec)), 'a'],
  [change(ready('web2', 'web', spec)), 'a'],
  [change(ready('web3', 'web', spec)), 'b'],
];
const owned = (kind: string) => (pod: Pod) => ({
  ...pod,
  metadata: { ...pod.metadata, ownerReferences: pod.metadata.ownerReferences?.map((each) => ({ ...each, kind })) },
});
const noted = (pod: Pod) => {
  const annotations = { 'cluster-autoscaler.kubernetes.io/safe-to-evict': 'false' };
  return { ...pod, metadata: { ...pod.metadata, annotations } };
};

const table: [what: string, placed: [Pod, string][], expected: string][] = [
  ['two of a kind on one node', trio(), 'web1 to new: node a runs 2 pods of the same controller, node new runs 0'],
  ['evenly spread', trio().slice(1), 'undefined'],
  ['one that is not ready', [...trio().slice(0, 2), [podOf('web3', {}, 'web'), 'b']], 'unsettled'],
  ['of a StatefulSet', trio(owned('StatefulSet')), 'undefined'],
  ['of a DaemonSet', trio(owned('DaemonSet')), 'undefined'],
  ['with files on the node', trio(undefined, { volumes: [{ name: 'v', emptyDir: {} }] }), 'undefined'],
  ['that others must not move', trio(noted), 'undefined'],
  ['of the system', trio(undefined, { priority: 2_000_001_000 }), 'undefined'],
  ['that must not go there', trio(undefined, { nodeSelector: { disk: 'ssd' } }), 'undefined'],
  [
    'a full node, each pod with its sibling elsewhere',
    ['x', 'y'].flatMap((owner): [Pod, string][] => [
      [ready(`${owner}1`, owner, asking('1500m')), 'a'],
      [ready(`${owner}2`, owner, asking('1500m')), 'b'],
    ]),
    'x1 to new: pod requests are at 75 % on node a and 0 % on node new',
  ],
  ['a full node of pods without siblings', [[ready('x1', 'x', asking('3')), 'a']], 'undefined'],
  ['pods without a controller', [1, 2, 3].map((each): [Pod, string] => [ready(`p${each}`), 'a']), 'undefined'],
];
for (const [what, placed, expected] of table) test(what, () => assert.is(move(placed), expected));

test('who could not be moved is left, and the next one is tried', () => {
  assert.match(move(trio(), ['web1']), /^web2 to new/);
  assert.is(move(trio(), ['web1', 'web2']), 'undefined');
});

test('between nodes that have both arrived, a large pod moves only to the later one', () => {
  const cache = cacheOf(nodes, [
    [ready('x1', 'x', asking('3')), 'a'],
    [ready('x2', 'x', asking('3')), 'b'],
    [ready('single'), 'a'],
  ]);
  const after = (...names: string[]) => nextMove(cache.snapshot(), { arrived: new Set(names), spared: new Set() });
  assert.type(after('a', 'b', 'new'), 'object');
  assert.is(after('new', 'a', 'b'), undefined);
});

test('it ends, with an even cluster', () => {
  const placed = Array.from({ length: 40 }, (_, index): [Pod, string] => [
    ready(`p${index}`, `set${Math.floor(index / 2) % 4}`, asking('150m')),
    index % 2 === 0 ? 'a' : 'b',
  ]);
  const cache = cacheOf(nodes, placed);
  let moves = 0;
  for (;;) {
    const next = nextMove(cache.snapshot(), { arrived: new Set(['new']), spared: new Set() });
    if (typeof next !== 'object') break;
    cache.removePod(next.pod.metadata.uid ?? '');
    cache.assume(needsOf(next.pod), next.to);
    assert.ok(++moves <= 14, 'not more than its share');
  }
  const counts = cache.snapshot().nodes.map(({ podCount }) => podCount);
  assert.ok(moves >= 10 && Math.max(...counts) - Math.min(...counts) <= 5, `${counts}`);
});

test.run();

import * as assert from 'uvu/assert';
import { shapeOf } from '../../../../../src/machinery/patches/apply/shapes.ts';
import { mergeChanges } from '../../../../../src/machinery/patches/apply/three-way.ts';
import { test } from '../../../../support/uvu.ts';

const merged = (base: object, ours: object, theirs: object) => mergeChanges(base, ours, theirs, shapeOf('v1.PodSpec'));
const withEnv = (...pairs: string[]) => ({
  containers: [{ name: 'app', env: pairs.map((pair) => ({ name: pair[0], value: pair.slice(1) })) }],
});

test('list items are merged by their keys, in the order of whoever has changed it', () => {
  const base = withEnv('a1', 'b1', 'c1');
  const cases = [
    [withEnv('a1', 'b2', 'c1'), withEnv('a1', 'b1', 'x1', 'c2'), withEnv('a1', 'b2', 'x1', 'c2')],
    [withEnv('a1', 'c1'), withEnv('a2', 'b1'), withEnv('a2')],
    [withEnv('c1', 'a1', 'b1'), withEnv('a1', 'b2', 'c1'), withEnv('c1', 'a1', 'b2')],
  ] as const;
  for (const [one, other, both] of cases) {
    assert.equal(merged(base, one, other), { merged: both, conflicts: [] });
    assert.equal(merged(base, other, one), { merged: both, conflicts: [] });
  }
});

test('a field that both change differently is named, and has our value', () => {
  const base = withEnv('a1', 'b1', 'c1');
  const env = 'containers[name="app"].env';
  const cases = [
    [withEnv('a2', 'b2', 'c1'), withEnv('a3', 'b2', 'c1'), `${env}[name="a"].value`],
    [withEnv('b1', 'c1'), withEnv('a2', 'b1', 'c1'), `${env}[name="a"]`],
    [withEnv('a2', 'b1', 'c1'), withEnv('b1', 'c1'), `${env}[name="a"]`],
    [withEnv('b1', 'a1', 'c1'), withEnv('a1', 'c1', 'b1'), env],
    [withEnv('a1', 'a2'), withEnv('a1', 'b2', 'c1'), env],
  ] as const;
  for (const [ours, theirs, path] of cases) assert.equal(merged(base, ours, theirs), { merged: ours, conflicts: [path] });
});

test('a removed map keeps the members that the other side has added, and an emptied struct stays', () => {
  const volumes = (emptyDir: object) => [{ name: 'v', emptyDir }];
  const base = { overhead: { a: '1' }, volumes: volumes({ medium: 'Memory' }) };
  assert.equal(merged(base, { volumes: volumes({}) }, { ...base, overhead: { a: '1', b: '2' } }), {
    merged: { overhead: { b: '2' }, volumes: volumes({}) },
    conflicts: [],
  });
});

test.run();

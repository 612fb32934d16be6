import * as assert from 'uvu/assert';
import type { CheckedPoint, PointFault } from '../../../../src/backup/points/point.ts';
import { assertDeletable, nextStep, type PruneState } from '../../../../src/backup/points/prune-plan.ts';
import { BrokenInvariant } from '../../../../src/lib/assert.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import { test } from '../../../support/uvu.ts';

const corrupt: PointFault = { reason: 'Damaged', part: 'volume' };
const faults: PointFault[] = [corrupt, { reason: 'Missing', part: 'state' }, { reason: 'NoBackup', part: 'volume' }];
const point = (name: string) => ({ name, faults: [] }) as object as CheckedPoint;
const stateOf = (points: CheckedPoint[], keep: number): PruneState => {
  const old = points.slice(keep).map(({ name }) => name);
  return { points, old: old.reverse(), sized: new Map(), read: new Map(), isUnfinished: false };
};

test('a point is not deleted for a replacement that is unread, read in part, damaged or deleted', () => {
  const [next, old] = [point('next'), point('old')];
  const isRefused = (change: Partial<PruneState>, name = 'old', deleted: string[] = []) => {
    try {
      assertDeletable({ ...stateOf([next, old], 1), read: new Map([['next', next]]), ...change }, name, deleted);
      return false;
    } catch (error) {
      return error instanceof BrokenInvariant;
    }
  };

  assert.not(isRefused({}));
  assert.ok(isRefused({ read: new Map(), sized: new Map([['next', next]]) }));
  assert.ok(isRefused({ isUnfinished: true }));
  assert.ok(isRefused({ read: new Map([['next', { ...next, faults: [corrupt] }]]) }));
  assert.ok(isRefused({}, 'old', ['next']));
  assert.ok(isRefused({ old: [] }));
});

test('whatever the reads find, the plan ends and keeps its guarantees', () => {
  const random = seededRandom(1);
  const sometimes = (found: PointFault) => (random.int(4) === 0 ? [found] : []);
  let deletions = 0;
  for (let round = 0; round < 3_000; round++) {
    const points = [...'abcde'].map((name) => ({ ...point(name), faults: sometimes(faults[random.int(3)]!) }));
    const state = stateOf(
      points.map((each) => (random.int(4) === 0 ? { ...each, rebuilt: true } : each)),
      1 + random.int(3),
    );

    let step = nextStep(state);
    for (; step.type !== 'delete'; step = nextStep(state)) {
      const results = step.type === 'checkSizes' ? state.sized : state.read;
      const found = step.type === 'checkSizes' ? faults[random.int(2)]! : corrupt;
      assert.not(results.has(step.point.name));
      results.set(step.point.name, { ...step.point, faults: [...step.point.faults, ...sometimes(found)] });
    }
    for (const [index, name] of step.names.entries()) assertDeletable(state, name, step.names.slice(0, index));
    deletions += step.names.length;
  }
  assert.ok(deletions > 3_000);
});

test.run();

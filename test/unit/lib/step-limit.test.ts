/** Limits on counted steps, and how they nest. */
import * as assert from 'uvu/assert';
import { countSteps, withStepLimit } from '../../../src/lib/step-limit.ts';
import { test } from '../../support/uvu.ts';

const spend = (steps: number) => () => {
  countSteps(steps);
  return 'done';
};

test('work is stopped beyond its limit, and nothing is limited afterwards', () => {
  assert.is(
    withStepLimit(10, spend(10), () => 'stopped'),
    'done',
  );
  assert.is(
    withStepLimit(10, spend(11), () => 'stopped'),
    'stopped',
  );
  assert.is(spend(1e15)(), 'done');
});

test('the limit that is reached handles it, and inner steps count for the outer limit', () => {
  const results: string[] = [];
  const repeat = (): string => {
    for (;;) results.push(withStepLimit(10, spend(1_000), () => 'inner'));
  };
  assert.is(
    withStepLimit(25, repeat, () => 'outer'),
    'outer',
  );
  assert.equal(results, ['inner', 'inner']);
});

test('other errors pass', () => {
  assert.throws(
    () =>
      withStepLimit(
        10,
        () => JSON.parse('{'),
        () => 'stopped',
      ),
    (error: unknown) => error instanceof SyntaxError,
  );
});

test.run();

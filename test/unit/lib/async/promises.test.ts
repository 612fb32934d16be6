import * as assert from 'uvu/assert';
import { forEachConcurrently } from '../../../../src/lib/async/promises.ts';
import { test } from '../../../support/uvu.ts';

for (const [onFailure, expected] of [
  ['stop-all', [2]],
  ['stop-worker', [2, 3, 4]],
] as const) {
  test(`a failure with ${onFailure} is reported once no work is running`, async () => {
    const failure = new Error('refused');
    const finished: number[] = [];
    const work = async (item: number) => {
      if (item === 1) throw failure;
      await new Promise(setImmediate);
      finished.push(item);
    };

    assert.is(await forEachConcurrently([1, 2, 3, 4], 2, work, onFailure).catch((error: unknown) => error), failure);
    assert.equal(finished, expected);
  });
}

test.run();

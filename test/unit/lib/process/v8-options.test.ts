import { cachedDataVersionTag } from 'node:v8';
import * as assert from 'uvu/assert';
import {
  heapGrowthPercent,
  heapGrowthTuner,
  repeatWithoutOptions,
  setDaemonOptions,
  withoutOptions,
} from '../../../../src/lib/process/v8-options.ts';
import { test } from '../../../support/uvu.ts';

test('compiled code is loaded and kept with the options of V8 that Node has, whatever the process has set', () => {
  const usual = withoutOptions(cachedDataVersionTag);
  setDaemonOptions();
  const own = cachedDataVersionTag();
  assert.is.not(own, usual);
  assert.is(withoutOptions(cachedDataVersionTag), usual);
  assert.is(cachedDataVersionTag(), own, 'they are back afterwards');
  assert.throws(() =>
    withoutOptions(() => {
      throw new Error('damaged');
    }),
  );
  assert.is(cachedDataVersionTag(), own);
});

test('a code cache is created again if another thread has set the options meanwhile', () => {
  let attempts = 0;
  const tag = repeatWithoutOptions(() => {
    if (++attempts === 1) setDaemonOptions();
    return cachedDataVersionTag();
  });

  assert.equal([tag, attempts], [withoutOptions(cachedDataVersionTag), 2]);
});

test('a small heap may triple and a large one grow by a third, and compiled code is still loaded without that option', () => {
  const megabytes = [20, 64, 256, 2_000];
  assert.equal(
    megabytes.map((size) => heapGrowthPercent(size * 2 ** 20, 2 ** 33)),
    [200, 200, 50, 30],
  );
  setDaemonOptions();
  const [small, usual] = [cachedDataVersionTag(), withoutOptions(cachedDataVersionTag)];
  let heapBytes = 2 ** 30;
  const keep = heapGrowthTuner(2 ** 33, () => heapBytes);
  keep();
  const large = cachedDataVersionTag();
  assert.is.not(large, small);
  assert.is(withoutOptions(cachedDataVersionTag), usual);
  keep();
  assert.is(cachedDataVersionTag(), large, 'it is set again after a thread has started');
  heapBytes = 2 ** 20;
  keep();
  assert.is(cachedDataVersionTag(), small);
});

test('heaps grow less on a node of 1 GiB', () => {
  assert.is(heapGrowthPercent(64 * 2 ** 20, 2 ** 30), 50);
});

test.run();

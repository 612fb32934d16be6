import * as assert from 'uvu/assert';
import { DeletedSpace } from '../../../../src/storage/local/deleted-space.ts';
import { test } from '../../../support/uvu.ts';

test('a volume is trimmed when its usage has fallen enough, again after a failure, and at most twice a minute', () => {
  const space = new DeletedSpace();
  const isDue = (seconds: number, mebibytes: number) => space.isDue('db', mebibytes * 2 ** 20, seconds * 1_000);
  assert.equal([isDue(0, 100), isDue(1, 4_000), isDue(2, 3_900), isDue(3, 500)], [false, false, false, true]);

  space.noteTrim('db', undefined, 3_000);
  assert.equal([isDue(10, 500), isDue(33, 500)], [false, true]);

  space.noteTrim('db', 500 << 20, 33_000);
  assert.equal([isDue(70, 490), isDue(71, 0)], [false, true]);
});

test.run();

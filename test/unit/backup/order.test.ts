import * as assert from 'uvu/assert';
import { inOrder } from '../../../src/backup/order.ts';
import { readTimedName, timedName } from '../../../src/backup/timed-name.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { test } from '../../support/uvu.ts';

/** Backups that were made in this order, with these dates. */
function made(seconds: readonly number[], series = '01234567') {
  const names = seconds.map((second) => timedName(second * 1_000, series, 'volume'));
  return names.map((name, index) => ({
    second: seconds[index]!,
    savedAt: readTimedName(name, 'volume')!.savedAt,
    supersedes: names.slice(0, index).filter((earlier) => earlier > name),
  }));
}

const secondsOf = (backups: ReturnType<typeof made>) => inOrder(backups).map(({ second }) => second);

test('backups are in the order in which they were made, whatever their dates, and whichever have expired', () => {
  const random = seededRandom(1);
  for (let round = 0; round < 200; round++) {
    const kept = made([...new Set(Array.from({ length: 8 }, () => random.int(100)))]).filter(() => random.int(4) > 0);
    assert.equal(inOrder(kept.toReversed()), kept);
  }
});

test('an unreadable backup does not make a superseded one the newest again', () => {
  const backups = made([50, 5, 20]);
  backups[2]!.supersedes = [];
  assert.equal(secondsOf(backups), [50, 5, 20]);
});

test("the moments of a pod's volumes stay together, also if one volume lacks the misdated one", () => {
  assert.equal(
    secondsOf([...made([5, 6], 'aaaaaaaa'), ...made([50, 5, 6]), ...made([50, 5], 'bbbbbbbb')]),
    [50, 50, 5, 5, 5, 6, 6],
  );
});

test.run();

/** Which volumes are overcommitted, and what each may take. */
import * as assert from 'uvu/assert';
import { shareDisk } from '../../../../src/machinery/nodes/disk-shares.ts';
import { type PlannedVolume, planSpace } from '../../../../src/storage/local/overcommitment.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite('overcommitment');
const gib = 2 ** 30;
const capacity = 200 * gib;
const low = shareDisk(capacity).volumeRoom;
const withheld: PlannedVolume = { spare: gib, held: 99 * gib, isOvercommitted: false, mayOvercommit: true };
const overcommitted: PlannedVolume = { ...withheld, isOvercommitted: true };

const plansOf = (free: number, volumes: PlannedVolume[], hasDeleted = false) =>
  planSpace({ capacity, free, unpromised: free }, volumes, () => hasDeleted).plans;
const planOf = (free: number, volume: PlannedVolume, hasDeleted = false) => plansOf(free, [volume], hasDeleted)[0]!;

test('30 volumes of half the disk are all overcommitted, and allocate at most half of what is left', () => {
  const adjustments = plansOf(90 * gib, Array(30).fill(withheld)).map(({ adjustment }) => adjustment!);
  assert.ok(adjustments.every(({ command }) => command === 'overcommit'));
  assert.ok(adjustments.reduce((sum, { spare }) => sum + spare, 0) <= 60 * gib);
});

test('a volume that fits into its share is fully allocated, and stays so during a trim', () => {
  const { command, spare, added } = planOf(100 * gib, { ...overcommitted, held: 9 * gib }).adjustment!;
  assert.equal([command, spare >= 10 * gib, added], ['lend', true, 9 * gib]);

  const allocated = { ...withheld, spare: 10 * gib, held: 0 };
  assert.is(planOf(100 * gib, allocated).adjustment, undefined);
  assert.equal(planOf(100 * gib, allocated, true).adjustment, { command: 'lend', spare, added: 0, trims: true });
});

test('on a low disk an overcommitted volume is left to the guard, and overcommitment begins again only with more room', () => {
  const { hasRoom, adjustment } = planOf(low - 2 * gib, overcommitted);
  assert.equal([hasRoom, adjustment], [false, undefined]);
  assert.equal([planOf(low, overcommitted).hasRoom, planOf(low, withheld).hasRoom], [true, false]);
  assert.is(planOf(2 * low, withheld).adjustment?.command, 'overcommit');
});

test('preallocated files count against the disk before it has allocated them', () => {
  const greedy = { ...overcommitted, spare: -48 * gib };
  assert.is(plansOf(100 * gib, [greedy, overcommitted])[1]!.limit, 53 * gib - low / 2);
  assert.is(plansOf(50 * gib, [greedy, overcommitted])[1]!.hasRoom, false);
});

test('deleted files that exceed a share are trimmed, and the volume stays overcommitted', () => {
  const { command, trims } = planOf(10 * gib, { ...overcommitted, spare: 90 * gib, held: 10 * gib }).adjustment!;
  assert.equal([command, trims], ['overcommit', true]);
});

test('a volume whose device could hide a failed write only gets its share', () => {
  assert.is(planOf(100 * gib, { ...withheld, mayOvercommit: false }).adjustment?.command, 'lend');
});

test('such a volume is not trimmed, which would leave its free blocks unallocated for a while', () => {
  const allocated = { spare: 10 * gib, held: 0, isOvercommitted: false, mayOvercommit: false };
  assert.is(planOf(100 * gib, allocated, true).adjustment, undefined);
});

test.run();

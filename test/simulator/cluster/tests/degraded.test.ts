/** A short time of each bad network and disk; `npm run sim -- --bad all --minutes 60` does the same for an hour. */
import '../kernel/index.ts';
import * as assert from 'uvu/assert';
import { isLongForm } from '../../../support/long-form.ts';
import { test } from '../../../support/uvu.ts';
import { type BadCondition, type BadConditionName, badConditions } from '../bad-conditions.ts';
import { problems, simulateDegraded } from '../degraded.ts';

/** Long enough for a link to flap three times. */
const minutes = 0.8;

const shortForm: BadConditionName[] = ['loss and delay', 'flapping link', 'swapping disk'];

for (const condition of isLongForm ? (Object.keys(badConditions) as BadConditionName[]) : shortForm) {
  test(`${condition}: no invariant breaks, the leader stays, and no pod is stopped needlessly`, async () => {
    const result = await simulateDegraded(1, badConditions[condition], minutes);
    assert.equal(problems(condition, minutes, result), []);
    assert.ok(result.writes > 200 * minutes, `only ${result.writes} writes`);
  });
}

test('a StatefulSet pod never starts elsewhere while it still runs, whichever node leads', async () => {
  // Each node in turn, the leader too, is cut off until its pods are replaced.
  const away = (peer: number, nowMs: number) => nowMs % 15_000 < 9_000 && peer === (Math.floor(nowMs / 15_000) % 3) + 1;
  const quality = (from: number, to: number, nowMs: number) => {
    return { loss: 0, delayMs: 1, isCut: away(from, nowMs) || away(to, nowMs) };
  };
  const { failure, replaced, fenced } = await simulateDegraded(5, { ...badConditions.none, quality }, 3);
  assert.is(failure, undefined);
  assert.ok(replaced.length > 6 && fenced.length > 6, `${replaced.length} replaced, ${fenced.length} lost leases`);
});

/** Each host is cut off for 10 s, one after another, with 10 s in between. */
const lostInTurn: BadCondition = {
  hasWitness: true,
  quality: (from, to, nowMs) => {
    const lost = Math.floor(nowMs / 10_000) % 2 === 0 ? (Math.floor(nowMs / 20_000) % 3) + 1 : undefined;
    return { loss: 0, delayMs: [from, to].includes(3) ? 100 : 1, isCut: from === lost || to === lost };
  },
  syncMs: () => 2,
  pauseMs: () => 0,
};

test('writes continue after the loss of either node or of the remote witness, which never stays leader', async () => {
  for (const seed of isLongForm ? [1, 2, 3, 4] : [1]) {
    const { failure, gapMs, leaders } = await simulateDegraded(seed, lostInTurn, 2);
    if (failure) throw new Error(`seed ${seed}: ${failure.stack}`);
    assert.ok(gapMs < 3_000, `seed ${seed}: no write for ${gapMs} ms`);
    assert.ok(leaders.length > 3, `seed ${seed}: leadership has to move when its node is lost`);
    for (const [at, { atMs, host }] of leaders.entries()) {
      if (host !== 'w3') continue;
      const next = leaders[at + 1];
      assert.ok(next && next.atMs - atMs < 1_500, `seed ${seed}: the witness led from ${atMs} ms until ${next?.atMs}`);
    }
  }
});

test.run();

/** Some minutes of each bad network and disk; `npm run sim -- --bad all --minutes 60` does the same for an hour. */
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { type BadConditionName, badConditions } from './bad-conditions.ts';
import { problems, simulateHour } from './hour.ts';

const minutes = 1.5;

for (const condition of Object.keys(badConditions) as BadConditionName[]) {
  test(`${condition}: nothing promised is broken, the leader stays, and no pod ends that could have gone on`, async () => {
    const result = await simulateHour({ seed: 1, condition, minutes });
    assert.equal(problems(condition, minutes, result), []);
    assert.ok(result.writes > 200 * minutes, `only ${result.writes} writes`);
  });
}

test('whoever leads, nothing starts elsewhere while its machine still has a lease', async () => {
  // Each is away for as long as it takes until others get its pods, one after the other: so the leader goes, too.
  const away = (peer: string, nowMs: number) => nowMs % 15_000 < 9_000 && peer === `p${(Math.floor(nowMs / 15_000) % 3) + 1}`;
  const quality = (from: string, to: string, nowMs: number) => {
    return { loss: 0, delayMs: 1, isCut: away(from, nowMs) || away(to, nowMs) };
  };
  const { failure, deaths, fenced } = await simulateHour({
    // With this one, a new leader that counts from half a second too early is found out at once.
    seed: 5,
    condition: { ...badConditions.none, quality },
    minutes: 3,
  });
  assert.is(failure, undefined);
  assert.ok(deaths.length > 6 && fenced.length > 6, `${deaths.length} deaths, ${fenced.length} lost leases`);
});

test.run();

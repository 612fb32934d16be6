/** Some seconds of each load; `npm run sim -- --overload all` does the same for five minutes. */
import '../kernel/index.ts';
import * as assert from 'uvu/assert';
import { isLongForm } from '../../../support/long-form.ts';
import { test } from '../../../support/uvu.ts';
import { loadNames, simulateOverload } from '../overload.ts';

for (const load of isLongForm ? loadNames : (['burn'] as const)) {
  test(`${load}: no live node fails over, a dead one is found, and latency recovers`, async () => {
    const { violation } = await simulateOverload(1, { load, seconds: 10, withUpgrade: false });
    assert.is(violation?.message, undefined);
  });
}

test.run();

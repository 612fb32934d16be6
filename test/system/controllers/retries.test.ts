import * as assert from 'uvu/assert';
import { test } from '../../support/uvu.ts';
import { type Findings, retryDifferences } from './retries.ts';

const cases: Record<string, Findings[]> = {
  'a broken rule is not retried': [{ broken: 'rule' }],
  'a difference does not hide a broken rule': [{ difference: 'a' }, { difference: 'b', broken: 'rule' }],
  'a difference may vanish': [{ difference: 'a' }, {}],
  'the third difference counts': [{ difference: 'a' }, { difference: 'b' }, { difference: 'c' }],
};

for (const [title, attempts] of Object.entries(cases)) {
  test(title, async () => {
    const retried: Findings[] = [];
    const last = await retryDifferences(
      async () => attempts[retried.length] ?? {},
      (difference) => retried.push({ difference }),
    );
    assert.equal([...retried, last], attempts);
  });
}

test.run();

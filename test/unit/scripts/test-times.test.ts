import * as assert from 'uvu/assert';
import { timesTable } from '../../../scripts/test-times.ts';
import { test } from '../../support/uvu.ts';

test('each suite has a row, the longest first', () => {
  const table = timesTable([
    { name: 'build', startSeconds: 0, seconds: 7.2, idleShare: 0.5 },
    { name: 'system/vm', startSeconds: 7.2, seconds: 599.7, idleShare: 0.031 },
  ]);
  assert.equal(table.split('\n').slice(1), ['  10:00   0:07  10:07     3%  system/vm', '   0:07   0:00   0:07    50%  build']);
});

test.run();

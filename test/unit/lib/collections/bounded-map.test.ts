import * as assert from 'uvu/assert';
import { BoundedMap } from '../../../../src/lib/collections/bounded-map.ts';
import { test } from '../../../support/uvu.ts';

test('a new key evicts the one that was set longest ago, and a known key evicts none', () => {
  const map = new BoundedMap<string, number>('test', 2).set('a', 1).set('b', 2).set('b', 3);
  assert.equal(Object.fromEntries(map), { a: 1, b: 3 });

  map.set('a', 4).set('c', 5);
  assert.equal(Object.fromEntries(map), { a: 4, c: 5 });
});

test.run();

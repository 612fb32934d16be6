/** The ordinary cluster's comparisons can fail, in each direction. */
import * as assert from 'uvu/assert';
import { changesBetween } from '../../long/ordinary/oracle/changes.ts';
import { compare, type Mismatch, type Verdict } from '../../long/ordinary/oracle/comparison.ts';
import { repeatedWarnings } from '../../long/ordinary/oracle/warnings.ts';
import { suite } from '../../support/uvu.ts';

const test = suite('the oracle of the ordinary cluster');

const served: Verdict = {
  view: 'why',
  about: 'ingresses/shop',
  subject: 'shop',
  says: 'healthy',
  state: 'served',
  codes: [],
  text: '',
};
const failing: Verdict = { ...served, says: 'broken', state: 'failing' };
const problem: Verdict = { ...failing, view: 'problem' };
const shopFails = new Map([['shop', 'HTTP 503']]);
const typesOf = (mismatches: Mismatch[]) => [...new Set(mismatches.map(({ type }) => type))];

test('what works may not be called broken or doubted', () => {
  assert.equal(compare([served], new Map(), {}), []);
  for (const verdict of [failing, problem, { ...served, says: 'suspect' } as const])
    assert.equal(typesOf(compare([verdict], new Map(), { impaired: ['blog'] })), ['false-alarm']);
});

test('what is down must be a problem, and its Ingress may not be healthy', () => {
  const pod = { ...failing, about: 'pods/shop-1' };

  assert.equal(compare([failing, problem], shopFails, { down: ['shop'] }), []);
  assert.equal(typesOf(compare([failing], shopFails, { down: ['shop'] })), ['missed']);
  assert.equal(typesOf(compare([served, pod, problem], shopFails, { down: ['shop'] })), ['missed']);
});

test('clients decide what is down, not the step', () => {
  assert.equal(typesOf(compare([failing, problem], shopFails, {})), ['outage']);
  assert.equal(typesOf(compare([served], new Map(), { down: ['shop'] })), ['no-outage']);
});

test('a warning counts if it repeats, and no problem explains it', () => {
  const at = (...seconds: number[]) =>
    seconds.map((second) => ({ level: 'warn', code: 'Retry', pod: 'shop-1', time: new Date(second * 1_000).toISOString() }));

  assert.is(repeatedWarnings('a', at(0, 1, 2, 3), []).length, 0);
  assert.is(repeatedWarnings('a', at(0, 10, 20), []).length, 1);
  assert.is(repeatedWarnings('a', at(0, 10, 20), [{ timeMs: 0, objectName: 'shop' }]).length, 0);
  assert.is(repeatedWarnings('a', at(0, 10, 20), [{ timeMs: 0, objectName: 'blog' }, { timeMs: 600_000 }]).length, 1);
});

test('an upgrade may end a false alarm, but change no other verdict or exit code', () => {
  const behavior = (verdict: Verdict, up = 0) => ({ verdicts: [verdict], exitCodes: { up } });

  assert.is(changesBetween(behavior(failing), behavior(served)).changed.length, 0);
  assert.is(changesBetween(behavior(served), behavior(failing)).changed.length, 1);
  assert.is(changesBetween(behavior(served), behavior({ ...served, state: 'serving' })).changed.length, 1);
  assert.is(changesBetween(behavior(served), behavior(served, 1)).changed.length, 1);
});

test.run();

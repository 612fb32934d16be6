/** The DFA agrees with the Pike VM, and searches the largest ConfigMap within the steps of one CEL expression. */
import * as assert from 'uvu/assert';
import { withinCelSteps } from '../../../../src/cel/index.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import { codePointsOf, compiled, containsMatch, patternComplaint } from '../../../../src/lib/regex/index.ts';
import { hasMatch } from '../../../../src/lib/regex/lazy-dfa.ts';
import { PikeVm } from '../../../../src/lib/regex/pike-vm.ts';
import { test } from '../../../support/uvu.ts';

const random = seededRandom(1);
const joined = (parts: readonly string[], countMax: number) =>
  Array.from({ length: random.int(countMax + 1) }, () => parts[random.int(parts.length)]).join('');

test('random patterns match the same texts', () => {
  const parts = [
    'a',
    'b',
    'é',
    '.',
    ' ',
    '\\n',
    '[^a]',
    '(a|b)',
    '|',
    '*',
    '+',
    '?',
    '{2}',
    '^',
    '$',
    '\\b',
    '\\B',
    '(?m)',
    '(?i)',
  ];
  for (let round = 0; round < 5_000; round++) {
    const [pattern, text] = [joined(parts, 6), joined(['a', 'b', 'A', ' ', '\n', 'é', '😀'], 8)];
    if (patternComplaint(pattern) !== undefined) continue;
    const [program, points] = [compiled(pattern), codePointsOf(text)];
    assert.is(
      hasMatch(program, points),
      new PikeVm(program).search(points, 0, true) !== undefined,
      JSON.stringify([pattern, text]),
    );
  }
});

test('a pattern with more states than are remembered still matches', () => {
  const text = Array.from({ length: 30_000 }, () => 'ab'[random.int(2)]).join('');
  const endings = [`a${'b'.repeat(20)}`, 'b'.repeat(21)];
  assert.equal(
    endings.map((ending) => containsMatch(text + ending, 'a[ab]{20}$')),
    [true, false],
  );
});

test('a policy can search a megabyte for several words', () => {
  const text = '{"title":"panel","datasource":"prometheus"},\n'.repeat(23_000);
  const search = (end: string) => withinCelSteps(() => containsMatch(text + end, '(?i)(password|secret|token|apikey)'));
  assert.equal([search(''), search('Token')], [false, true]);
});

test.run();

import * as assert from 'uvu/assert';
import { changedLines } from '../../../../src/ui/parts/changed-lines.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite('changed lines');
const shown = (before: string, after: string) =>
  changedLines(before, after).map(({ type, text }) => `${{ added: '+', removed: '-', same: ' ' }[type]}${text}`);
const text = (...lines: string[]) => `${lines.join('\n')}\n`;

test('a difference has the changed lines and some around them', () => {
  const numbers = Array.from({ length: 20 }, (_, index) => String(index));
  const after = numbers.toSpliced(10, 1, 'ten', 'ten and a half');
  assert.equal(shown(text(...numbers), text(...after)), [
    ...[' 7', ' 8', ' 9', '-10', '+ten', '+ten and a half', ' 11', ' 12', ' 13'],
  ]);
  assert.equal(shown('a\n', 'a\n'), []);
  assert.equal(shown('a\nb\n', 'b\nc\n'), ['-a', ' b', '+c']);
});

test('two changes far apart in a huge text are two small differences', () => {
  const lines = Array.from({ length: 50_000 }, (_, index) => `line ${index}`);
  const after = lines.with(5, 'x').with(49_990, 'y');
  const changed = changedLines(text(...lines), text(...after)).filter(({ type }) => type !== 'same');
  assert.equal(changed.length, 4);
});

test('a change of final blank lines or spaces is shown, and a rewritten text counts as replaced', () => {
  assert.equal(shown('a: |+\n  b\n', 'a: |+\n  b\n\n').at(-1), '+');
  const lines = Array.from({ length: 3_000 }, (_, index) => String(index));
  assert.is(shown(text(...lines), text(...lines.toReversed())).length, 6_000);
});

test.run();

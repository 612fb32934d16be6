import * as assert from 'uvu/assert';
import { mergedFindings, newestLines, noFindings } from '../../../../src/machinery/pods/log-search.ts';
import { test } from '../../../support/uvu.ts';

const found = (times: string, truncated = false) => ({
  ...noFindings,
  lines: [...times].map((time) => ({ time, pod: 'web', container: 'main', text: '' })),
  truncated,
});

function merged(lines: number, ...all: ReturnType<typeof found>[]) {
  const result = mergedFindings(all, { lines, bytes: 1_000 });
  return [result.lines.map(({ time }) => time).join(''), result.truncated];
}

test("nodes' lines are merged in time order, and the last ones are kept", () => {
  assert.equal(merged(4, found('14'), found('23')), ['1234', false]);
  assert.equal(merged(3, found('14'), found('23')), ['234', true]);
});

test('the result has no hole where one node has left out lines', () => {
  assert.equal(merged(9, found('146'), found('35', true)), ['3456', true]);
});

test('a result keeps its size limit, also if every character needs an escape', () => {
  const line = { time: '2020-01-01T00:00:00.000000000Z', namespace: 'n', pod: 'p', container: 'c', text: '\0'.repeat(100) };
  const bytes = 2 * JSON.stringify(line).length;
  assert.is(newestLines([line, line], { lines: 9, bytes }).lines.length, 2);
  assert.is(newestLines([line, line], { lines: 9, bytes: bytes - 1 }).lines.length, 1);
});

test.run();

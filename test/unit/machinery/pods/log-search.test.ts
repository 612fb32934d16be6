import * as assert from 'uvu/assert';
import { mergedFindings, noFindings } from '../../../../src/machinery/pods/log-search.ts';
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

test.run();

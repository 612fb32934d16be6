/** Controllers and scheduler act as Kubernetes' do. test/long/controllers runs the same with fresh seeds. */
import { readFileSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { isLongForm } from '../../support/long-form.ts';
import { test } from '../../support/uvu.ts';
import { manualRows } from './exceptions.ts';
import { type Oracle, startOracle } from './kubernetes.ts';
import { compareAll, describeFault, type Result } from './run.ts';
import { aimedStories } from './stories/aimed.ts';
import { randomNames } from './stories/random.ts';

let oracle: Oracle | undefined;

test.before(async () => {
  oracle = await startOracle();
});

test.after(() => oracle?.close());

async function compare(names: string[]): Promise<Result[]> {
  const results: Result[] = [];
  await compareAll(oracle!, names, 14, (result) => {
    results.push(result);
    console.log(`${result.name}: ${result.compared} of ${result.steps.length} steps compared`);
  });
  assert.equal(results.filter(({ fault }) => fault).map(describeFault), []);
  return results;
}

test('each exception names a row of the manual, unless it only depends on timing', () => {
  const manual = readFileSync('docs/reference/kubernetes.md', 'utf8');
  assert.equal(
    manualRows.filter((row) => !manual.includes(`\n| ${row} |`)),
    [],
  );
});

test('aimed stories differ only by the listed exceptions', async () => {
  const results = await compare(Object.keys(aimedStories));

  // These show that the comparison sees different actions at all.
  const diverged = results.filter(({ hasDiverged }) => hasDiverged).map(({ name }) => name);
  for (const name of ['volume-of-finished-pod', 'volume-zone-label']) assert.ok(diverged.includes(name), name);
  // The exception for templates that were never available would also cover this one.
  assert.not.ok(diverged.includes('statefulset-deleted-together'));
});

test('random stories of each family differ only by the listed exceptions', async () => {
  const results = await compare(randomNames(1, isLongForm ? 28 : 14));
  const finished = results.filter(({ hasDiverged }) => !hasDiverged);
  assert.ok(finished.length >= 0.7 * results.length, 'too few stories were compared to their end');
});

test.run();

/**
 * Runs the stock kubectl through the tables and compares output and exit codes. Tables run concurrently, with one cluster per
 * table and version; each test reports one table. Starting kubectl takes two thirds of the time, so the short form has only
 * the newest version. The long form adds the oldest, and one of each group in between whose output differs. Those skip read-only
 * rows with the same output for all versions. KUBECTL=all runs every row with every version.
 */

import * as assert from 'uvu/assert';
import { deferred } from '../../../src/lib/async/deferred.ts';
import { isLongForm } from '../../support/long-form.ts';
import { suite } from '../../support/uvu.ts';
import { programs, readTable, runTable, spread, tableNames } from './run.ts';
import { expectedOf, isReadOnly, matches, parseTable, type Row, representativeVersions } from './transcript.ts';

const test = suite('conformance');
const atOnce = 4;
const isWhole = process.env.KUBECTL === 'all';

function versionsOf(rows: readonly Row[]): readonly string[] {
  if (isWhole) return programs;
  return isLongForm ? representativeVersions(rows, programs) : programs.slice(-1);
}

const runs = tableNames.flatMap((name) => {
  const rows = parseTable(readTable(name));
  return versionsOf(rows).map((version) => ({ name, version, rows, texts: deferred<(string | undefined)[]>() }));
});

test.before(() => {
  void spread(runs, atOnce, async ({ rows, version, texts }) => {
    texts.promise.catch(() => undefined); // Its test reports the failure.
    const isWanted = isWhole || version === programs[0] || version === programs.at(-1);
    await runTable(rows, version, (row) => isWanted || !isReadOnly(row)).then(texts.resolve, texts.reject);
  });
});

for (const { name, version, rows, texts } of runs) {
  test(`kubectl ${version}: ${name}`, async () => {
    const found = await texts.promise;
    const wrong = rows.flatMap((row, index) => {
      const text = found[index];
      if (text === undefined || matches(expectedOf(row, version) as string, text)) return [];
      return [`tables/${name}.txt:${row.line}\n$ ${row.command}\n${text}`];
    });
    assert.is(wrong.length, 0, `other output than expected:\n${wrong.join('\n')}`);
  });
}

test.run();

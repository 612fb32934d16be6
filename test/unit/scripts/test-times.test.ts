import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { secondsByFile, timesTable } from '../../../scripts/test-times.ts';
import { test } from '../../support/uvu.ts';

test('each suite has a row, the longest first', () => {
  const table = timesTable([
    { name: 'build', startSeconds: 0, seconds: 7.2, idleShare: 0.5 },
    { name: 'system/vm', startSeconds: 7.2, seconds: 599.7, idleShare: 0.031 },
  ]);
  assert.equal(table.split('\n').slice(1), ['  10:00   0:07  10:07     3%  system/vm', '   0:07   0:00   0:07    50%  build']);
});

test('a run with TEST_TIMES gives the time of each file by its path', () => {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-times-'));
  const file = 'test/unit/scripts/spare-cpu.test.ts';
  try {
    execFileSync(process.execPath, [file], { env: { ...process.env, TEST_NAME: '', TEST_TIMES: join(dir, 'times') } });
    assert.equal(Object.keys(secondsByFile(readFileSync(join(dir, 'times'), 'utf8'))), [file]);
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test('the suites of one file add up', () => {
  const lines = '1.50\t9.00\ttest/a.test.ts\n7.00\t1.00\tsuite: a test\n2.00\t9.00\ttest/a.test.ts\n';
  assert.equal(secondsByFile(lines), { 'test/a.test.ts': 3.5 });
});

test.run();

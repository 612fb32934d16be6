/** The long test `released-tests` still fits the sources. */
import { readFileSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { differences } from '../../long/released-tests/differences.ts';
import { releases } from '../../long/released-tests/releases.ts';
import { bootstrapEdits, edited } from '../../long/released-tests/tree.ts';
import { suite } from '../../support/uvu.ts';

const test = suite('released tests');

test("the build can be given a release's defaults", () => {
  for (const edit of bootstrapEdits('1.0.0')) {
    const source = edited(readFileSync(edit.file, 'utf8'), edit);
    assert.match(source, '"seccomp-profile"');
    assert.not.match(source, '"declared-volumes"');
    assert.throws(() => edited(source, edit));
  }
});

test('each difference belongs to a file that runs', () => {
  const running = releases.flatMap(({ version, files }) => files.map((file) => `${version} ${file}`));
  const listed = differences.flatMap(({ versions, file }) => versions.map((version) => `${version} ${file}`));
  assert.equal(
    listed.filter((one) => !running.includes(one)),
    [],
  );
});

test.run();

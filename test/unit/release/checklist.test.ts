/** The release checklist names only what exists, so that a typo cannot fail a release after hours. */
import { existsSync } from 'node:fs';
import * as assert from 'uvu/assert';
import manifest from '../../../package.json' with { type: 'json' };
import { longTests } from '../../../scripts/long-tests.ts';
import { checklist, patchChecklist } from '../../../scripts/release/checklist.ts';
import { applications } from '../../long/applications/all.ts';
import { events } from '../../long/years/all.ts';
import { suite } from '../../support/uvu.ts';

const test = suite('release checklist');
const named = (pattern: RegExp) =>
  checklist.flatMap(({ command }) => [...command.matchAll(pattern)].map(([, name = '']) => name));

test('each step has its own name', () => {
  assert.is(new Set(checklist.map(({ name }) => name)).size, checklist.length);
});

test('each checklist starts with the lock, tests an upgrade, and ends with signed packages', () => {
  for (const steps of [checklist, patchChecklist]) {
    const names = steps.map(({ name }) => name);
    assert.equal([names[0], ...names.slice(-3)], ['lock', 'packages', 'sources', 'sign']);
    assert.ok(['test', 'system', 'upgrade-clients'].every((name) => names.includes(name)));
  }
});

test('only the signature and the sources are left to the maintainer', () => {
  for (const steps of [checklist, patchChecklist]) {
    const names = steps.filter(({ needs }) => needs).map(({ name }) => name);
    assert.equal(names, ['signing-key', 'sources', 'sign']);
  }
});

test('the ordinary cluster runs strictly, also from the previous release', () => {
  assert.equal(named(/-- ordinary (.+)/g), ['--strict', '--strict --from-previous']);
});

test("both tiers of the short checklist use the release's seed", () => {
  const seeded = patchChecklist.filter(({ command }) => command.includes('_SEED=$SEED')).map(({ name }) => name);
  assert.equal(seeded, ['test', 'system']);
});

test('each step runs an npm script or a file that exists', () => {
  const [scripts, files] = [named(/npm run (\S+)/g), named(/ ((?:scripts|test)\/\S+)/g)];
  assert.is(scripts.length + named(/^bash (\S+)/g).length, checklist.length);
  assert.equal(
    scripts.filter((name) => !Object.hasOwn(manifest.scripts, name)),
    [],
  );
  assert.equal(
    files.filter((file) => !existsSync(file)),
    [],
  );
  for (const name of named(/npm run bench -- (\S+)/g)) assert.ok(existsSync(`bench/${name}.ts`), name);
});

test('the checklist has every long test, and no unknown one', () => {
  // api-compare is a tool for raising the Kubernetes version.
  const wanted = Object.keys(longTests).filter((name) => name !== 'api-compare');
  assert.equal([...new Set(named(/test:long -- (\S+)/g))].sort(), wanted.sort());
});

test('the parts of a long test cover all of it', () => {
  const wordsOf = (pattern: RegExp) => [...new Set(named(pattern).flatMap((words) => words.split(' ')))].sort();

  assert.equal(wordsOf(/-- applications (.+)/g), applications.map(({ name }) => name).sort());
  assert.equal(wordsOf(/-- years --seed \S+ (.+)/g), Object.keys(events).sort());
  assert.equal(wordsOf(/-- upgrade --only (.+)/g), ['clients', 'replicas']);
});

test('the checklist has every kind of simulation', () => {
  const options = named(/run sim -- (.+)/g).flatMap((words) => words.split(' '));
  for (const option of ['--cluster', '--bad', '--overload', '--upgrade', '--workers'])
    assert.ok(options.includes(option), option);
});

test.run();

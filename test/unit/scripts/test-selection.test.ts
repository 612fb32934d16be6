import { spawnSync } from 'node:child_process';
import * as assert from 'uvu/assert';
import { parse } from 'uvu/parse';
import { suites, suitesOf } from '../../../scripts/suites.ts';
import { select, UsageError } from '../../../scripts/test-selection.ts';
import { type FileTimes, longestFirst } from '../../../scripts/test-shards.ts';
import { longOnlyTests, slowTests } from '../../../scripts/test-tiers.ts';
import { test } from '../../support/uvu.ts';
import times from '../../times.json' with { type: 'json' };

const files = ['unit/agent/a', 'unit/agent/deep/b', 'unit/lib/c', 'smoke/d', 'system/agent/e', 'system/agent/z', 'system/host/f'];
const known = [...suites.filter(({ name }) => name === 'lint'), ...suitesOf(files.map((file) => `test/${file}.test.ts`))];
const names = (...args: string[]) => select(args, known).suites.map(({ name }) => name);
const filesOf = (...args: string[]) => select(args, known).suites.flatMap((suite) => suite.files);

test('the two tiers are disjoint, and together are all', () => {
  assert.equal(names(), ['lint', 'smoke', 'unit/agent', 'unit/lib']);
  assert.equal(names('--system'), ['system/agent', 'system/agent', 'system/host']);
  assert.equal(names('all').sort(), [...names(), ...names('system')].sort());
  assert.equal(names('unit'), ['lint', 'unit/agent', 'unit/lib']);
});

test('the simulations are in tier 2, except for one seed of the cluster simulator and the cost budget', () => {
  const simulations = (...args: string[]) => {
    const selected = select(args, suites).suites.map(({ name }) => name);
    return selected.filter((name) => name.startsWith('simulator')).sort();
  };

  assert.equal(simulations(), ['simulator', 'simulator/costs']);
  assert.equal(simulations('--system'), ['simulator/backups', 'simulator/cluster', 'simulator/raft', 'simulator/volumes']);
  assert.equal(simulations('all'), [
    'simulator',
    'simulator/backups',
    'simulator/cluster',
    'simulator/costs',
    'simulator/raft',
    'simulator/volumes',
  ]);
  assert.equal(simulations('simulator'), simulations('all'));
});

/** The repository's files that uvu itself finds for a selection. */
async function filesRunBy(...args: string[]): Promise<string[]> {
  const run: string[] = [];
  for (const { command } of select(args, suites).suites.filter(({ kind }) => kind !== 'check')) {
    const [directory = '', pattern = ''] = command.slice(-2);
    run.push(...(await parse(directory, pattern)).suites.map(({ name }) => `${directory}/${name}`));
  }
  return run.sort();
}

test('each file is in one tier; slow tests are in tier 2, and in the selection unit', async () => {
  const tier1 = await filesRunBy();
  const tier2 = await filesRunBy('--system');
  assert.equal([...tier1, ...tier2].sort(), await filesRunBy('all'));
  assert.equal(await filesRunBy('system'), tier2);

  const unit = await filesRunBy('unit');
  for (const file of slowTests) assert.ok(tier2.includes(file) && unit.includes(file), file);
});

test('a file that CI leaves out runs in the long form of tier 2, and when its suite is named', async () => {
  const inCi = await filesRunBy('all');
  const longForm = await filesRunBy('--system', '--long');
  assert.equal(longForm, [...(await filesRunBy('--system')), ...longOnlyTests].sort());
  assert.equal(
    suites
      .flatMap(({ files }) => files)
      .filter((file) => !inCi.includes(file))
      .sort(),
    longOnlyTests.toSorted(),
  );

  assert.equal(await filesRunBy('--system', '--long', 'all'), longForm);
  for (const args of [['vm'], ['--system', 'vm'], ['--system', '--long', 'vm']])
    assert.equal(await filesRunBy(...args), ['test/system/vm/node.test.ts']);
  assert.equal([select(['--system', '--long'], suites).isLongForm, select(['--system'], suites).isLongForm], [true, false]);
});

test('four shards run each file of tier 2 once, and are equally long', async () => {
  const shards = await Promise.all([1, 2, 3, 4].map((number) => filesRunBy('--system', '--shard', `${number}/4`)));
  assert.equal(shards.flat().sort(), await filesRunBy('--system'));

  const seconds = shards.map((files) => files.reduce((sum, file) => sum + ((times as FileTimes)[file] ?? 0), 0));
  assert.ok(Math.max(...seconds) < 1.05 * Math.min(...seconds), `${seconds}`);
});

test('one shard has the static checks', () => {
  const shards = [1, 2, 3].map((number) => names('--shard', `${number}/3`));
  assert.equal(
    shards.map((shard) => shard.includes('lint')),
    [true, false, false],
  );
});

test('the longest suite of a kind starts first', () => {
  const ordered = longestFirst(known, { 'test/system/host/f.test.ts': 9, 'test/unit/lib/c.test.ts': 99 });
  assert.equal(
    ordered.map(({ name }) => name),
    ['lint', 'system/host', 'system/agent', 'system/agent', 'smoke', 'unit/lib', 'unit/agent'],
  );
});

test('only the default selection may skip the cluster', () => {
  assert.is(select([], known).maySkipCluster, true);
  for (const word of ['all', 'smoke', 'system', '--system', 'test/smoke']) assert.is(select([word], known).maySkipCluster, false);
});

test('suites are selected by name, directory or file', () => {
  assert.equal(names('agent'), ['system/agent', 'system/agent', 'unit/agent']);
  assert.equal(names('--system', 'host'), ['system/host']);
  assert.equal(names('unit/lib', 'lib'), ['unit/lib']);
  assert.equal(names('./test/unit/'), ['unit/agent', 'unit/lib']);
  assert.equal(filesOf('test/unit/agent/deep'), ['test/unit/agent/deep/b.test.ts']);
  assert.equal(filesOf('test/unit/agent/a.test.ts'), ['test/unit/agent/a.test.ts']);
  assert.equal(names('unit', '-t', 'x'), ['unit/agent', 'unit/lib']);
});

test('a bad selection is refused with its cause', () => {
  const refuses = (args: string[], message: RegExp) =>
    assert.throws(
      () => select(args, known),
      (error: Error) => error instanceof UsageError && message.test(error.message),
    );
  refuses(['nothing'], /"nothing".*unit\/lib/);
  refuses(['test/long/kernel/nfs.test.ts'], /test:long -- kernel/);
  refuses(['-t', '('], /Invalid regular expression/);
  refuses(['--fast'], /--fast/);
  refuses(['--system', 'lib'], /npm test -- lib/);
  refuses(['lib', '--shard', '2/2'], /2\/2/);
  for (const shard of ['0/4', '5/4', '2', '1/0', 'a/b', '']) refuses(['--shard', shard], /K\/N/);
});

test('a name pattern runs only the tests that match it', () => {
  const { command } = select(['test/unit/scripts/suites.test.ts'], suites).suites[0]!;
  const totalOf = (pattern: string) => {
    const { stdout } = spawnSync(command[0]!, command.slice(1), {
      encoding: 'utf8',
      env: { ...process.env, TEST_NAME: pattern },
    });
    return /Total: +(\d+)/.exec(stdout)?.[1];
  };
  assert.is(totalOf('^a new directory'), '1');
  assert.is(totalOf('no such test'), '0');
});

test.run();

/** Turns the arguments of `npm test` into the suites to run. */
import { basename, dirname, relative } from 'node:path';
import { parseArgs } from 'node:util';
import times from '../test/times.json' with { type: 'json' };
import { longTestOf } from './long-tests.ts';
import { anyTestFile, isWithin, type Kind, patternOfFiles, type Suite, uvuSuite } from './suites.ts';
import { longestFirst, type Shard, suitesOfShard } from './test-shards.ts';
import { suitesOfTiers } from './test-tiers.ts';

export const usage = `usage: npm test [-- SELECTION… [-t PATTERN] [--shard K/N]]

Without a selection, runs tier 1: static checks, the quick unit tests and, as root, the smoke test.

  unit          static checks and all unit tests
  smoke         the smoke test: a three-node cluster (needs root)
  system        tier 2, like npm run test:system (needs root)
  simulator     the tests of all three simulations
  all           both tiers (needs root)
  SUITE         a check or a directory of test/{unit,simulator,system}: lint, consensus, system/agent
  PATH          a test file or directory: test/unit/lib/async/time-slicer.test.ts
  -t PATTERN    only tests whose name matches this regular expression
  --shard K/N   only part K of N equally long parts

A SUITE or PATH includes its files that only npm run test:long -- system runs otherwise.
npm run coverage takes the same arguments.`;

export class UsageError extends Error {}

export interface Selection {
  /** The build is not among these. */
  suites: Suite[];
  /** The smoke test is only implied, so a host that cannot run it skips it. What was selected by name must run. */
  maySkipCluster: boolean;
  namePattern: string | undefined;
  /** The tests take all their seeds and rounds. */
  isLongForm: boolean;
  coverage: boolean;
  help: boolean;
}

const groups = new Map<string, Kind[]>([
  ['unit', ['check', 'unit']],
  ['smoke', ['smoke']],
]);

const options = {
  'test-name': { type: 'string', short: 't' },
  shard: { type: 'string' },
  system: { type: 'boolean' },
  long: { type: 'boolean' },
  coverage: { type: 'boolean' },
  help: { type: 'boolean', short: 'h' },
} as const;

function parse(args: string[]) {
  try {
    const parsed = parseArgs({ args, options, allowPositionals: true });
    // Throws if the pattern is invalid.
    new RegExp(parsed.values['test-name'] ?? '');
    return parsed;
  } catch (error) {
    throw new UsageError((error as Error).message);
  }
}

function parseShard(text: string): Shard {
  const [number = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(text)?.slice(1).map(Number) ?? [];
  if (number < 1 || number > count) throw new UsageError(`--shard needs K/N with K from 1 to N, such as 2/4; got "${text}"`);
  return { number, count };
}

/** Whole suites where the path contains them, otherwise one suite for the file or subdirectory. */
function suitesAt(path: string, suites: readonly Suite[]): Suite[] {
  const touched = suites.filter(({ files }) => files.some((file) => isWithin(file, path)));
  const [first] = touched;
  if (!first || touched.every(({ files }) => files.every((file) => isWithin(file, path)))) return touched;
  const files = touched.flatMap((suite) => suite.files);
  if (!files.includes(path)) return [uvuSuite(path, first.kind, path, anyTestFile, files)];
  return [uvuSuite(path, first.kind, dirname(path), patternOfFiles(dirname(path), [path]), files)];
}

function suitesNamed(word: string, suites: readonly Suite[]): Suite[] {
  if (word === 'all') return suitesOfTiers([1, 2], suites);
  if (word === 'system') return suitesOfTiers([2], suites);

  const kinds = groups.get(word);
  if (kinds) return suites.filter(({ kind }) => kinds.includes(kind));
  const named = suites.filter(({ name }) => isWithin(name, word) || basename(name) === word);
  return named.length > 0 ? named : suitesAt(relative('.', word), suites);
}

function unknown(word: string, suites: readonly Suite[]): UsageError {
  const long = longTestOf(relative('.', word)) ?? longTestOf(`test/long/${word}`);
  if (long) return new UsageError(`${word} belongs to a long test; run: npm run test:long -- ${long}`);
  const names = [...new Set(suites.map(({ name }) => name))].sort().join(', ');
  return new UsageError(`no suite or test file matches "${word}". Suites: ${names}`);
}

function suitesOfWords(words: readonly string[], known: readonly Suite[], all: readonly Suite[]): Suite[] {
  const found = words.flatMap((word) => {
    const suites = suitesNamed(word, known);
    if (suites.length > 0) return suites;
    if (suitesNamed(word, all).length > 0) throw new UsageError(`${word} is in tier 1; run: npm test -- ${word}`);
    throw unknown(word, known);
  });
  return [...new Set([...known.filter((suite) => found.includes(suite)), ...found])];
}

/** Throws UsageError. `npm run test:system` passes `--system`, and `npm run test:long -- system` also `--long`. Neither searches tier 1. */
export function select(args: string[], all: readonly Suite[]): Selection {
  const { values, positionals: words } = parse(args);
  const namePattern = values['test-name'];
  const coverage = values.coverage === true;
  const withChecks = namePattern === undefined && !coverage;

  const isLongForm = values.long === true;
  const known = values.system ? suitesOfTiers([2, 'long'], all) : all;
  const isWholeLongForm = isLongForm && (words.length === 0 || words.includes('all') || words.includes('system'));
  const named = words.length > 0 ? suitesOfWords(words, known, all) : suitesOfTiers([values.system ? 2 : 1], all);
  const wanted = isWholeLongForm ? known : named;
  const suites = wanted.filter(({ kind }) => kind !== 'build' && (kind !== 'check' || withChecks));
  const shard = values.shard === undefined ? suites : suitesOfShard(parseShard(values.shard), suites, times);
  if (shard.length === 0 && suites.length > 0) throw new UsageError(`shard ${values.shard} has no test file; use fewer shards`);

  return {
    suites: longestFirst(shard, times),
    maySkipCluster: words.length === 0 && !values.system,
    namePattern,
    isLongForm,
    coverage,
    help: values.help === true,
  };
}

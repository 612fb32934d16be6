/** Finds the test suites. A suite is a static check, or a directory of uvu tests that run in one process. */
import { existsSync, globSync } from 'node:fs';

/** `smoke` and `system` need root. scripts/test-tiers.ts assigns the tiers. */
export type Kind = 'build' | 'check' | 'unit' | 'smoke' | 'cluster-simulator' | 'system';

export interface Suite {
  name: string;
  kind: Kind;
  command: string[];
  /** The test files that the command runs. */
  files: string[];
  /** A suite that prints nothing for longer has failed. Each test prints something at its end. */
  silentMinutesMax: number;
  /** CPU-bound, and run at low priority (scripts/spare-cpu.ts). */
  yields?: true;
}

const node = process.execPath;
/** Far more than one test or check needs on an idle host, because busy ones are slow. */
const silentMinutesMax = 10;

/** Tests read its output: schemas, and programs to start. */
export const build: Suite = { name: 'build', kind: 'build', command: [node, 'scripts/build.ts'], files: [], silentMinutesMax };

/**
 * Several checkers would each compute the types that they share: a third more CPU time. It ends before garbage collection pays off, and so
 * does writing the incremental state, unless `npm run check` has left that file for a next run.
 */
const tsc = [
  ...['env', 'GOGC=off', 'GOMEMLIMIT=2GiB', node, 'node_modules/typescript/bin/tsc', '--checkers', '1'],
  ...(existsSync('tsconfig.tsbuildinfo') ? ['-p'] : ['--incremental', 'false', '-p']),
];

const checks = Object.entries({
  types: [...tsc, '.'],
  'ui-types': [...tsc, 'src/ui'],
  lint: [`node_modules/@biomejs/cli-linux-${process.arch}/biome`, 'check', '.'],
  tidy: [node, 'scripts/tidy.ts'],
}).map(([name, command]): Suite => ({ name, kind: 'check', command, files: [], silentMinutesMax, yields: true }));

/** These serve no kubectl: the main thread can collect garbage alone, and seldom, which saves a tenth of their CPU time. */
const withoutKubectl = ['agent', 'volumes', 'network', 'host', 'images'].map((name) => `test/system/${name}`);

/** This suite mostly waits and would end last, so two processes share its files by their first letter. */
const splitSuite = 'test/system/agent';

export const isWithin = (path: string, directory: string): boolean => `${path}/`.startsWith(`${directory}/`);

const isCpuBound = (kind: Kind): boolean => kind === 'unit' || kind === 'cluster-simulator';

/** Undefined for a path outside both tiers. */
export function kindOf(path: string): Kind | undefined {
  if (isWithin(path, 'test/simulator/cluster')) return 'cluster-simulator';
  if (isWithin(path, 'test/unit') || isWithin(path, 'test/simulator')) return 'unit';
  if (isWithin(path, 'test/smoke')) return 'smoke';
  return isWithin(path, 'test/system') ? 'system' : undefined;
}

/** Few full collections, each in one piece. */
const seldomCollected = [
  '--min-semi-space-size=64',
  '--max-semi-space-size=64',
  '--initial-old-space-size=512',
  '--no-incremental-marking',
];

/**
 * V8's helper threads cost more CPU time than they save, and so does collecting garbage after each megabyte. Tests that serve other programs
 * keep the threads: kubectl gives up when it waits for long.
 */
function v8Options(directory: string, kind: Kind): string[] {
  if (isCpuBound(kind)) return ['--single-threaded', ...seldomCollected];
  return withoutKubectl.some((one) => isWithin(directory, one)) ? ['--single-threaded-gc', '--min-semi-space-size=16'] : [];
}

/** The suite of those `files` below `directory` whose relative path matches `pattern`, as uvu selects them. */
export function uvuSuite(name: string, kind: Kind, directory: string, pattern: string, files: readonly string[]): Suite {
  const options = [...v8Options(directory, kind), '--disable-warning=ExperimentalWarning'];
  const matches = new RegExp(pattern, 'i');
  return {
    name,
    kind,
    command: [node, ...options, 'node_modules/uvu/bin.js', directory, pattern],
    files: files.filter((file) => isWithin(file, directory) && matches.test(file.slice(directory.length + 1))),
    // The VM's first boot compiles kernel modules.
    silentMinutesMax: isWithin(directory, 'test/system/vm') ? 3 * silentMinutesMax : silentMinutesMax,
    ...(isCpuBound(kind) ? { yields: true } : {}),
  };
}

/** The pattern for exactly these files below `directory`. */
export function patternOfFiles(directory: string, files: readonly string[]): string {
  const paths = files.map((file) => file.slice(directory.length + 1).replace(/[^\w/-]/g, '\\$&'));
  return `^(${paths.join('|')})$`;
}

/** A uvu suite, reduced to some of its files. */
export function withFiles(suite: Suite, files: readonly string[]): Suite {
  if (files.length === suite.files.length) return suite;
  const [directory = ''] = suite.command.slice(-2);
  return uvuSuite(suite.name, suite.kind, directory, patternOfFiles(directory, files), files);
}

export const anyTestFile = '\\.test\\.ts$';

function patternsOf(directory: string): string[] {
  if (directory === splitSuite) return [`^[^m-z].*${anyTestFile}`, `^[m-z].*${anyTestFile}`];
  // Subdirectories of a tier's root are suites of their own.
  return directory.split('/').length === 2 ? [`^[^/]*${anyTestFile}`] : [anyTestFile];
}

/** One suite for each directory of test/{unit,simulator,smoke,system} that has test files. The kinds start in this order. */
export function suitesOf(files: readonly string[]): Suite[] {
  const directories = [...new Set(files.map((file) => file.split('/').slice(0, -1).slice(0, 3).join('/')))].sort();
  return (['system', 'smoke', 'cluster-simulator', 'unit'] as const).flatMap((kind) =>
    directories
      .filter((directory) => kindOf(directory) === kind)
      .flatMap((directory) =>
        patternsOf(directory).map((pattern) => uvuSuite(directory.slice('test/'.length), kind, directory, pattern, files)),
      )
      .filter((suite) => suite.files.length > 0),
  );
}

export const suites: Suite[] = [build, ...checks, ...suitesOf(globSync('test/**/*.test.ts'))];

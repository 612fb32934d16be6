/** The suites of `npm test`: a suite is a check, or a folder of uvu tests that run in a process of their own. */
import { existsSync } from 'node:fs';
import { basename, dirname } from 'node:path';

export interface Suite {
  name: string;
  command: string[];
  /** One that says nothing for longer has failed. Each test says something at its end. */
  silentMinutesMax: number;
  /** It only computes, and takes what the others leave of the processors (scripts/processors.ts). */
  yields?: true;
}

const node = process.execPath;
/** Far more than one test needs on a quiet machine, because busy ones are slow. */
const silentMinutesMax = 10;

/** The suites `agent` and `compose` are in both directories, so their paths name the directory. */
function uvu(path: string): Suite {
  const folder = ['', 'unit/', 'system/'].map((room) => `test/${room}${path}`).find((path) => existsSync(path));
  if (!folder) throw new Error(`${path} is listed in scripts/suites.ts but is not in test/unit or test/system`);
  return { name: basename(path), command: uvuOn(folder, '\\.test\\.ts$'), silentMinutesMax };
}

function uvuOn(folder: string, pattern: string): string[] {
  const options = ['--disable-warning=ExperimentalWarning', '--import=./test/support/uvu-errors.ts'];
  return [node, ...options, 'node_modules/uvu/bin.js', folder, pattern];
}

/** The suite for a path such as test/unit/lib/turns.test.ts. Undefined for anything else. */
export function singleFile(path: string): Suite | undefined {
  if (!path.endsWith('.test.ts') || !existsSync(path)) return undefined;
  const command = uvuOn(dirname(path), `^${basename(path).replaceAll('.', '\\.')}$`);
  return { name: path, command, silentMinutesMax };
}

/** Tests read what it makes: schemas, and programs to start. */
export const build: Suite = { name: 'build', command: [node, 'scripts/build.ts'], silentMinutesMax: 3 };

/**
 * Several checkers would each work out the types that they share: a third more processor time. It ends before it is worth to collect garbage, or
 * to write down what a next run may skip, unless there is a next run: `npm run check` has made the file then.
 */
const tsc = [
  ...['env', 'GOGC=off', 'GOMEMLIMIT=2GiB', node, 'node_modules/typescript/bin/tsc', '--checkers', '1'],
  ...(existsSync('tsconfig.tsbuildinfo') ? ['-p'] : ['--incremental', 'false', '-p']),
];

export const checks: Suite[] = [
  { name: 'types', command: [...tsc, '.'], silentMinutesMax: 3, yields: true },
  { name: 'page-types', command: [...tsc, 'src/ui'], silentMinutesMax: 3, yields: true },
  { name: 'lint', command: ['node_modules/@biomejs/cli-linux-x64/biome', 'check', '.'], silentMinutesMax: 3, yields: true },
  { name: 'tidy', command: [node, 'scripts/tidy.ts'], silentMinutesMax: 3, yields: true },
];

/**
 * V8's helper threads cost more processor time than they spare, and so does collecting garbage each time that a megabyte was used. Tests that
 * serve other programs keep the threads: kubectl gives up when it waits for long.
 */
const youngMemory = '--min-semi-space-size=16';
const thrifty = ['--single-threaded', youngMemory];

function ofComputing(name: string): Suite {
  return { ...withOptions(uvu(name), thrifty), yields: true };
}

/** Options of Node.js. */
function withOptions(suite: Suite, options: string[]): Suite {
  return { ...suite, command: [node, ...options, ...suite.command.slice(1)] };
}

/** These need neither root nor other programs. The longest come first. */
export const computing: Suite[] = [
  ...['api', 'controllers', 'node', 'simulation', 'transport', 'unit/agent', 'consensus', 'why', 'store', 'machinery'],
  ...['scheduler', 'cli', 'lib', 'gossip', 'unit/scripts', 'cel', 'protocols', 'routing', 'unit/compose', 'ui', 'years'],
].map(ofComputing);

/** These run programs or whole machines. Those that mostly wait come first, then the longest. */
const ofMachines = [
  ...['network', 'system/agent', 'volumes', 'replicas', 'host', 'lab', 'protection', 'membership', 'released', 'cluster'],
  ...['chaos', 'tutorials', 'clients', 'conformance', 'kubectl', 'images', 'recovery', 'system/compose'],
];

/** These serve no kubectl: the main thread can collect garbage alone, and seldom, which spares a tenth of their processor time. */
const partsOfMachines = new Set(['system/agent', 'volumes', 'network', 'host', 'images']);

export const machines: Suite[] = ofMachines.flatMap((path) => {
  const suites = path === 'system/agent' ? halvesOf(path) : [uvu(path)];
  return partsOfMachines.has(path) ? suites.map((suite) => withOptions(suite, ['--single-threaded-gc', youngMemory])) : suites;
});

/** Two processes share the files of a suite by the first letter, since it mostly waits and would be the last to end. */
function halvesOf(path: string): Suite[] {
  return ['[^m-z]', '[m-z]'].map((first) => ({
    ...uvu(path),
    command: uvuOn(`test/${path}`, `^${first}.*\\.test\\.ts$`),
  }));
}

export const suites = [build, ...checks, ...computing, ...machines];

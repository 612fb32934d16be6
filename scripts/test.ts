/**
 * Runs the suites, side by side as far as the processors go, and ends with the line `N passed, N failed`. Arguments select suites by name, or
 * single files of tests; without any, all run. `unit` stands for all suites that only compute.
 */
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { resolve as pathOf } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { hasRoom, ProcessorWatch } from './processors.ts';
import { build, checks, computing, machines, type Suite, singleFile, suites } from './suites.ts';

/** Spares processor time in the thousands of processes that the tests start. */
const thrift = {
  /** Most of the compilation, and that of types away: a tenth of a machine's start, a quarter of a command's. */
  NODE_COMPILE_CACHE: pathOf('node_modules/.cache/compile'),
  /** The tests begin with a build, so the launcher need not look for changed sources: a tenth of a command's time. */
  KONTIKI_BUILT: '1',
  /** A third of kubectl's time: it need not collect garbage in the tenth of a second that it runs, and has nothing to do on a second processor. */
  GOGC: '1600',
  GOMAXPROCS: '1',
};
/** The time for a suite's process to end by itself after its last test. */
const endMs = 30_000;
/** The processors are watched for so long before a further suite starts. */
const watchMs = 6_000;

interface Outcome {
  passed: number;
  failed: number;
  /** The output of each failed test; empty when all have passed. */
  failures: string[];
}

/** The niceness of suites that yield. They get a third of what others get that want the same processor, so they go on in any case. */
const nice = 5;

/** Process groups of their own, which do not hear of a Ctrl-C in the terminal. */
const underWay = new Set<number>();

/** Linux may divide the processors among sessions first, and then a process's own priority counts only within its session. */
function letOthersFirst(pid: number): void {
  try {
    writeFileSync(`/proc/${pid}/autogroup`, String(nice));
  } catch {
    // This one does not.
  }
}

function run({ name, command, silentMinutesMax, yields }: Suite): Promise<Outcome> {
  const [program, ...args] = (yields ? ['nice', '-n', String(nice), ...command] : command) as [string, ...string[]];
  return new Promise((resolve) => {
    let output = '';
    let leftOpen: NodeJS.Timeout | undefined;
    const child = spawn(program, args, {
      stdio: ['ignore', 'pipe', 'pipe'],
      detached: true,
      env: { ...thrift, ...process.env, FORCE_COLOR: '0' },
    });
    if (yields) letOthersFirst(child.pid as number);
    const group = -(child.pid as number);
    underWay.add(group);
    let late = false;
    const timer = setTimeout(() => {
      late = true;
      // Kills the suite's process group, including its children.
      process.kill(group, 'SIGKILL');
    }, silentMinutesMax * 60_000);
    const take = (chunk: Buffer) => {
      output += chunk;
      timer.refresh();
      // uvu's last line. Whoever is still there then tells what some test has left open, and ends (test/support/uvu-errors.ts).
      if (/^ *Duration: .*ms/m.test(String(chunk))) leftOpen ??= setTimeout(() => child.kill('SIGTERM'), endMs);
    };
    child.stdout.on('data', take);
    child.stderr.on('data', take);
    child.on('close', (code) => {
      underWay.delete(group);
      clearTimeout(timer);
      clearTimeout(leftOpen);
      const leftovers = output.match(/^left open: .*$/m);
      if (leftovers) console.log(`${name}: a test has ${leftovers[0]}`);
      const outcome = read(output, code === 0 && !late);
      if (outcome.failed > 0) {
        process.stdout.write(`${output.trimEnd()}\n`);
        if (outcome.failures.length === 0) outcome.failures.push(output.trimEnd().slice(-tailCharacters));
        if (late) process.stdout.write(`${name} has said nothing for ${silentMinutesMax} minutes\n`);
      }
      resolve(outcome);
    });
  });
}

/** Terminal colours, which uvu also prints to pipes. */
const colours = new RegExp(`${String.fromCharCode(27)}\\[[0-9;]*m`, 'g');

/** A failed test and the lines after it. */
const failure = /^ *FAIL .*(?:\n.*){0,24}/gm;
const tailCharacters = 2_000;

/** Reads uvu's totals; a check counts as one test. A failed suite counts at least one failure, whatever it has printed. */
function read(coloured: string, succeeded: boolean): Outcome {
  const output = coloured.replace(colours, '');
  const failures = output.match(failure) ?? [];
  const totals = /Total:\s+(\d+)\s+Passed:\s+(\d+)/.exec(output);
  if (!totals) return succeeded ? { passed: 1, failed: 0, failures } : { passed: 0, failed: 1, failures };
  // uvu does not count skipped tests among all.
  const [total, passed] = totals.slice(1).map(Number) as [number, number];
  const failed = total - passed;
  return { passed, failed: succeeded ? failed : Math.max(1, failed), failures };
}

const words = process.argv.slice(2);
const files = words.flatMap((path) => singleFile(path) ?? []);
const named = (word: string) =>
  word === 'unit' ? [...checks, ...computing] : [...suites, ...files].filter(({ name }) => name === word);
const unknown = words.filter((word) => named(word).length === 0);
if (unknown.length > 0) {
  const names = ['unit', ...suites.map((suite) => suite.name)].join(', ');
  console.error(`no suite or file ${unknown.join(', ')}. Name files as test/unit/lib/turns.test.ts; the suites are: ${names}`);
  process.exit(2);
}
// Tests read what the build makes: schemas, and programs to start.
const wanted = new Set(words.length === 0 ? suites : [build, ...words.flatMap(named)]);

const sum: Outcome = { passed: 0, failed: 0, failures: [] };
const secondsOf = new Map<string, number>();

let isBuilt = false;
let areInstalled = false;
/** scripts/test.sh installs Debian's packages meanwhile, and says so here when they are there. */
const installed = text(process.stdin).then((said) => {
  areInstalled = said.includes('installed');
  if (areInstalled) return;
  console.error("Debian's packages are missing: see above. Start the tests by `npm test`, which installs them.");
  process.exit(1);
});

/** Whether everything is there that a suite reads and starts. Checks read sources only. */
function isPrepared(suite: Suite): boolean {
  if (suite === build || checks.includes(suite)) return true;
  return isBuilt && (areInstalled || !machines.includes(suite));
}

/**
 * Starts suites in this order, each as soon as the processors have room for it. Those that come later fill what is left beside the longer
 * ones.
 */
async function runSideBySide(of: readonly Suite[]): Promise<void> {
  const waiting = of.filter((suite) => wanted.has(suite));
  const running = new Map<Suite, Promise<void>>();
  const processors = new ProcessorWatch();
  while (waiting.length + running.size > 0) {
    const rivals = [...running.keys()];
    const free = processors.after(watchMs);
    const isNext = (suite: Suite) => isPrepared(suite) && hasRoom(suite, rivals, free, availableParallelism());
    const next = waiting.findIndex(isNext);
    const [suite] = next < 0 ? [] : waiting.splice(next, 1);
    if (suite) {
      running.set(
        suite,
        tell(suite).finally(() => running.delete(suite)),
      );
      // What was free before does not count any more. One that yields takes nothing from the others.
      if (!suite.yields) processors.begin();
    } else {
      const changes = [...running.values(), ...(areInstalled ? [] : [installed])];
      await Promise.race([...changes, ...(waiting.length > 0 ? [delay(watchMs, undefined, { ref: false })] : [])]);
    }
  }
}

async function tell(suite: Suite): Promise<void> {
  const startedMs = performance.now();
  const { passed, failed, failures } = await run(suite);
  sum.passed += passed;
  sum.failed += failed;
  sum.failures.push(...failures.map((text) => `${suite.name}: ${text}`));
  secondsOf.set(suite.name, (performance.now() - startedMs) / 1000);
  if (suite === build) isBuilt = true;
  const seconds = secondsOf.get(suite.name)?.toFixed(1);
  console.log(
    `${failed === 0 ? 'ok  ' : 'FAIL'} ${suite.name.padEnd(12)} ${String(passed).padStart(4)} passed ${failed > 0 ? `${failed} failed ` : ''}(${seconds} s)`,
  );
}

process.once('exit', () => {
  for (const group of underWay) process.kill(group, 'SIGTERM');
});
// Ends by `exit`, too.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1));
const wholeRun = new ProcessorWatch();
await runSideBySide([build, ...checks, ...machines, ...computing]);
await installed;
await runSideBySide(files);
// Failures are repeated at the end, for readers of the last lines.
for (const text of sum.failures) console.log(`\n${text}`);
const slowest = [...secondsOf].sort(([, a], [, b]) => b - a).slice(0, 5);
// With what scripts/test.sh has installed before.
const minutes = (Date.now() / 1000 - Number(process.env.TESTS_BEGAN)) / 60;
const { idle = 0 } = wholeRun.after(0) ?? {};
console.log(
  `${minutes.toFixed(1)} minutes, ${Math.round((100 * idle) / availableParallelism())}% of the processors idle; slowest: ${slowest.map(([name, seconds]) => `${name} ${Math.round(seconds)} s`).join(', ')}`,
);
console.log(`${sum.passed} passed, ${sum.failed} failed`);
process.exitCode = sum.failed === 0 && sum.passed > 0 ? 0 : 1;

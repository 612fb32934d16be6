/** Runs the selected suites, in parallel as far as the CPUs allow, and ends with the line `N passed, N failed`. See `npm test -- --help`. */

import { spawnSync } from 'node:child_process';
import { existsSync, globSync, statSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { dirname, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { errorMessage } from '../src/lib/errors.ts';
import { installKubectls, kubectlDir } from '../test/support/kubectl-versions.ts';
import { buildVersion } from './build-version.ts';
import { reportCoverage, startCoverage } from './coverage.ts';
import { CpuWatch, canStartSuite } from './spare-cpu.ts';
import { build, type Suite, suites } from './suites.ts';
import { missingPrivilege, prepareHost, smokeTestPackages, systemTestPackages } from './test-host.ts';
import { type Outcome, runSuite, terminateSuites } from './test-process.ts';
import { type Selection, select, UsageError, usage } from './test-selection.ts';
import { type SuiteTime, timesTable } from './test-times.ts';

/** CPU usage is sampled for this long before another suite starts. */
const watchMs = 6_000;

function readSelection(): Selection {
  try {
    return select(process.argv.slice(2), suites);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    console.error(`${error.message}\nSee: npm test -- --help`);
    process.exit(2);
  }
}

const selection = readSelection();
if (selection.help) {
  console.log(usage);
  process.exit();
}

// Otherwise each test would fail for it.
if (process.env.TEST_TIMES && !existsSync(dirname(process.env.TEST_TIMES))) {
  console.error(`the directory of TEST_TIMES=${process.env.TEST_TIMES} does not exist`);
  process.exit(2);
}

const testEnv = {
  TEST_NAME: selection.namePattern,
  ...(selection.isLongForm ? { TEST_LONG: '1' } : {}),
  ...(selection.coverage ? startCoverage() : {}),
};
const needsCluster = ({ kind }: Suite) => kind === 'smoke' || kind === 'system';

/** The version comes from git, so a commit outdates a build too. */
function isBuildCurrent(): boolean {
  const builtMs = statSync('dist/main.js', { throwIfNoEntry: false })?.mtimeMs ?? 0;
  const inputs = globSync(['{src,cluster-config,data,scripts}/**', 'package*.json']);
  if (inputs.some((path) => statSync(path).mtimeMs > builtMs)) return false;

  const { stdout } = spawnSync(process.execPath, ['dist/main.js', '--version'], { encoding: 'utf8' });
  return stdout.trim() === buildVersion();
}

let isBuilt = isBuildCurrent();
let waiting = [...(isBuilt ? [] : [build]), ...selection.suites];
const results: (Outcome & SuiteTime & { suite: Suite })[] = [];
const skipNotes: string[] = [];

function cannotRunCluster(reason: string): void {
  if (selection.maySkipCluster) {
    waiting = waiting.filter((suite) => !needsCluster(suite));
    skipNotes.push(`skipped the smoke test (a three-node cluster, perlcritic and luacheck): ${reason}`);
    return;
  }
  abort(`cannot run the selected tests, which need a cluster: ${reason}. Run them as root on a Debian host or VM.`);
}

function abort(message: string): never {
  console.error(message);
  console.log(`${total('passed')} passed, ${total('failed') + 1} failed`);
  process.exit(1);
}

function total(field: 'passed' | 'failed' | 'skipped', of = results): number {
  return of.reduce((sum, result) => sum + result[field], 0);
}

let isHostReady = false;
/** Checks and unit tests run while this installs packages. */
async function setUpHost(): Promise<void> {
  if (waiting.some(needsCluster)) {
    const packages = [...smokeTestPackages, ...(waiting.some(({ kind }) => kind === 'system') ? systemTestPackages : [])];
    const reason = missingPrivilege() ?? (await prepareHost(packages));
    if (reason) cannotRunCluster(reason);
  }
  if (waiting.some(({ kind }) => kind === 'system')) await setUpKubectl();
  isHostReady = true;
}

async function setUpKubectl(): Promise<void> {
  try {
    skipNotes.push(...(await installKubectls()));
    process.env.PATH = `${resolve(kubectlDir)}:${process.env.PATH}`;
  } catch (error) {
    abort(errorMessage(error));
  }
}

/** Whether everything that a suite reads and starts is ready. Checks read only sources. */
function isPrepared(suite: Suite): boolean {
  if (suite.kind === 'build' || suite.kind === 'check') return true;
  return isBuilt && (isHostReady || !needsCluster(suite));
}

const idleShareOf = (cpus: CpuWatch) => (cpus.after(0)?.idle ?? 0) / availableParallelism();

async function runAndReport(suite: Suite): Promise<void> {
  const startedMs = performance.now();
  const cpus = new CpuWatch();
  const outcome = await runSuite(suite, suite === build ? {} : testEnv);
  const seconds = (performance.now() - startedMs) / 1000;
  results.push({ ...outcome, suite, name: suite.name, startSeconds: startedMs / 1000, seconds, idleShare: idleShareOf(cpus) });
  if (suite === build) isBuilt = true;
  const { passed, failed, skipped } = outcome;
  const counts = `${String(passed).padStart(4)} passed${failed > 0 ? `, ${failed} failed` : ''}${skipped > 0 ? `, ${skipped} skipped` : ''}`;
  console.log(`${failed === 0 ? 'ok  ' : 'FAIL'} ${suite.name.padEnd(18)} ${counts} (${seconds.toFixed(1)} s)`);
}

/** Starts the waiting suites in order, each as soon as there is spare CPU. Later ones fill the gaps. */
async function runAll(): Promise<void> {
  const hostReady = setUpHost();
  const running = new Map<Suite, Promise<void>>();
  const cpus = new CpuWatch();
  while (waiting.length + running.size > 0) {
    const rivals = [...running.keys()];
    const free = cpus.after(watchMs);
    const suite = waiting.find((one) => isPrepared(one) && canStartSuite(one, rivals, free, availableParallelism()));
    if (suite) {
      waiting.splice(waiting.indexOf(suite), 1);
      running.set(
        suite,
        runAndReport(suite).finally(() => running.delete(suite)),
      );
      // The sample is outdated now, unless the suite has low priority and so takes nothing from the others.
      if (!suite.yields) cpus.begin();
    } else {
      const changes = [...running.values(), ...(isHostReady ? [] : [hostReady])];
      await Promise.race([...changes, ...(waiting.length > 0 ? [delay(watchMs, undefined, { ref: false })] : [])]);
    }
  }
}

function printTimes(idleShare: number): void {
  // Includes what scripts/test.sh has installed.
  const minutes = (Date.now() / 1000 - Number(process.env.TESTS_BEGAN ?? performance.timeOrigin / 1000)) / 60;
  const slowest = results.toSorted((a, b) => b.seconds - a.seconds).slice(0, 5);
  const names = slowest.map(({ suite, seconds }) => `${suite.name} ${Math.round(seconds)} s`).join(', ');
  console.log(`${minutes.toFixed(1)} minutes, CPU ${Math.round(100 * idleShare)}% idle; slowest: ${names}`);
}

process.once('exit', terminateSuites);
// Exiting terminates the suites.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1));
const wholeRun = new CpuWatch();
await runAll();
const idleShare = idleShareOf(wholeRun);

if (selection.suites.length > 1 && selection.suites.some(({ kind }) => kind === 'system'))
  console.log(`\n${timesTable(results)}\n`);
if (selection.coverage) reportCoverage();
// Failures are repeated at the end, for readers of the last lines.
for (const { suite, failures } of results) for (const text of failures) console.log(`\n${suite.name}: ${text}`);
if (total('skipped') > 0) skipNotes.push(`skipped tests that need root or a program that is not installed: ${total('skipped')}`);
for (const note of skipNotes) console.log(note);
const selected = results.filter(({ suite }) => suite !== build);
const ranNothing = selection.suites.length > 0 && total('passed', selected) + total('failed', selected) === 0;
if (ranNothing) console.error(selection.namePattern ? `no test matches -t "${selection.namePattern}"` : 'no test ran');
printTimes(idleShare);
const failed = total('failed') + (ranNothing ? 1 : 0);
console.log(`${total('passed')} passed, ${failed} failed`);
process.exitCode = failed === 0 && total('passed') > 0 ? 0 : 1;

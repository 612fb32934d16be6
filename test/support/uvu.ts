/**
 * uvu's `test` and `suite`, which all tests import from here. uvu alone drops the error of a setup, and stops the whole run at that of a
 * teardown. This wrapper reports both, selects tests by TEST_NAME, times them for TEST_TIMES, and names leaked handles.
 */
import { appendFileSync, readFileSync } from 'node:fs';
import { flushCompileCache } from 'node:module';
import { getCallSites, inspect } from 'node:util';
// biome-ignore lint/style/noRestrictedImports: this is the wrapper
import { type Callback, type Context, type Test, suite as uvuSuite } from 'uvu';
import { Assertion } from 'uvu/assert';
import './isolation.ts';

const checkout = new URL('../..', import.meta.url).href;

let hasFailed = false;
let isCompileCacheFlushed = false;

export function suite<T = Context>(title = '', context?: T): Test<T> {
  const inner = uvuSuite<T>(title, context);
  // The default suite serves many files. Each `run` takes what was declared since the last one.
  let declarations: (() => void)[] = [];
  let hasSelectedTest = false;

  const declareTest = (add: Test<T>['only']) => (name: string, body: Callback<T>) => {
    if (!isSelected(title, name)) return;
    hasSelectedTest = true;
    declarations.push(() => add(name, timed(`${title}: ${name}`, explained(bailing(body)))));
  };
  const declareHook = (add: (hook: Callback<T>) => void) => (hook: Callback<T>) => {
    declarations.push(() => add(explained(hook)));
  };

  function run(): void {
    // Without a selected test the hooks must not run either: they may start a cluster.
    if (hasSelectedTest || !process.env.TEST_NAME) {
      const stopwatch = new Stopwatch(getCallSites()[1]?.scriptName.replace(checkout, '') ?? title);
      inner.before(flushCompileCacheOnce);
      inner.before(() => stopwatch.start());
      for (const declaration of declarations) declaration();
      inner.after(() => stopwatch.stop());
      inner.run();
    }

    declarations = [];
    hasSelectedTest = false;
  }

  const before = declareHook((hook) => inner.before(reported('setup', hook)));
  const after = declareHook((hook) => inner.after(reported('teardown', hook)));
  const afterEach = declareHook((hook) => inner.after.each(reported('teardown', hook)));
  return Object.assign(declareTest(inner), {
    only: declareTest(inner.only),
    skip: () => void declarations.push(inner.skip),
    // uvu itself reports an error of `before.each`, as a failure of the test.
    before: Object.assign(before, { each: declareHook(inner.before.each) }),
    after: Object.assign(after, { each: afterEach }),
    run,
  });
}

export const test = suite();

/** `npm test -- -t PATTERN` sets TEST_NAME. */
function isSelected(title: string, name: string): boolean {
  const pattern = new RegExp(process.env.TEST_NAME ?? '');
  return pattern.test(name) || pattern.test(`${title}: ${name}`);
}

/** With TEST_BAIL, the tests after a failure fail at once. Their hooks still clean up. */
function bailing<T>(body: Callback<T>): Callback<T> {
  if (!process.env.TEST_BAIL) return body;
  return (context) => {
    if (hasFailed) throw new Error('not run, since an earlier test has failed');
    return body(context);
  };
}

/** Adds the text to a failed match, and turns any thrown value into an Error, since uvu can print nothing else. */
function explained<T>(callback: Callback<T>): Callback<T> {
  return async (context) => {
    try {
      await callback(context);
    } catch (error) {
      hasFailed = true;
      if (error instanceof Assertion && error.generated && error.operator.endsWith('match')) error.message += `: ${error.actual}`;
      throw error instanceof Error ? error : new Error(inspect(error));
    }
  };
}

/** Prints a hook's error as uvu prints a test's. A failed setup ends its file's tests; after a failed teardown the run continues. */
function reported<T>(phase: 'setup' | 'teardown', hook: Callback<T>): Callback<T> {
  return async (context) => {
    try {
      await hook(context);
    } catch (error) {
      const name = [context.__suite__, context.__test__, phase].filter(Boolean).join(': ');
      process.stdout.write(`\n   FAIL  "${name}"\n    ${inspect(error)}\n`);
      if (phase === 'setup') throw error;
    }
  };
}

function timed<T>(name: string, body: Callback<T>): Callback<T> {
  return async (context) => {
    const stopwatch = new Stopwatch(name);
    stopwatch.start();
    try {
      await body(context);
    } finally {
      stopwatch.stop();
    }
  };
}

/** Appends a line to the file in TEST_TIMES, if that is set: wall seconds, CPU seconds, name. */
class Stopwatch {
  readonly #file = process.env.TEST_TIMES;
  readonly #name: string;
  #startedMs = 0;
  #startedCpuSeconds = 0;

  constructor(name: string) {
    this.#name = name;
  }

  start(): void {
    if (!this.#file) return;
    this.#startedMs = performance.now();
    this.#startedCpuSeconds = cpuSeconds();
  }

  stop(): void {
    if (!this.#file) return;
    const wall = (performance.now() - this.#startedMs) / 1000;
    const cpu = cpuSeconds() - this.#startedCpuSeconds;
    appendFileSync(this.#file, `${wall.toFixed(2)}\t${cpu.toFixed(2)}\t${this.#name}\n`);
  }
}

/** CPU time of this process and its reaped children. The kernel counts in hundredths of a second. */
function cpuSeconds(): number {
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ')[1]?.split(' ') ?? [];
  return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0) / 100;
}

/** Node.js flushes only at exit, and suites that start meanwhile would compile the same files again. */
function flushCompileCacheOnce(): void {
  if (!isCompileCacheFlushed) flushCompileCache();
  isCompileCacheFlushed = true;
}

// After its last test uvu sets the exit code, without regard to failed hooks.
process.on('exit', () => {
  if (hasFailed) process.exitCode ||= 1;
});

// scripts/test-process.ts terminates a process that lingers after its last test. A program that a test starts keeps its own signals.
if (/(\/uvu|\/uvu\/bin\.js|\.test\.ts)$/.test(process.argv[1] ?? '')) {
  process.once('SIGTERM', () => {
    process.stdout.write(`left open: ${[...new Set(process.getActiveResourcesInfo())].join(', ')}\n`);
    process.exit(process.exitCode ?? 143);
  });
}

/**
 * Makes uvu print why a setup or teardown failed, and continue with the next file. By default it drops a setup error, and a
 * teardown error ends the run and hides the rest. Also prints the text of a failed match. Preloaded by scripts/test.ts; use
 * --import when running one file by hand.
 */
import { appendFileSync, readFileSync } from 'node:fs';
import { flushCompileCache, registerHooks } from 'node:module';

const changesOfRunner = [
  // A suite without a selected test must not run its hooks, which may start a cluster.
  [
    'arr = only.length ? only : tests;',
    'arr = globalThis.selectedTests(name, only.length ? only : tests); if (!arr) return [true, 0, 0, 0];',
  ],
  ['\t} finally {\n', "\t} catch (err) {\n\t\terrors += format('hooks', err, name);\n\t} finally {\n"],
  [
    'for (hook of after) await hook(state);',
    "try { for (hook of after) await hook(state); } catch (err) { errors += format('hooks after all', err, name); }",
  ],
  ['await test.handler(state);', "await globalThis.timed([name, test.name].join(': '), () => test.handler(state));"],
  ['let [errs, ran, skip, max] = await test();', 'let [errs, ran, skip, max] = await globalThis.timed(name, test);'],
] as const;

const changesOfAssertions = [
  ['let message = msg || backup;', "let message = msg || (operator.endsWith('match') ? backup + ': ' + actual : backup);"],
] as const;

const changes = { '/uvu/dist/index.mjs': changesOfRunner, '/uvu/assert/index.mjs': changesOfAssertions };

/** CPU time of this process and its reaped children. The kernel counts in hundredths of a second. */
function cpuSeconds() {
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ')[1]?.split(' ') ?? [];
  return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0) / 100;
}

/** Appends a line to the file in TEST_TIMES for each test, and for each file with its hooks: wall seconds, CPU seconds, name. */
Object.assign(globalThis, {
  async timed(name: string, runs: () => unknown) {
    keepCompiled();
    const file = process.env.TEST_TIMES;
    if (!file) return runs();
    const [startedMs, before] = [performance.now(), cpuSeconds()];
    try {
      return await runs();
    } finally {
      const seconds = [(performance.now() - startedMs) / 1000, cpuSeconds() - before];
      appendFileSync(file, `${seconds.map((value) => value.toFixed(2)).join('\t')}\t${process.argv[2]} ${name}\n`);
    }
  },
});

/** `npm test -- -t PATTERN` sets TEST_NAME, which is matched against "SUITE: TEST". Undefined if the pattern matches no test of the suite. */
function selectedTests(suite: string, tests: { name: string }[]): { name: string }[] | undefined {
  if (!process.env.TEST_NAME) return tests;
  const pattern = new RegExp(process.env.TEST_NAME);
  const selected = tests.filter(({ name }) => pattern.test(name) || pattern.test(`${suite}: ${name}`));
  return selected.length > 0 ? selected : undefined;
}
Object.assign(globalThis, { selectedTests });

// Flushes the compile cache before the first test. Node.js does so only at exit, and suites that start meanwhile would recompile.
let isKept = false;
function keepCompiled(): void {
  if (!isKept) flushCompileCache();
  isKept = true;
}

registerHooks({
  load(url, context, nextLoad) {
    const loaded = nextLoad(url, context);
    const [, wanted] = Object.entries(changes).find(([file]) => url.endsWith(`/node_modules${file}`)) ?? [];
    if (!wanted) return loaded;
    let source = String(loaded.source);
    for (const [from, to] of wanted) {
      if (source.split(from).length !== 2)
        throw new Error(`uvu has changed: test/support/uvu-errors.ts does not find "${from.trim()}" once`);
      source = source.replace(from, () => to);
    }
    return { ...loaded, source };
  },
});

// The runner terminates a process that lingers after its last test. Programs that tests start inherit this file.
if (process.argv[1]?.endsWith('/uvu/bin.js')) {
  process.once('SIGTERM', () => {
    process.stdout.write(`left open: ${[...new Set(process.getActiveResourcesInfo())].join(', ')}\n`);
    // uvu sets the exit code after its last test.
    process.exit(process.exitCode ?? 143);
  });
}

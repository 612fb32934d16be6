/** Runs one suite in a process group of its own, and reads its result. */
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { resolve as pathOf } from 'node:path';
import type { Suite } from './suites.ts';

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

export interface Outcome {
  passed: number;
  failed: number;
  /** Tests that need root, in a run without it (test/support/as-root.ts). */
  skipped: number;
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

export function runSuite({ name, command, silentMinutesMax, yields }: Suite, env: NodeJS.ProcessEnv): Promise<Outcome> {
  const [program, ...args] = (yields ? ['nice', '-n', String(nice), ...command] : command) as [string, ...string[]];
  return new Promise((resolve) => {
    let output = '';
    let leftOpen: NodeJS.Timeout | undefined;
    const child = spawn(program, args, {
      stdio: ['ignore', 'pipe', 'pipe'],
      detached: true,
      env: { ...thrift, ...process.env, ...env, FORCE_COLOR: '0' },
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
      if (leftovers) console.log(`${name}: a test leaked handles; ${leftovers[0]}`);
      const outcome = read(output, code === 0 && !late);
      if (outcome.failed > 0) {
        process.stdout.write(`${output.trimEnd()}\n`);
        if (outcome.failures.length === 0) outcome.failures.push(output.trimEnd().slice(-tailCharacters));
        if (late) process.stdout.write(`${name} timed out: no output for ${silentMinutesMax} minutes\n`);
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
  const totals = /Total:\s+(\d+)\s+Passed:\s+(\d+)\s+Skipped:\s+(\d+)/.exec(output);
  if (!totals) return { passed: succeeded ? 1 : 0, failed: succeeded ? 0 : 1, skipped: 0, failures };
  // uvu does not count skipped tests among all.
  const [total, passed, skipped] = totals.slice(1).map(Number) as [number, number, number];
  const failed = total - passed;
  return { passed, failed: succeeded ? failed : Math.max(1, failed), skipped, failures };
}

export function terminateSuites(): void {
  for (const group of underWay) process.kill(group, 'SIGTERM');
}

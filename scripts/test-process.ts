/** Runs one suite in a process group of its own, and reads its result. */
import { spawn } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { dirname, resolve as pathOf } from 'node:path';
import { installedConfig } from '../src/config/linux/config-file.ts';
import type { Kind, Suite } from './suites.ts';

/** Saves CPU time in the thousands of processes that the tests start. */
const cpuSavingEnv = {
  /** Caches most compilation and type stripping: a tenth of a node's startup, a quarter of a command's. */
  NODE_COMPILE_CACHE: pathOf('node_modules/.cache/compile'),
  /** Tests start with a build, so the launcher need not check for changed sources: a tenth of a command's time. */
  KONTIKI_BUILT: '1',
  /** Saves a third of kubectl's time: in its 0.1 s it needs neither garbage collection nor a second CPU. */
  GOGC: '1600',
  GOMAXPROCS: '1',
};
/** The time for a suite's process to exit by itself after its last test. */
const endMs = 30_000;

export interface Outcome {
  passed: number;
  failed: number;
  /** Tests that need root, in a run without it (test/support/as-root.ts). */
  skipped: number;
  /** The output of each failed test; empty when all have passed. */
  failures: string[];
}

/** The niceness of low-priority suites. They get a third of the CPU of competing ones, so they never starve. */
const nice = 5;

/** Separate process groups, which do not receive the terminal's Ctrl-C. */
const runningGroups = new Set<number>();

/** With autogroup scheduling, Linux divides the CPU among sessions first, and a process's priority counts only within its session. */
function lowerPriority(pid: number): void {
  try {
    writeFileSync(`/proc/${pid}/autogroup`, String(nice));
  } catch {
    // This kernel has no autogroup scheduling.
  }
}

/** Commands without `--config` read an installed node's configuration. A mount namespace hides it from the suites that run as root. */
function isolated(kind: Kind, command: string[]): string[] {
  if ((kind !== 'system' && kind !== 'smoke') || !existsSync(installedConfig)) return command;

  const script = 'mount -t tmpfs -o mode=755 tmpfs "$0" && exec "$@"';
  return ['unshare', '--mount', 'sh', '-c', script, dirname(installedConfig), ...command];
}

export function runSuite({ name, kind, command, silentMinutesMax, yields }: Suite, env: NodeJS.ProcessEnv): Promise<Outcome> {
  const priority = yields ? ['nice', '-n', String(nice)] : [];
  const [program, ...args] = [...priority, ...isolated(kind, command)] as [string, ...string[]];
  return new Promise((resolve) => {
    let output = '';
    let leftOpen: NodeJS.Timeout | undefined;
    const child = spawn(program, args, {
      stdio: ['ignore', 'pipe', 'pipe'],
      detached: true,
      env: { ...cpuSavingEnv, ...process.env, ...env, FORCE_COLOR: '0' },
    });
    if (yields) lowerPriority(child.pid as number);
    const group = -(child.pid as number);
    runningGroups.add(group);
    let late = false;
    const timer = setTimeout(() => {
      late = true;
      // Kills the suite's process group, including its children.
      process.kill(group, 'SIGKILL');
    }, silentMinutesMax * 60_000);
    const take = (chunk: Buffer) => {
      output += chunk;
      timer.refresh();
      // uvu's last line. A process that lingers after it reports what a test left open, and exits (test/support/uvu.ts).
      if (/^ *Duration: .*ms/m.test(String(chunk))) leftOpen ??= setTimeout(() => child.kill('SIGTERM'), endMs);
    };
    child.stdout.on('data', take);
    child.stderr.on('data', take);
    child.on('close', (code) => {
      runningGroups.delete(group);
      clearTimeout(timer);
      clearTimeout(leftOpen);
      const leftovers = output.match(/^left open: .*$/m);
      if (leftovers) console.log(`${name}: a test leaked handles; ${leftovers[0]}`);
      // uvu's marks for finished tests may precede it.
      for (const retry of output.replace(colours, '').match(/(?<=^\W*)retry: .*$/gm) ?? []) console.log(`${name}: ${retry}`);
      const outcome = read(output, code === 0 && !late, kind);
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
function read(coloured: string, succeeded: boolean, kind: Kind): Outcome {
  const output = coloured.replace(colours, '');
  const failures = output.match(failure) ?? [];
  const totals = /Total:\s+(\d+)\s+Passed:\s+(\d+)\s+Skipped:\s+(\d+)/.exec(output);
  // Without totals, uvu has ended before its last test, whatever its exit code.
  const isPassedCheck = succeeded && (kind === 'build' || kind === 'check');
  if (!totals) return { passed: isPassedCheck ? 1 : 0, failed: isPassedCheck ? 0 : 1, skipped: 0, failures };
  // uvu's total excludes skipped tests.
  const [total, passed, skipped] = totals.slice(1).map(Number) as [number, number, number];
  const failed = total - passed;
  return { passed, failed: succeeded ? failed : Math.max(1, failed), skipped, failures };
}

export function terminateSuites(): void {
  for (const group of runningGroups) process.kill(group, 'SIGTERM');
}

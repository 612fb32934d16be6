/** Runs one step of the release checklist, with its output in a log file. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, writeSync } from 'node:fs';
import { errorCode } from '../../src/lib/errors.ts';
import { defaultTimeoutHours, type Step } from './checklist.ts';

export interface StepContext {
  root: string;
  seed: number;
  logFile: string;
  signal: AbortSignal;
}

/** The time for a stopped step to take down its clusters before it is killed. */
const gracePeriodMs = 60_000;

/** Resolves with why the step failed, or with undefined when it passed. */
export async function runStep(step: Step, { root, seed, logFile, signal }: StepContext): Promise<string | undefined> {
  const { command, timeoutHours = defaultTimeoutHours } = step;
  const log = openSync(logFile, 'a');
  writeSync(log, `== ${new Date().toISOString()} SEED=${seed} ${command}\n`);
  // With KONTIKI_BUILT a step would test an earlier build.
  const env = { ...process.env, KONTIKI_BUILT: undefined, SEED: String(seed) };
  // Its own process group lets one signal reach everything that it starts.
  const child = spawn('bash', ['-euo', 'pipefail', '-c', command], {
    cwd: root,
    env,
    detached: true,
    stdio: ['ignore', log, log],
  });
  closeSync(log);
  await once(child, 'spawn');
  const signalGroup = (name: NodeJS.Signals | 0): boolean => {
    try {
      return process.kill(-(child.pid as number), name);
    } catch (error) {
      if (errorCode(error) !== 'ESRCH') throw error;
      return false;
    }
  };
  let stoppedFor: string | undefined;
  let killer: NodeJS.Timeout | undefined;
  const stop = (reason: string) => {
    stoppedFor ??= reason;
    signalGroup('SIGTERM');
    killer ??= setTimeout(() => signalGroup('SIGKILL'), gracePeriodMs);
  };
  const interrupt = () => stop('interrupted');
  const timeout = setTimeout(() => stop(`timed out after ${timeoutHours} h`), timeoutHours * 3_600_000);
  signal.addEventListener('abort', interrupt);
  if (signal.aborted) interrupt();
  const [code, killedBy] = await once(child, 'exit');
  clearTimeout(timeout);
  signal.removeEventListener('abort', interrupt);
  // The shell may end before its children have cleaned up.
  const deadline = AbortSignal.timeout(gracePeriodMs);
  while (stoppedFor && !deadline.aborted && signalGroup(0)) await new Promise((resolve) => setTimeout(resolve, 100));
  clearTimeout(killer);
  // A step that was stopped has not passed, even if it exits with 0.
  return stoppedFor ?? (code === 0 ? undefined : killedBy ? `killed by ${killedBy}` : `exit code ${code}`);
}

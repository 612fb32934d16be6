/** Runs the steps of an npm script in the foreground. */
import { spawnSync } from 'node:child_process';

export type Command = [program: string, ...args: string[]];

export const nodeScript = (...args: string[]): Command => [process.execPath, '--disable-warning=ExperimentalWarning', ...args];

/** Installs the Debian packages of `npm start`, and these. */
export const install = (...packages: string[]): Command => ['bash', 'scripts/install.sh', ...packages];

/** Exits with the status of the first step that fails. */
export function runSteps(steps: readonly Command[]): void {
  // Ctrl-C reaches the step too. Outlive it, so that the prompt returns only after the step has cleaned up.
  process.on('SIGINT', () => undefined);
  for (const [program, ...args] of steps) {
    const { status, error } = spawnSync(program, args, { stdio: 'inherit' });
    if (error) throw error;
    if (status !== 0) process.exit(status ?? 1);
  }
}

/** Runs the steps, then replaces this process with `last`, which thus receives its signals. */
export function runThenExec(steps: readonly Command[], last: Command): void {
  runSteps(steps);
  // execve does not search PATH; env does.
  process.execve?.('/usr/bin/env', ['env', ...last], process.env);
}

/** Runs host commands for the local cluster. The command line is short-lived and small, so it spawns them itself. */

import { spawn } from 'node:child_process';
import { commandFailed } from '../../machinery/commands/errors.ts';

const outputBytesMax = 1024 * 1024;

/** Returns the command's standard output. Throws CliError 'CommandFailed' with its standard error. */
export function run(command: string, args: readonly string[], input?: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = spawn(command, args, { stdio: ['pipe', 'pipe', 'pipe'] });
    let [stdout, stderr] = ['', ''];
    child.stdout.on('data', (chunk: Buffer) => {
      if (stdout.length < outputBytesMax) stdout += chunk;
    });
    child.stderr.on('data', (chunk: Buffer) => {
      if (stderr.length < outputBytesMax) stderr += chunk;
    });
    child.on('error', (error) => reject(commandFailed(`failed to start ${command}: ${error.message}`)));
    child.on('close', (code, signal) => {
      if (code === 0) resolve(stdout);
      else reject(commandFailed(`${command} ${args.join(' ')} failed (${signal ?? code}): ${stderr.trim()}`));
    });
    child.stdin.on('error', () => undefined); // It may exit without reading; its exit code reports any failure.
    child.stdin.end(input);
  });
}

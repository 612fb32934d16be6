/** Running programs, and waiting. */
import { execute, type Outcome } from '../../support/lab.ts';
import { untilWith } from '../../support/until.ts';

const commandMs = 600_000;

export const eventually = untilWith({ intervalMs: 1_000, ignoresErrors: true });

/** Returns the standard output. Throws unless the command has succeeded. */
export function outputOf(command: string, { code, stdout, stderr }: Outcome): string {
  if (code !== 0) throw new Error(`${command}\nexited with ${code}: ${stdout}${stderr}`);
  return stdout;
}

export const tryShell = (script: string, env?: NodeJS.ProcessEnv): Promise<Outcome> =>
  execute('bash', ['-eo', 'pipefail', '-c', script], { env, timeoutMs: commandMs });

export const shell = async (script: string, env?: NodeJS.ProcessEnv): Promise<string> =>
  outputOf(script, await tryShell(script, env));

export const say = (text: string): void => console.log(`${new Date().toISOString().slice(11, 19)} ${text}`);

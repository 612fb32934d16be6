/** Runs `config check` of another release's binary, which is already unpacked. */

import { once } from 'node:events';
import { spawn } from '../../../host/linux/processes/spawn.ts';
import { tolerating } from '../../../lib/errors.ts';

/** Less than `upgrade rollback` waits for a node, so that it can show the reason. */
const usualTimeoutMs = 40_000;
const refusalMax = 64 << 10;

interface ConfigCheck {
  program: string;
  file: string;
  input?: string;
  timeoutMs?: number;
}

/** Undefined if the program accepts the file. */
export async function configRefusal(check: ConfigCheck, signal?: AbortSignal): Promise<string | undefined> {
  const { program, file, input = '', timeoutMs = usualTimeoutMs } = check;
  // A child's standard input is a socket, which cannot be opened by name. A pipe can.
  const args = ['-c', 'cat | "$0" config check "$1"', program, file];
  const child = spawn('sh', args, { detached: true, stdio: ['pipe', 'ignore', 'pipe'] });

  let refusal = '';
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    refusal = (refusal + text).slice(0, refusalMax);
  });
  // The exit code tells why a program did not read its input.
  child.stdin.on('error', () => undefined).end(input);

  const timeout = AbortSignal.timeout(timeoutMs);
  try {
    const [code, killedBy] = await once(child, 'close', { signal: signal ? AbortSignal.any([signal, timeout]) : timeout });
    return code === 0 ? undefined : refusal.trim() || `${program} config check ended with ${code ?? killedBy}`;
  } catch (error) {
    // The whole process group: the program would outlive its shell.
    const { pid } = child;
    if (pid !== undefined) tolerating(['ESRCH'], () => process.kill(-pid, 'SIGKILL'));

    if (!timeout.aborted) throw error;
    return `${program} config check ${file} timed out after ${timeoutMs / 1_000} s`;
  }
}

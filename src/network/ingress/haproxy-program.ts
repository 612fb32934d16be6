/** Which haproxy a node may run. The launcher puts the bundled one first on PATH. */
import { realpath } from 'node:fs/promises';
import { HostError } from '../../host/errors.ts';
import type { Executor } from '../../host/executor.ts';
import { executableOf, runsReplacedCode } from '../../host/linux/processes/running-program.ts';

/** Earlier ones lack keywords of our configuration, and some serve a cut response as complete. */
const versionMin = '3.2';

/** For sh. Prints haproxy's path, and fails if it is missing or too old. */
export const haproxyProbe = ['-c', `command -v haproxy && haproxy -cc 'version_atleast(${versionMin})'`];
export const haproxyMissing = `there is no haproxy ${versionMin} or newer`;
export const haproxyFix = 'install a Kontiki package, since each includes one, or put one on PATH';

export async function findHaproxy(executor: Pick<Executor, 'run'>): Promise<string> {
  const { exitCode, stdout } = await executor.run('sh', haproxyProbe);
  if (exitCode !== 0) throw new HostError('CommandFailed', `${haproxyMissing}: ${haproxyFix}`, { program: 'haproxy' });
  return stdout.trim();
}

/** Whether the process runs what is at `path` now. In a checkout and the npm package, that is a script (scripts/package/haproxy.sh). */
export async function runsInstalled(pid: number, path: string): Promise<boolean> {
  const file = await realpath(path);
  return [file, `${file}.d/haproxy`].includes(executableOf(pid) ?? '') && !runsReplacedCode(pid);
}

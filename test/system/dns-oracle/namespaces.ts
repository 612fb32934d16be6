/** Upstream servers need port 53, so a comparison runs in new namespaces. They end with it, and so do its servers. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { condaPrograms } from '../../support/conda.ts';

/** On a tmpfs of the mount namespace, so that nothing is left on the host. */
export const dir = '/run';
/** CoreDNS finds its own Service by the addresses of its host. */
export const corednsIp = '198.51.100.53';

/** Runs a script, with the path of CoreDNS as its first argument. Returns its output. */
export async function runIsolated(script: string, ...args: string[]): Promise<string> {
  const coredns = `${await condaPrograms('coredns=1.8.4')}/coredns`;
  const unshare = '--pdeathsig=KILL unshare --net --pid --mount-proc --kill-child'.split(' ');
  const node = [process.execPath, '--disable-warning=ExperimentalWarning', script, coredns, ...args];

  const child = spawn('setpriv', [...unshare, ...node], { stdio: ['ignore', 'pipe', 'inherit'] });
  const [output, [code]] = await Promise.all([text(child.stdout), once(child, 'exit')]);
  if (code !== 0) throw new Error(`${script} ${args.join(' ')} failed; its errors are above`);
  return output;
}

/** The first step of such a script. */
export function prepareNamespaces(): void {
  if (process.pid !== 1) throw new Error('this script needs its own namespaces: start it with runIsolated');
  execFileSync('sh', ['-ec', `ip link set lo up; ip address add ${corednsIp} dev lo; mount -t tmpfs tmpfs ${dir}`]);
}

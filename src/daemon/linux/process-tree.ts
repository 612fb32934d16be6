/** Which processes a machine's daemon takes along when it is killed or freezes. */
import { readFileSync } from 'node:fs';
import { livesOn } from '../../agent/host/orphans.ts';
import { errorCode } from '../../lib/errors.ts';

/**
 * The daemon, its agent and what that runs. Not what lives on without them: monitors, containers, DNS, ingress, and the guard that stops
 * pods once the machine's lease is over.
 */
export async function daemonTree(daemon: number): Promise<number[]> {
  const tree: number[] = [];
  const pending = [daemon];
  for (let pid = pending.pop(); pid !== undefined; pid = pending.pop()) {
    if (await livesOn(pid)) continue;
    tree.push(pid);
    pending.push(...childrenOf(pid));
  }
  return tree;
}

function childrenOf(pid: number): number[] {
  try {
    return readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ').filter(Boolean).map(Number);
  } catch (error) {
    if (errorCode(error) === 'ENOENT' || errorCode(error) === 'ESRCH') return [];
    throw error;
  }
}

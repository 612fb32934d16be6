/**
 * Lets what needs little time run before everything else on this computer. On a busy one it would wait for the processor at each step: a machine
 * that was away for three seconds would lose its lease while it greets the others. Both functions reject where this is not allowed, such as in a
 * container without the capability SYS_NICE.
 */
import { execFile } from 'node:child_process';
import { readFileSync, readlinkSync } from 'node:fs';
import { basename, join } from 'node:path';
import { type Clock, delay } from './clock.ts';
import { errorCode, KontikiError } from './errors.ts';

const patienceMs = 10_000;
const lookMs = 10_000;
const cgroupFolder = '/sys/fs/cgroup';

/** Does it for the thread that calls it, as soon as groups share the processor; what that starts runs as usual. */
export async function runFirst(clock: Clock, signal: AbortSignal, folder = cgroupFolder): Promise<void> {
  const thread = basename(readlinkSync('/proc/thread-self'));
  while (!isShared(folder)) await delay(clock, lookMs, signal);
  await schedule(['--reset-on-fork'], thread);
}

/** Does it for a process and all that it starts from now on. */
export async function letRunFirst(pid: number, folder = cgroupFolder): Promise<void> {
  if (!isShared(folder)) throw new KontikiError('Early', 'CPU group scheduling is not active yet');
  await schedule([], String(pid));
}

/**
 * Whether groups share the processor, or always will (version 1 of cgroups). Kernels with CONFIG_RT_GROUP_SCHED do not let them any more once one
 * of them has such a thread, and no pod could start.
 */
function isShared(folder: string): boolean {
  try {
    return readFileSync(join(folder, 'cgroup.subtree_control'), 'utf8').trim().split(' ').includes('cpu');
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return true;
    throw error;
  }
}

function schedule(options: readonly string[], id: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const args = [...options, '--rr', '--pid', '1', id];
    execFile('chrt', args, { timeout: patienceMs }, (error) => (error ? reject(error) : resolve()));
  });
}

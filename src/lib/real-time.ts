/**
 * Gives short, latency-critical work real-time priority. On a busy host it would otherwise wait for the CPU at each step: a node
 * that was unreachable for three seconds would lose its lease while reconnecting to its peers. Both functions reject where this
 * is not permitted, such as in a container without CAP_SYS_NICE.
 */
import { execFile } from 'node:child_process';
import { readFileSync, readlinkSync } from 'node:fs';
import { basename, join } from 'node:path';
import { type Clock, delay } from './clock.ts';
import { errorCode, KontikiError } from './errors.ts';

const patienceMs = 10_000;
const lookMs = 10_000;
const cgroupFolder = '/sys/fs/cgroup';

/** Applies to the calling thread, once the cgroup CPU controller is enabled. Its children get normal priority. */
export async function runFirst(clock: Clock, signal: AbortSignal, folder = cgroupFolder): Promise<void> {
  const thread = basename(readlinkSync('/proc/thread-self'));
  while (!isShared(folder)) await delay(clock, lookMs, signal);
  await schedule(['--reset-on-fork'], thread);
}

/** Applies to a process and its future children. */
export async function letRunFirst(pid: number, folder = cgroupFolder): Promise<void> {
  if (!isShared(folder)) throw new KontikiError('Early', 'CPU group scheduling is not active yet');
  await schedule([], String(pid));
}

/**
 * Whether the cgroup CPU controller is enabled (always with cgroup v1). With CONFIG_RT_GROUP_SCHED it cannot be enabled once a
 * cgroup has a real-time thread, and then no pod could start.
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

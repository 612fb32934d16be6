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

const timeoutMs = 10_000;
const pollIntervalMs = 10_000;
const cgroupDir = '/sys/fs/cgroup';

/** Applies to the calling thread, once the cgroup CPU controller is enabled. Its children get normal priority. */
export async function makeThreadRealTime(clock: Clock, signal: AbortSignal, dir = cgroupDir): Promise<void> {
  const thread = basename(readlinkSync('/proc/thread-self'));
  while (!isCpuControllerEnabled(dir)) await delay(clock, pollIntervalMs, signal);
  await schedule(['--reset-on-fork'], thread);
}

/** Applies to a process and its future children. */
export async function makeProcessRealTime(pid: number, dir = cgroupDir): Promise<void> {
  if (!isCpuControllerEnabled(dir)) throw new KontikiError('Early', 'CPU group scheduling is not active yet');
  await schedule([], String(pid));
}

/**
 * Whether the cgroup CPU controller is enabled (always with cgroup v1). With CONFIG_RT_GROUP_SCHED it cannot be enabled once a
 * cgroup has a real-time thread, and then no pod could start.
 */
function isCpuControllerEnabled(dir: string): boolean {
  try {
    return readFileSync(join(dir, 'cgroup.subtree_control'), 'utf8').trim().split(' ').includes('cpu');
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return true;
    throw error;
  }
}

function schedule(options: readonly string[], id: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const args = [...options, '--rr', '--pid', '1', id];
    execFile('chrt', args, { timeout: timeoutMs }, (error) => (error ? reject(error) : resolve()));
  });
}

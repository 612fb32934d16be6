/**
 * Gives short, latency-critical work real-time priority. On a busy host it would otherwise wait for the CPU at each step: a node
 * that was unreachable for three seconds would lose its lease while reconnecting to its peers. Both functions reject where this
 * is not permitted, such as in a container without CAP_SYS_NICE.
 */

import { readFileSync, readlinkSync } from 'node:fs';
import { setPriority } from 'node:os';
import { basename, join } from 'node:path';
import { poll } from '../../../lib/async/poll.ts';
import { errorCode, ignoring, KontikiError } from '../../../lib/errors.ts';
import { threadCpuMs } from '../../../lib/process/process-state.ts';
import { type Clock, delay } from '../../../lib/time/clock.ts';
import { execFile } from './spawn.ts';

const realTime = ['--rr', '--pid', '1'];
const timeoutMs = 10_000;
const pollIntervalMs = 10_000;
const cgroupDir = '/sys/fs/cgroup';
/**
 * A real-time thread takes whatever CPU time it wants, and may leave none to the other threads. So it loses its priority when it
 * uses more than `busyShare` of a core during `busyMs`, until it uses less than `idleShare` during `idleMs`.
 */
const busyShare = 0.5;
const busyMs = 2_000;
const idleShare = 0.25;
const idleMs = 10_000;
/** Meanwhile it weighs as much as three other threads. */
const busyNiceness = -5;

/**
 * Applies to the calling thread, once the cgroup CPU controller is enabled and while the thread is not busy. Its children get
 * normal priority. Rejects when the signal aborts.
 */
export async function keepThreadRealTime(
  clock: Clock,
  signal: AbortSignal,
  dir = cgroupDir,
  ranMs = threadCpuMs,
): Promise<never> {
  const thread = basename(readlinkSync('/proc/thread-self'));
  await poll({ clock, intervalMs: pollIntervalMs, signal }, () => isCpuControllerEnabled(dir));
  const shareDuring = async (ms: number): Promise<number> => {
    const [startMs, beforeMs] = [clock.monotonicMs(), ranMs()];
    await delay(clock, ms, signal);
    return (ranMs() - beforeMs) / (clock.monotonicMs() - startMs);
  };
  for (;;) {
    await schedule(['--reset-on-fork', ...realTime, thread]);
    while ((await shareDuring(busyMs)) <= busyShare);
    await schedule(['--reset-on-fork', '--other', '--pid', '0', thread]);
    // RLIMIT_RTPRIO permits real time without permitting this. The thread then has the usual weight.
    try {
      setPriority(Number(thread), busyNiceness);
    } catch (error) {
      ignoring('ERR_SYSTEM_ERROR')(error);
    }
    while ((await shareDuring(idleMs)) >= idleShare);
  }
}

/** Applies to a process and its future children. */
export async function makeProcessRealTime(pid: number, dir = cgroupDir): Promise<void> {
  if (!isCpuControllerEnabled(dir)) throw new KontikiError('Early', 'CPU group scheduling is not active yet');
  await schedule([...realTime, String(pid)]);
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

function schedule(args: readonly string[]): Promise<void> {
  return new Promise((resolve, reject) => {
    execFile('chrt', args, { timeout: timeoutMs }, (error) => (error ? reject(error) : resolve()));
  });
}

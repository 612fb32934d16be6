/** Reads the kernel's state of a process: the CPU time of a thread, and why a process is unresponsive (proc(5)). */
import { readdirSync, readFileSync } from 'node:fs';
import type { Activity } from './watchdog.ts';

/** The unit of CPU time in /proc, on all supported architectures. */
const tickMs = 10;

const states: Record<string, string> = {
  R: 'is busy',
  S: 'is sleeping',
  D: 'is blocked on I/O',
  T: 'was stopped by a signal',
  t: 'is stopped by a debugger',
  Z: 'has exited',
};

/** Describes the process's main thread, for example `is sleeping in futex_wait_queue`. */
export function describeProcess(pid: number): string {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    const state = stat[stat.lastIndexOf(')') + 2] ?? '';
    const waitChannel = readFileSync(`/proc/${pid}/wchan`, 'utf8');
    return `${states[state] ?? `is in state ${state}`}${'SD'.includes(state) && waitChannel !== '0' ? ` in ${waitChannel}` : ''}`;
  } catch {
    return 'has exited';
  }
}

/** The activity of a process's main thread, or of its thread of that name. Undefined if there is none. */
export function activityOf(pid: number | undefined, threadName?: string): Activity | undefined {
  try {
    for (const id of threadName === undefined ? [pid] : readdirSync(`/proc/${pid}/task`)) {
      const stat = readFileSync(`/proc/${pid}/task/${id}/stat`, 'utf8');
      if (threadName !== undefined && !stat.includes(` (${threadName}) `)) continue;
      const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
      return { isRunnable: fields[0] === 'R', ranMs: (Number(fields[11]) + Number(fields[12])) * tickMs };
    }
  } catch {
    // The thread has exited, or no file descriptor is left. Its silence then counts in full.
  }
  return undefined;
}

/** The CPU time of the calling thread. */
export function threadCpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1_000;
}

/** Describes an unresponsive process from its kernel state (proc(5)). */
import { readFileSync } from 'node:fs';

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

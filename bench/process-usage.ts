/** A process's resource usage so far: CPU time by thread, and memory. */

import { readdirSync, readFileSync } from 'node:fs';
import { errorCode } from '../src/lib/errors.ts';

const ticksPerSecond = 100;

/** Milliseconds by the thread's name. V8's helpers and the thread pool count as `others`. */
export function cpuMs(pid: number, names: readonly string[]): Map<string, number> {
  const used = new Map([...names, 'others'].map((name) => [name, 0]));
  for (const thread of readdirSync(`/proc/${pid}/task`)) {
    const stat = readFileSync(`/proc/${pid}/task/${thread}/stat`, 'utf8');
    const name = stat.slice(stat.indexOf('(') + 1, stat.lastIndexOf(')'));
    const [user = 0, system = 0] = stat
      .slice(stat.lastIndexOf(')') + 2)
      .split(' ')
      .slice(11, 13)
      .map(Number);
    const as = thread === String(pid) ? 'main' : names.includes(name) ? name : 'others';
    used.set(as, (used.get(as) ?? 0) + ((user + system) * 1000) / ticksPerSecond);
  }
  return used;
}

/** Nanoseconds of all its threads. */
export function cpuNs(pid: number): number {
  const used = (thread: string) => Number(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8').split(' ')[0]);
  return readdirSync(`/proc/${pid}/task`).reduce((sum, thread) => sum + used(thread), 0);
}

/** A process and all its descendants. */
export function treeOf(pid: number): number[] {
  const started = (thread: string) => readFileSync(`/proc/${pid}/task/${thread}/children`, 'utf8').split(' ').filter(Boolean);
  return [pid, ...readdirSync(`/proc/${pid}/task`).flatMap(started).map(Number).flatMap(treeOf)];
}

/** CPU milliseconds of a process and its children, including exited ones. In steps of 10 ms. */
export function familyMs(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const ticks = fields.slice(11, 15).reduce((sum, field) => sum + Number(field), 0);
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ').filter(Boolean).map(Number);
  return (ticks * 1000) / ticksPerSecond + children.reduce((sum, child) => sum + childMs(child), 0);
}

/** A child that has just exited counts towards its parent from now on. */
function childMs(pid: number): number {
  try {
    return familyMs(pid);
  } catch (error) {
    if (errorCode(error) === 'ENOENT' || errorCode(error) === 'ESRCH') return 0;
    throw error;
  }
}

/** Milliseconds since its start, in steps of 10 ms. */
export function ageMs(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
  const ticks = Number(stat.slice(stat.lastIndexOf(')') + 2).split(' ')[19]);
  return Number(readFileSync('/proc/uptime', 'utf8').split(' ')[0]) * 1000 - (ticks * 1000) / ticksPerSecond;
}

/** Resident memory in MB: current or peak. */
export function memoryMb(pid: number, which: 'now' | 'most' = 'now'): number {
  const line = which === 'now' ? /^VmRSS:\s+(\d+)/m : /^VmHWM:\s+(\d+)/m;
  return Number(line.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1024;
}

/** The MB sent from the process' network namespace so far. */
export function sentMb(pid: number): number {
  const devices = readFileSync(`/proc/${pid}/net/dev`, 'utf8').trim().split('\n').slice(2);
  const outward = devices.map((line) => line.trim().split(/[:\s]+/)).filter(([name]) => name !== 'lo');
  return outward.reduce((sum, fields) => sum + Number(fields[9]), 0) / 2 ** 20;
}

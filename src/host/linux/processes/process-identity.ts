/**
 * Identifies processes by pid and start time, since pids are reused (proc(5), field 22 of /proc/PID/stat). All signals to
 * containers go through this file, so none hits another process after a reboot or agent restart.
 */

import { readFileSync } from 'node:fs';
import { tolerating } from '../../../lib/errors.ts';

/**
 * A file of /proc/PID; undefined when the process is gone. Read synchronously, since it comes from memory and another thread would take
 * longer.
 */
function processFile(pid: number, name: string): string | undefined {
  return tolerating(['ENOENT', 'ESRCH'], () => readFileSync(`/proc/${pid}/${name}`, 'utf8'));
}

/** The fields of /proc/PID/stat after the command name, which may contain spaces and parentheses. */
function fieldsOf(pid: number): string[] | undefined {
  const stat = processFile(pid, 'stat');
  return stat?.slice(stat.lastIndexOf(')') + 2).split(' ');
}

/** The start time in clock ticks since boot; undefined when the process is gone or a zombie. */
export async function processStart(pid: number): Promise<string | undefined> {
  const fields = fieldsOf(pid);
  return fields === undefined || fields[0] === 'Z' || fields[0] === 'X' ? undefined : fields[19];
}

/** The leader of the process's session; undefined when it is gone. */
export const sessionOf = (pid: number): number | undefined => linksOf(pid)?.session;

/** Undefined when the process is gone. */
export const parentOf = (pid: number): number | undefined => linksOf(pid)?.parent;

export interface ProcessIdentity {
  pid: number;
  start: string;
}

export interface ProcessLinks extends ProcessIdentity {
  parent: number;
  session: number;
}

/** Undefined when the process is gone. */
export function linksOf(pid: number): ProcessLinks | undefined {
  const fields = fieldsOf(pid);
  return fields && { pid, start: fields[19]!, parent: Number(fields[1]), session: Number(fields[3]) };
}

/** Those that its first thread has started. */
export const childrenOf = (pid: number): ProcessLinks[] =>
  (processFile(pid, `task/${pid}/children`)?.match(/\d+/g) ?? []).flatMap((child) => linksOf(Number(child)) ?? []);

/** The bytes of its own memory, in RAM or in swap, without mapped files. */
export function memoryOf(pid: number): number {
  const sizes = processFile(pid, 'status')?.matchAll(/^(?:RssAnon|VmSwap):\s+(\d+) kB/gm) ?? [];
  return [...sizes].reduce((sum, [, kib]) => sum + Number(kib) * 1024, 0);
}

export async function isAlive({ pid, start }: ProcessIdentity): Promise<boolean> {
  return (await processStart(pid)) === start;
}

/** PF_EXITING, which the kernel sets before it closes the process's files and kills the rest of its PID namespace. */
const exitingFlag = 4;

/** Whether the process is gone, or has begun to exit. */
export function isEnding({ pid, start }: ProcessIdentity): boolean {
  const fields = fieldsOf(pid);
  return fields?.[19] !== start || (Number(fields[6]) & exitingFlag) !== 0;
}

/** False when the process is gone. */
export async function signalProcess(process_: ProcessIdentity, signal: NodeJS.Signals | number): Promise<boolean> {
  if (!(await isAlive(process_))) return false;
  return tolerating(['ESRCH'], () => process.kill(process_.pid, signal)) ?? false;
}

/**
 * Whether a signal would have an effect: PID 1 of a namespace gets only signals that it handles (pid_namespaces(7)). False if the
 * process is gone.
 */
export async function receivesSignal({ pid }: ProcessIdentity, signal: number): Promise<boolean> {
  const status = processFile(pid, 'status');
  if (status === undefined) return false;
  const isFirst = /^NSpid:.*\t1$/m.test(status);
  const handled = BigInt(`0x${/^SigCgt:\t([0-9a-f]+)$/m.exec(status)?.[1] ?? '0'}`);
  return !isFirst || ((handled >> BigInt(signal - 1)) & 1n) === 1n;
}

/** The usage of all other processes of this PID namespace, which are the contestant's. */
import { readdirSync, readFileSync } from 'node:fs';
import { tolerating } from '../../src/lib/errors.ts';
import { writtenBytes } from '../written-bytes.ts';

const ticksPerSecond = 100;

/** The processes that are not the contestant's. */
export const bystanders = new Set([process.pid]);

function sumOverProcesses(file: string, valueIn: (text: string) => number): number {
  const pids = readdirSync('/proc').filter((name) => /^\d+$/.test(name) && !bystanders.has(Number(name)));
  const texts = pids.map((pid) => tolerating(['ENOENT', 'ESRCH'], () => readFileSync(`/proc/${pid}/${file}`, 'utf8')));
  return texts.reduce((sum, text) => sum + (text ? valueIn(text) : 0), 0);
}

export const memoryMb = (): number => sumOverProcesses('smaps_rollup', (text) => Number(/^Pss:\s+(\d+)/m.exec(text)?.[1]) / 1024);

/** Far cheaper to read than PSS. */
export const anonymousMb = (): number =>
  sumOverProcesses('status', (text) => Number(/^RssAnon:\s+(\d+)/m.exec(text)?.[1] ?? 0) / 1024);

/** The user and system time of a process, then those of its children that have exited. */
function secondsIn(stat: string): number[] {
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return fields.slice(11, 15).map((ticks) => Number(ticks) / ticksPerSecond);
}

const sumOf = (values: number[]): number => values.reduce((sum, value) => sum + value, 0);

/** Includes the children that have exited. */
export const cpuSeconds = (): number => sumOverProcesses('stat', (text) => sumOf(secondsIn(text)));

/** The CPU time of the commands that this process has run. */
export const ownChildrenSeconds = (): number => sumOf(secondsIn(readFileSync('/proc/self/stat', 'utf8')).slice(2));

export async function costOf(work: () => Promise<unknown>): Promise<{ cpuSeconds: number; diskKb: number }> {
  const bytesBefore = writtenBytes('data');
  const cpuBefore = cpuSeconds();
  await work();
  return { cpuSeconds: cpuSeconds() - cpuBefore, diskKb: (writtenBytes('data') - bytesBefore) / 1024 };
}

/**
 * Reads the kernel's view of the loop devices under volumes. It reads only sysfs and procfs, which respond while a disk hangs. The reads are
 * synchronous because a hung disk can occupy the whole thread pool.
 */

import { readdirSync, readFileSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { tolerating } from '../../../lib/errors.ts';

export interface IoProgress {
  isPending: boolean;
  /** The number of requests completed so far. */
  completed: number;
}

export interface LoopDevice {
  /** The kernel's name, such as `loop3`. */
  name: string;
  /** The name of the backing file, without its directory. */
  file: string;
  /** Whether errors have turned its file system read-only. */
  isReadOnly: boolean;
  all: IoProgress;
  /** Writes, discards and flushes. They can hang while reads go on. */
  writes: IoProgress;
}

/** The loop devices whose backing files are in `directory`. */
export function readLoopDevices(directory: string): LoopDevice[] {
  return devicesIn(directory).map(({ name, file }) => ({ name, file, isReadOnly: isReadOnly(name), ...progressOf(name) }));
}

/** The total time in which each of these devices had requests in flight: the field io_ticks. */
export function readBusyMs(directory: string): Map<string, number> {
  return new Map(devicesIn(directory).map(({ name }) => [name, Number(read(`/sys/block/${name}/stat`).split(/\s+/)[9] ?? 0)]));
}

function devicesIn(directory: string): Pick<LoopDevice, 'name' | 'file'>[] {
  return readdirSync('/sys/block').flatMap((name) => {
    if (!name.startsWith('loop')) return [];
    const path = read(`/sys/block/${name}/loop/backing_file`).replace(/ \(deleted\)$/, '');
    return dirname(path) === directory ? [{ name, file: basename(path) }] : [];
  });
}

/** The fields are described in the kernel's Documentation/block/stat.rst. */
function progressOf(name: string): Pick<LoopDevice, 'all' | 'writes'> {
  const stat = read(`/sys/block/${name}/stat`).split(/\s+/);
  const [reads = 0, writes = 0, inFlight = 0, discards = 0, flushes = 0] = [0, 4, 8, 11, 15].map((at) => Number(stat[at] ?? 0));
  const [, writesInFlight] = read(`/sys/block/${name}/inflight`).split(/\s+/);
  const completed = writes + discards + flushes;
  return {
    all: { isPending: inFlight > 0, completed: reads + completed },
    writes: { isPending: Number(writesInFlight) > 0 || isJournalWaiting(name), completed },
  };
}

/** The kernel does not count a flush as a write in flight, but the journal's thread waits for it. */
function isJournalWaiting(name: string): boolean {
  const pid = Number(read(`/sys/fs/ext4/${name}/journal_task`));
  return pid > 0 && read(`/proc/${pid}/stat`).includes(') D ');
}

/** Older kernels report only `ro`, as they do for an intentional read-only mount. */
function isReadOnly(name: string): boolean {
  const options = read(`/proc/fs/ext4/${name}/options`).split('\n');
  if (options.includes('emergency_ro') || options.includes('shutdown')) return true;
  return options.includes('ro') && Number(read(`/sys/fs/ext4/${name}/errors_count`)) > 0;
}

/** Empty if the device is unused, has no file system, or has just been detached. */
function read(path: string): string {
  return tolerating(['ENOENT', 'ENODEV', 'ESRCH'], () => readFileSync(path, 'utf8').trim()) ?? '';
}

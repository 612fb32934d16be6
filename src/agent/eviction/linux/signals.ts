/** Reads the node's available memory, disk space and PIDs from /proc and statfs, without spawning a process. */
import { readFileSync, type StatsFs } from 'node:fs';
import { statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { ignoring } from '../../../lib/errors.ts';
import type { Observation, Observations } from '../types.ts';

export async function readSignals(dataDir: string): Promise<Observations> {
  const [nodefs, imagefs] = await Promise.all([
    statfs(dataDir),
    // The directory does not exist before the first image.
    statfs(join(dataDir, 'images')).catch(ignoring('ENOENT')),
  ]);
  const memory = memoryOf(readProc('meminfo'));
  const pids = pidsOf(readProc('sys/kernel/pid_max'), readProc('sys/kernel/threads-max'), readProc('loadavg'));

  return {
    ...(memory ? { 'memory.available': memory } : {}),
    ...diskSignals('nodefs', nodefs),
    ...(imagefs ? diskSignals('imagefs', imagefs) : {}),
    ...(pids ? { 'pid.available': pids } : {}),
  };
}

/** These files wait for no disk, and an asynchronous read would wake an I/O thread five times. */
const readProc = (name: string): string => readFileSync(`/proc/${name}`, 'utf8');

type Disk = Pick<StatsFs, 'bavail' | 'blocks' | 'bsize' | 'ffree' | 'files'>;

/** File systems that create inodes on demand report none and never run out. Pure. */
export function diskSignals(name: 'nodefs' | 'imagefs', { bavail, blocks, bsize, ffree, files }: Disk): Observations {
  return {
    [`${name}.available`]: { available: bavail * bsize, capacity: blocks * bsize },
    ...(files > 0 ? { [`${name}.inodesFree`]: { available: ffree, capacity: files } } : {}),
  };
}

/** The memory available without swapping, from /proc/meminfo. */
export function memoryOf(meminfo: string): Observation | undefined {
  const kibibytes = (name: string) => /\d+/.exec(new RegExp(`^${name}:.*$`, 'm').exec(meminfo)?.[0] ?? '')?.[0];
  const [available, total] = [kibibytes('MemAvailable'), kibibytes('MemTotal')];
  if (available === undefined || total === undefined) return undefined;
  return { available: Number(available) * 1_024, capacity: Number(total) * 1_024 };
}

/** Available PIDs, from pid_max, threads-max and loadavg, whose fourth field is `running/all`. */
export function pidsOf(pidMax: string, threadsMax: string, load: string): Observation | undefined {
  const capacity = Math.min(Number(pidMax), Number(threadsMax));
  const used = Number(load.trim().split(/\s+/)[3]?.split('/')[1]);
  return capacity > 0 && Number.isInteger(used) ? { available: Math.max(0, capacity - used), capacity } : undefined;
}

/**
 * Limits the size of a container's log: a full file is renamed (one older file is kept) and conmon opens a new one, without losing a line.
 * As in Kubernetes, `kubectl logs` reads only the newer file.
 */
import { constants, readdirSync, rmSync, statSync, truncateSync } from 'node:fs';
import { open, rename, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { ignoring, tolerating } from '../../../lib/errors.ts';
import type { PodPaths } from '../record.ts';

/** The name of the previous log file. */
export const rotatedNameOf = (file: string): string => `${file}.1`;

/** A larger log is rotated. It is checked every few seconds. */
export const logBytesMax = 10 * 1024 * 1024;

/** Renames the log if it is full. Its writer must then reopen it. */
export async function renameFullLog(file: string, bytesMax = logBytesMax): Promise<boolean> {
  const size = await sizeOf(file);
  if (size === undefined || size <= bytesMax) return false;
  await rename(file, rotatedNameOf(file));
  return true;
}

const sizeOf = async (file: string): Promise<number | undefined> => (await stat(file).catch(ignoring('ENOENT')))?.size;

/** Rotates a log that conmon writes. True when it was rotated. */
export async function rotateLog(paths: PodPaths, container: string, attempt: number, bytesMax = logBytesMax): Promise<boolean> {
  const file = paths.log(container, attempt);
  const size = await sizeOf(file);
  if (size !== undefined && size <= bytesMax) return false;
  const pipe = join(paths.bundle(container, attempt), 'ctl');
  await using control = await open(pipe, constants.O_WRONLY | constants.O_NONBLOCK).catch(ignoring('ENXIO', 'ENOENT'));
  // The monitor has exited, so nothing is written any more.
  if (!control) return false;
  // An agent that died before the next line has left the monitor with the renamed file.
  if (size !== undefined) await rename(file, rotatedNameOf(file));
  await control.write('2 0 0\n');
  return true;
}

/**
 * Frees space on a disk too full to start on: deletes rotated logs, and truncates those due for rotation. Synchronous, since the
 * daemon cannot start before. Returns the bytes freed.
 */
export function purgeOldLogs(agentDir: string): number {
  let freed = 0;
  const pods = join(agentDir, 'pods');
  for (const pod of dirsIn(pods)) {
    for (const container of dirsIn(join(pods, pod)).filter((name) => !name.startsWith('_'))) {
      const dir = join(pods, pod, container);
      for (const name of readdirSync(dir)) {
        const file = join(dir, name);
        const isRotated = name.endsWith(rotatedNameOf('.log'));
        // An agent that still runs may delete the pod meanwhile.
        const found = statSync(file, { throwIfNoEntry: false });
        if (!found || (!isRotated && !(name.endsWith('.log') && found.size > logBytesMax))) continue;
        if (isRotated) rmSync(file, { force: true });
        else truncateSync(file);
        freed += found.blocks * 512;
      }
    }
  }
  return freed;
}

function dirsIn(dir: string): string[] {
  const entries = tolerating(['ENOENT'], () => readdirSync(dir, { withFileTypes: true })) ?? [];
  return entries.filter((entry) => entry.isDirectory()).map(({ name }) => name);
}

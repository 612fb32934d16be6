/**
 * Limits the size of a container's log, as a kubelet does: a full file is renamed to `N.log.YYYYMMDD-hhmmss`, and its writer opens a new
 * one without losing a line. Older files are compressed. `kubectl logs` reads only the current file.
 */

import {
  appendFileSync,
  chmodSync,
  constants,
  createReadStream,
  createWriteStream,
  existsSync,
  readdirSync,
  rmSync,
  statSync,
  truncateSync,
} from 'node:fs';
import { chmod, open, readdir, rename, rm, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import { ignoring, tolerating } from '../../../lib/errors.ts';
import type { PodPaths } from '../record.ts';

/** A larger log is rotated. It is checked every few seconds. */
export const logBytesMax = 10 * 1024 * 1024;
/** For each run, with the current file. The oldest is deleted. */
export const logFilesMax = 5;

/** Log shippers that are not root read logs with group 0. */
export const logMode = 0o640;
/** The mode with which conmon before 2.1.13 creates a log. */
const monitorMode = 0o600;

/** Creates a file that conmon is about to open, and perhaps to rename. On a full disk, that is left to conmon. */
export function createLog(file: string): void {
  tolerating(['ENOSPC', 'EDQUOT', 'ENOENT'], () => {
    appendFileSync(file, '', { mode: logMode });
    chmodSync(file, logMode);
  });
}

const rotatedPattern = /\.log\.\d{8}-\d{6}(\.gz)?$/;

export function rotatedNameOf(file: string, atMs = Date.now()): string {
  return `${file}.${new Date(atMs).toISOString().slice(0, 19).replace(/[-:]/g, '').replace('T', '-')}`;
}

/** The oldest first. */
export async function rotatedFiles(file: string): Promise<string[]> {
  const names = (await readdir(dirname(file)).catch(ignoring('ENOENT'))) ?? [];
  const own = names.filter((name) => name.startsWith(`${basename(file)}.`) && rotatedPattern.test(name));
  return own.sort().map((name) => join(dirname(file), name));
}

/** It stays uncompressed, since readers may not have finished it. */
export async function lastRotatedFile(file: string): Promise<string | undefined> {
  return (await rotatedFiles(file)).findLast((name) => !name.endsWith('.gz'));
}

/** Renames the log if it is full. Its writer must then reopen it. */
export async function renameFullLog(file: string, bytesMax = logBytesMax, filesMax = logFilesMax): Promise<boolean> {
  const size = await sizeOf(file);
  if (size === undefined || size <= bytesMax) return false;

  const older = await rotatedFiles(file);
  const kept = older.toReversed().slice(0, filesMax - 2);
  for (const each of older) {
    if (!kept.includes(each)) await rm(each, { force: true });
    else if (!each.endsWith('.gz')) await compress(each);
  }

  // Names must keep their order within one second, and after the clock was set back.
  await rename(file, rotatedNameOf(file, Math.max(Date.now(), rotatedAtMs(older.at(-1)) + 1_000)));
  return true;
}

/** 0 for a name without a time. */
function rotatedAtMs(name = ''): number {
  const [, year, month, day, hour, minute, second] = /(\d{4})(\d\d)(\d\d)-(\d\d)(\d\d)(\d\d)(\.gz)?$/.exec(name) ?? [];
  return Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`) || 0;
}

/** On a full disk the file is given up, so that the rotation still frees space. */
async function compress(file: string): Promise<void> {
  const packed = `${file}.gz`;
  await rm(packed, { force: true });
  try {
    await pipeline(createReadStream(file), createGzip({ level: 1 }), createWriteStream(packed, { flags: 'wx', mode: logMode }));
    await chmod(packed, logMode);
  } catch (error) {
    await rm(packed, { force: true });
    ignoring('ENOSPC', 'EDQUOT', 'ENOENT')(error);
  }
  await rm(file, { force: true });
}

const sizeOf = async (file: string): Promise<number | undefined> => (await stat(file).catch(ignoring('ENOENT')))?.size;

/** Rotates a log that conmon writes. True when it was rotated. */
export async function rotateLog(
  paths: PodPaths,
  container: string,
  attempt: number,
  bytesMax = logBytesMax,
  filesMax = logFilesMax,
): Promise<boolean> {
  const file = paths.log(container, attempt);
  const found = await stat(file).catch(ignoring('ENOENT'));
  // A conmon that 1.3.0 has started replaces the file at a size limit of its own.
  if (found && (found.mode & 0o777) === monitorMode) await chmod(file, logMode).catch(ignoring('ENOENT', 'EROFS', 'ENOSPC'));
  if (found && found.size <= bytesMax) return false;
  // Someone has deleted the directory. conmon would exit if it failed to open the file.
  if (!existsSync(dirname(file))) return false;
  // conmon would replace the new file once for each request.
  if (!found && (await isReopenPending(file))) return false;

  const pipe = join(paths.bundle(container, attempt), 'ctl');
  await using control = await open(pipe, constants.O_WRONLY | constants.O_NONBLOCK).catch(ignoring('ENXIO', 'ENOENT'));
  // The monitor has exited, so nothing is written any more.
  if (!control) return false;
  // An agent that died before the next line has left the monitor with the renamed file.
  await renameFullLog(file, bytesMax, filesMax);
  // conmon opens the new file under this name, and renames it.
  createLog(`${file}.tmp`);
  await control.write('2 0 0\n');
  return true;
}

/** Whether conmon has written nothing since it was told to reopen the log, as when it waits for an attached client. */
async function isReopenPending(file: string): Promise<boolean> {
  const rotatedFile = await lastRotatedFile(file);
  if (!rotatedFile) return false;
  const [requested, written] = await Promise.all(
    [`${file}.tmp`, rotatedFile].map((name) => stat(name).catch(ignoring('ENOENT'))),
  );
  return requested !== undefined && written !== undefined && written.mtimeMs <= requested.ctimeMs;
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
      for (const name of tolerating(['ENOENT'], () => readdirSync(dir)) ?? []) {
        const file = join(dir, name);
        // An agent that still runs may delete the pod meanwhile.
        const found = statSync(file, { throwIfNoEntry: false });
        if (!found) continue;

        if (rotatedPattern.test(name)) rmSync(file, { force: true });
        else if (name.endsWith('.log') && found.size > logBytesMax) truncateSync(file);
        else continue;
        freed += found.blocks * 512;
      }
    }
  }
  return freed;
}

function dirsIn(dir: string): string[] {
  const entries = tolerating(['ENOENT'], () => readdirSync(dir, { withFileTypes: true })) ?? [];
  return entries.filter((entry) => entry.isDirectory() || entry.isSymbolicLink()).map(({ name }) => name);
}

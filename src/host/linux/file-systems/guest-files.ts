/**
 * Safe access to files created by pods and images. Any of them may be a symlink, FIFO, device or endless file, and may be swapped
 * at any moment. So a path is opened once, component by component without following symlinks, and then only its descriptor is
 * used.
 */
import { constants, type Stats } from 'node:fs';
import { type FileHandle, lstat, open, opendir, readlink } from 'node:fs/promises';
import { errorCode, ignoring } from '../../../lib/errors.ts';
import { HostError } from '../../errors.ts';
import { userFiles } from './user-files.ts';

/** open(2)'s O_PATH: refers to a path without opening the file, so no FIFO blocks and no device is triggered. */
const O_PATH = 0o10000000;

/** A path to this process's descriptor, which other host processes can use too. */
export const pathOf = ({ fd }: FileHandle): string => `/proc/${process.pid}/fd/${fd}`;

/** Opens `path` below `root`. Its symlinks are already resolved: HostError 'ContainerConfig' if one has appeared since. */
export async function openInside(root: string, path: string): Promise<FileHandle> {
  let handle = await open(root, O_PATH | constants.O_DIRECTORY);
  for (const part of path.split('/').filter(Boolean)) {
    try {
      const next = await open(`${pathOf(handle)}/${part}`, O_PATH | constants.O_NOFOLLOW);
      await handle.close();
      handle = next;
      if ((await handle.stat()).isSymbolicLink()) {
        throw new HostError('ContainerConfig', `"${path}" changed into a symbolic link`);
      }
    } catch (error) {
      await handle.close();
      throw error;
    }
  }
  return handle;
}

export interface GuestEntry {
  stats: Stats;
  /** Set for a symlink. */
  target?: string;
}

/** Describes `name` without following it. Undefined if it is missing, or if `dir` below `root` leads through a symlink. */
export async function entryInside(root: string, dir: string, name: string): Promise<GuestEntry | undefined> {
  const absent = ignoring('ENOENT', 'ENOTDIR', 'ENAMETOOLONG', 'ContainerConfig');
  await using parent = await openInside(root, dir).catch(absent);
  if (!parent) return undefined;

  const path = `${pathOf(parent)}/${name}`;
  const stats = await lstat(path).catch(absent);
  return stats && { stats, target: stats.isSymbolicLink() ? await readlink(path) : undefined };
}

/** The first names in a directory below `root`. Rejects like `openInside`. */
export async function namesInside(root: string, dir: string, countMax: number): Promise<string[]> {
  await using handle = await openInside(root, dir);
  const names: string[] = [];
  for await (const { name } of await opendir(pathOf(handle))) {
    if (names.push(name) === countMax) break;
  }
  return names;
}

export interface Reading {
  /** The name for messages: users may not know the host path. */
  name: string;
  bytesMax: number;
  /** Reads the tail of an oversized file instead of rejecting it. */
  onlyEnd?: boolean;
  /** Reads its head instead. */
  onlyStart?: boolean;
}

/** Reads `path` below `root` via `openInside`. Undefined if it is missing or a directory. Rejects like `readPathHandle`. */
export async function readInside(root: string, path: string, reading: Reading): Promise<Buffer | undefined> {
  await using pathHandle = await openInside(root, path).catch(ignoring('ENOENT', 'ENOTDIR'));
  if (!pathHandle || (await pathHandle.stat()).isDirectory()) return undefined;
  return await readPathHandle(pathHandle, reading);
}

/** Like `readInside`, on a file system that may hang. */
export async function readInUserDir(root: string, path: string, { name, bytesMax }: Pick<Reading, 'name' | 'bytesMax'>) {
  const found = await userFiles.lstat(`${root}/${path}`).catch(ignoring('ENOENT', 'ENOTDIR'));
  if (!found || found.isDirectory()) return undefined;
  if (!found.isFile()) throw new HostError('ContainerConfig', `file ${name} is ${kindOf(found)}, not a regular file`);
  if (found.size > bytesMax) throw new HostError('ContainerConfig', `file ${name} is larger than ${bytesMax} bytes`);
  return userFiles.readInside(root, path, bytesMax);
}

/** Reads a file in a pod-writable host directory, such as a plugin's. Follows symlinks. Rejects like `open` or `readPathHandle`. */
export async function readRegular(path: string, bytesMax: number): Promise<Buffer> {
  const pathHandle = await open(path, O_PATH);
  return readPathHandle(pathHandle, { name: path, bytesMax }).finally(() => pathHandle.close());
}

/** Opens a handle for reading. It must be known to be a regular file. A lease holder could block the open (fcntl(2)). */
export const openFile = (pathHandle: FileHandle): Promise<FileHandle> =>
  open(pathOf(pathHandle), constants.O_RDONLY | constants.O_NONBLOCK);

/** Never blocks. HostError 'ContainerConfig' if the file is not regular or is too large. */
export async function readPathHandle(pathHandle: FileHandle, { name, bytesMax, onlyEnd, onlyStart }: Reading): Promise<Buffer> {
  const refuse = (why: string, cause?: unknown) => new HostError('ContainerConfig', `file ${name} ${why}`, {}, cause);
  const found = await pathHandle.stat();
  if (!found.isFile()) throw refuse(`is ${kindOf(found)}, not a regular file`);
  if (found.size > bytesMax && !onlyEnd && !onlyStart) throw refuse(`is larger than ${bytesMax} bytes`);
  await using file = await openFile(pathHandle).catch((error: unknown) => {
    throw refuse(`cannot be opened: ${errorCode(error)}`, error);
  });
  const bytes = Buffer.alloc(Math.min(found.size, bytesMax));
  const begin = onlyStart ? 0 : found.size - bytes.length;
  for (let length = 0; ;) {
    const { bytesRead } = await file.read(bytes, length, bytes.length - length, begin + length);
    length += bytesRead;
    if (bytesRead === 0 || length === bytes.length) return bytes.subarray(0, length);
  }
}

function kindOf(found: Pick<Stats, 'isFIFO' | 'isSocket' | 'isDirectory'>): string {
  if (found.isFIFO()) return 'a named pipe';
  if (found.isSocket()) return 'a socket';
  return found.isDirectory() ? 'a directory' : 'a device';
}

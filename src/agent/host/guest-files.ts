/**
 * Files that pods and images have made. There may be a link, a named pipe, a device or an endless file, and pods may exchange it at any
 * moment. So a place is opened once, part by part and without links, and all that follows uses its descriptor.
 */
import { constants, type Stats } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { errorCode, ignoring } from '../../lib/errors.ts';
import { AgentError } from '../errors.ts';

/** open(2)'s O_PATH: refers to a place in the file tree without opening the file, so that no pipe waits and no device notices. */
const O_PATH = 0o10000000;

/** What a descriptor of this process refers to, as a path for this process and others of the machine. */
export const pathOf = ({ fd }: FileHandle): string => `/proc/${process.pid}/fd/${fd}`;

/** The place at `path` below `root`, which holds no links any more: AgentError 'ContainerConfig' when one has been put there since. */
export async function openInside(root: string, path: string): Promise<FileHandle> {
  let handle = await open(root, O_PATH | constants.O_DIRECTORY);
  for (const part of path.split('/').filter(Boolean)) {
    try {
      const next = await open(`${pathOf(handle)}/${part}`, O_PATH | constants.O_NOFOLLOW);
      await handle.close();
      handle = next;
      if ((await handle.stat()).isSymbolicLink()) {
        throw new AgentError('ContainerConfig', `"${path}" changed into a symbolic link`);
      }
    } catch (error) {
      await handle.close();
      throw error;
    }
  }
  return handle;
}

export interface Reading {
  /** The name in messages: users may not know where the file is on the machine. */
  name: string;
  bytesMax: number;
  /** Reads the last bytes of a file that is larger. Left out: it is refused. */
  onlyEnd?: boolean;
}

/** The file at `path` below `root`, as `openInside` finds it. Undefined: there is none, or a folder. Rejects like `readPlace`. */
export async function readInside(root: string, path: string, reading: Reading): Promise<Buffer | undefined> {
  await using place = await openInside(root, path).catch(ignoring('ENOENT', 'ENOTDIR'));
  if (!place || (await place.stat()).isDirectory()) return undefined;
  return await readPlace(place, reading);
}

/** Reads a file in a folder of the machine into which pods may write, such as those for plugins. Follows links. Rejects like `open` or `readPlace`. */
export async function readRegular(path: string, bytesMax: number): Promise<Buffer> {
  const place = await open(path, O_PATH);
  return readPlace(place, { name: path, bytesMax }).finally(() => place.close());
}

/** Opens a file for reading. The place must be known to hold a regular file. Whoever has a lease on it could let others wait (fcntl(2)). */
export const openFile = (place: FileHandle): Promise<FileHandle> =>
  open(pathOf(place), constants.O_RDONLY | constants.O_NONBLOCK);

/** Never waits. AgentError 'ContainerConfig' when the place holds no regular file, or a larger one. */
export async function readPlace(place: FileHandle, { name, bytesMax, onlyEnd = false }: Reading): Promise<Buffer> {
  const refuse = (why: string, cause?: unknown) => new AgentError('ContainerConfig', `file ${name} ${why}`, {}, cause);
  const found = await place.stat();
  if (!found.isFile()) throw refuse(`is ${kindOf(found)}, not a regular file`);
  if (found.size > bytesMax && !onlyEnd) throw refuse(`is larger than ${bytesMax} bytes`);
  await using file = await openFile(place).catch((error: unknown) => {
    throw refuse(`cannot be opened: ${errorCode(error)}`, error);
  });
  const bytes = Buffer.alloc(Math.min(found.size, bytesMax));
  const begin = found.size - bytes.length;
  for (let length = 0; ; ) {
    const { bytesRead } = await file.read(bytes, length, bytes.length - length, begin + length);
    length += bytesRead;
    if (bytesRead === 0 || length === bytes.length) return bytes.subarray(0, length);
  }
}

function kindOf(found: Stats): string {
  if (found.isFIFO()) return 'a named pipe';
  if (found.isSocket()) return 'a socket';
  return found.isDirectory() ? 'a directory' : 'a device';
}

/**
 * Calls on users' file systems, such as volumes and manifest directories. They fail like those of node:fs, or with the code
 * 'MountUnresponsive', which never means that a file is missing. They run in another process: file-calls.ts.
 */
import { randomUUID } from 'node:crypto';
import { constants } from 'node:fs';
import { dirname, isAbsolute, join, resolve } from 'node:path';
import { getSystemErrorMessage, getSystemErrorName } from 'node:util';
import { KontikiError } from '../../../lib/errors.ts';
import { mountEntries } from '../../../lib/files/mount-table.ts';
import { systemClock } from '../../../lib/time/clock.ts';
import { FileCalls, isUnresponsive } from './file-calls.ts';
import { startFileProcess } from './file-process.ts';

/** The kernel's limit. */
const linksMax = 40;
/** A larger directory cannot be listed. */
const namesMax = 100_000;
const AT_SYMLINK_NOFOLLOW = 0x100;

/** One for the whole process, like the thread pool that it protects. */
export const fileCalls = new FileCalls({
  start: startFileProcess,
  mounts: mountEntries,
  clock: systemClock,
  background: {
    setTimer(delayMs, callback) {
      const timer = setTimeout(callback, delayMs).unref();
      return { cancel: () => clearTimeout(timer) };
    },
  },
});

/** Symlinks in `path` are followed one request at a time, so that each request is charged to the file system that it can block on. */
async function call(name: string, path: string, ...args: (string | number | Uint8Array)[]) {
  if (path.includes('\0')) throw new KontikiError('EINVAL', `the path ${JSON.stringify(path)} contains a NUL byte`);
  const request = [name, ...args.map((arg) => (typeof arg === 'number' ? String(arg) : arg))];
  // A mount must not appear while its directory is being deleted.
  const options = { killIfLate: name === 'bind' };

  let route = isAbsolute(path) ? path : `${process.cwd()}/${path}`;
  for (let links = 0; ; links++) {
    const [kind, ...results] = await fileCalls.run(route, [links < linksMax ? route : '', ...request], options);
    if (String(kind) === 'done') return { results, route };
    if (String(kind) === 'failed') throw systemError(-Number(String(results[0])), name, path);
    route = String(results[0]);
  }
}

function systemError(errno: number, name: string, path: string): Error {
  const code = getSystemErrorName(errno);
  return new KontikiError(code, `${code}: ${getSystemErrorMessage(errno)}, ${name} '${path}'`);
}

/** Decodes struct statx into the values that node:fs gives. Some of them are stored. */
function statsOf(bytes: Buffer) {
  const mode = bytes.readUInt16LE(28);
  const isType = (type: number) => () => (mode & constants.S_IFMT) === type;
  const timeMs = (at: number) => Number(bytes.readBigInt64LE(at)) * 1e3 + bytes.readUInt32LE(at + 8) / 1e6;
  const device = (at: number) => {
    const minor = bytes.readUInt32LE(at + 4);
    return (minor >> 8) * 2 ** 20 + bytes.readUInt32LE(at) * 2 ** 8 + (minor & 0xff);
  };

  return {
    mode,
    gid: bytes.readUInt32LE(24),
    ino: Number(bytes.readBigUInt64LE(32)),
    size: Number(bytes.readBigUInt64LE(40)),
    birthtimeMs: timeMs(80),
    mtimeMs: timeMs(112),
    rdev: device(128),
    dev: device(136),
    isFile: isType(constants.S_IFREG),
    isDirectory: isType(constants.S_IFDIR),
    isFIFO: isType(constants.S_IFIFO),
    isSocket: isType(constants.S_IFSOCK),
    isBlockDevice: isType(constants.S_IFBLK),
    isCharacterDevice: isType(constants.S_IFCHR),
  };
}

export const userFiles = {
  stat: async (path: string) => statsOf((await call('stat', path, path, 0)).results[0]!),

  lstat: async (path: string) => statsOf((await call('stat', path, path, AT_SYMLINK_NOFOLLOW)).results[0]!),

  realpath: async (path: string) => resolve((await call('stat', path, path, 0)).route),

  readlink: async (path: string) => String((await call('readlink', path, path)).results[0]),

  async statfs(path: string) {
    const { results } = await call('statfs', path, path);
    const field = (index: number) => Number(results[0]!.readBigUInt64LE(index * 8));
    return { bsize: field(1), blocks: field(2), bfree: field(3), bavail: field(4), files: field(5), ffree: field(6) };
  },

  /** Rejects only with 'MountUnresponsive': any other error is a response. Unlike `stat`, it is not served from a cache. */
  async probe(path: string): Promise<void> {
    await call('statfs', path, path).catch((error: unknown) => {
      if (isUnresponsive(error)) throw error;
    });
  },

  firstNames: async (path: string, count: number) => (await call('readdir', path, path, count)).results.map(String),

  async readdir(path: string): Promise<string[]> {
    const names = await userFiles.firstNames(path, namesMax + 1);
    if (names.length > namesMax) throw new KontikiError('EFBIG', `${path} has more than ${namesMax} entries`);
    return names.sort();
  },

  /** EINVAL unless it is a regular file; EFBIG if it is too large. */
  readFile: (path: string, bytesMax: number): Promise<Buffer> => userFiles.readInside(path, '', bytesMax),

  /** Also creates the parents. */
  async mkdir(path: string, mode: number): Promise<void> {
    await call('mkdir', path, path, mode);
  },

  /** An existing file keeps its content. */
  async createFile(path: string, mode: number): Promise<void> {
    await call('create', path, path, mode);
  },

  /** Atomic, also across a power failure. */
  async replaceFile(path: string, content: Buffer | string, { uid, gid, mode }: Record<'uid' | 'gid' | 'mode', number>) {
    await call('replace', path, path, `${path}.${randomUUID()}`, dirname(path), content, uid, gid, mode);
  },

  // The following fail with ELOOP on a symlink below `root`, as guest-files.ts explains.

  async readInside(root: string, path: string, bytesMax: number): Promise<Buffer> {
    const content = (await call('read', join(root, path), root, path, bytesMax)).results[0]!;
    if (content.length > bytesMax) throw new KontikiError('EFBIG', `${join(root, path)} is larger than ${bytesMax} bytes`);
    return content;
  },

  /** The umask does not apply. */
  async mkdirInside(root: string, parent: string, name: string, mode: number): Promise<void> {
    await call('mkdirat', join(root, parent, name), root, parent, name, mode);
  },

  async bindInside(root: string, path: string, target: string): Promise<void> {
    await call('bind', join(root, path), root, path, target);
  },
};

/** Backups in a local directory, on whatever is mounted there. */

import { randomBytes } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { access, constants, mkdir, open, readdir, realpath, rename, rm, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { forEachConcurrently } from '../../lib/async/promises.ts';
import { errorCode, ignoring } from '../../lib/errors.ts';
import { writeAll } from '../../lib/files/file-bytes.ts';
import { replaceFile } from '../../lib/files/output.ts';
import { sync } from '../../lib/files/sync.ts';
import { type BackupTarget, type Resumption, type Stored, TargetError } from '../target.ts';

const readBytes = 1 << 20;
/** A large volume has tens of thousands of files, and each pending call takes kilobytes. */
const statsAtOnce = 16;
/** What replaceFile leaves when its process is killed, or a resumable write. */
const unfinished = /\.[0-9a-f]{8}\.partial$/;

export interface DirectoryTargetOptions {
  dir: string;
  /** Whether it may be on the root disk. */
  onRootDisk: boolean;
  /** The device of the root directory; for tests. */
  rootDevice?: () => Promise<number>;
}

export class DirectoryTarget implements BackupTarget {
  readonly #options: DirectoryTargetOptions;

  constructor(options: DirectoryTargetOptions) {
    this.#options = options;
  }

  /** A missing directory is not created: its disk may not be mounted, and the backups would fill another. */
  async checkWritable(): Promise<void> {
    const { dir, onRootDisk, rootDevice = async () => (await stat('/')).dev } = this.#options;
    const { dev } = await this.#inspect();
    if (!onRootDisk && dev === (await rootDevice())) {
      throw new TargetError(
        'OnRootDisk',
        `${dir} is on the root disk of this node: mount the backup disk there, or set backup.onRootDisk: true`,
      );
    }
    await access(dir, constants.W_OK).catch((error: unknown) => {
      const isReadOnly = errorCode(error) === 'EROFS';
      const why = isReadOnly ? 'the file system is mounted read-only' : `root has no write permission (${errorCode(error)})`;
      throw new TargetError('NotWritable', `cannot write to ${dir}: ${why}`, {}, error);
    });
  }

  async list(dir: string, onProgress?: () => void): Promise<Stored[]> {
    await this.#inspect();
    const path = this.#path(dir);
    const entries = await readdir(path, { withFileTypes: true }).catch(ignoring('ENOENT'));
    const files = (entries ?? []).filter((entry) => entry.isFile() && !unfinished.test(entry.name));

    const found: Stored[] = [];
    await forEachConcurrently(files, statsAtOnce, async (file) => {
      const about = await stat(join(path, file.name)).catch(ignoring('ENOENT'));
      if (about) found.push({ name: file.name, bytes: about.size });
      onProgress?.();
    });
    return found.sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  async dirs(dir: string): Promise<string[]> {
    await this.#inspect();
    const entries = await readdir(this.#path(dir), { withFileTypes: true }).catch(ignoring('ENOENT'));
    return (entries ?? [])
      .filter((entry) => entry.isDirectory())
      .map(({ name }) => name)
      .sort();
  }

  async *read(name: string): AsyncGenerator<Uint8Array> {
    try {
      yield* contentOf(this.#path(name));
    } catch (error) {
      if (errorCode(error) !== 'ENOENT') throw error;
      throw new TargetError('NoSuchBackup', `${name} not found in ${this.#options.dir}`, {}, error);
    }
  }

  async write<T>(
    name: string,
    bytes: AsyncIterable<Uint8Array>,
    check: (written: AsyncIterable<Uint8Array>) => Promise<T>,
    resumption?: Resumption,
  ): Promise<T> {
    const file = this.#path(name);
    const dir = dirname(file);
    try {
      if (dir !== this.#options.dir) await makeDurably(dir);
      if (!resumption) return await replaceFile(file, bytes, (written) => check(contentOf(written)));

      const { uploadId = randomBytes(4).toString('hex') } = resumption;
      if (!resumption.uploadId) await resumption.onStarted(uploadId);
      const partial = partialFile(file, uploadId);
      await writeMissing(partial, bytes);

      const result = await check(contentOf(partial));
      await rename(partial, file);
      await sync(dir);
      return result;
    } catch (error) {
      if (!['ENOSPC', 'EDQUOT'].includes(errorCode(error) ?? '')) throw error;
      throw new TargetError('Full', `no space left in ${this.#options.dir}: free some space, or keep fewer backups`, {}, error);
    }
  }

  async remove(name: string): Promise<void> {
    await rm(this.#path(name), { force: true });
  }

  async abandon(name: string, uploadId: string): Promise<void> {
    // The ID may be from a bucket that was the target before.
    const partial = partialFile(name, uploadId);
    if (unfinished.test(partial)) await this.remove(partial);
  }

  async tidy(dir: string, isOurs: (name: string) => boolean): Promise<void> {
    for (const name of (await readdir(this.#path(dir)).catch(ignoring('ENOENT'))) ?? []) {
      if (unfinished.test(name) && isOurs(name.replace(unfinished, ''))) await rm(join(this.#path(dir), name), { force: true });
    }
  }

  #path(name: string): string {
    return join(this.#options.dir, name);
  }

  async #inspect() {
    const { dir } = this.#options;
    const found = await stat(dir).catch(ignoring('ENOENT'));
    if (found?.isDirectory()) return found;
    const what = found ? `${dir} is not a directory` : `directory ${dir} does not exist`;
    throw new TargetError('NoPlace', `${what}: mount the backup disk, or create the directory with mkdir`);
  }
}

const partialFile = (file: string, uploadId: string) => `${file}.${uploadId}.partial`;

/** Compares what the file has, since its size proves nothing after a power failure. */
async function writeMissing(path: string, bytes: AsyncIterable<Uint8Array>): Promise<void> {
  await using file = await open(path, constants.O_RDWR | constants.O_CREAT | constants.O_NOFOLLOW, 0o600);
  const { size } = await file.stat();

  let at = 0;
  for await (const chunk of bytes) {
    const found = at + chunk.length <= size ? await file.read(Buffer.alloc(chunk.length), 0, chunk.length, at) : undefined;
    if (!found?.buffer.equals(chunk)) await writeAll(file, chunk, at);
    at += chunk.length;
  }
  await file.sync();
}

/** The topmost directory of the file system or btrfs subvolume that has `dir`. */
export async function mountPointOf(dir: string): Promise<string> {
  let path = await realpath(dir);
  const { dev } = await stat(path);
  while (path !== '/' && (await stat(dirname(path))).dev === dev) path = dirname(path);
  return path;
}

/** A new directory's name is in its parent, so syncing a backup and its directory is not enough. */
async function makeDurably(dir: string): Promise<void> {
  const first = await mkdir(dir, { recursive: true, mode: 0o700 });
  if (first === undefined) return;
  for (let made = dir; made.startsWith(first); made = dirname(made)) await sync(dirname(made));
}

/** Opens the file on the first read. A stream that nobody reads would report a failure to open it as an uncaught error. */
async function* contentOf(file: string): AsyncGenerator<Uint8Array> {
  yield* createReadStream(file, { highWaterMark: readBytes });
}

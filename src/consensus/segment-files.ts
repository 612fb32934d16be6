/**
 * The log's segment files. Each is zero-filled and synced before it gets its name, so writes change only its content and a wrong
 * length means corruption. Obsolete files are recycled, so most need no filling.
 */
import { constants, write, writeSync } from 'node:fs';
import { type FileHandle, mkdir, open, readdir, rename, rm, stat, statfs } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { errorCode, ignoring } from '../lib/errors.ts';
import { sync } from '../lib/files/sync.ts';
import { FormerContent, sectorBytes } from './former-content.ts';
import { readHeader } from './log-record.ts';

export interface Segment {
  /** Counts 1, 2, 3, …; unneeded segments are deleted from the start. */
  number: number;
  bytes: number;
  /** The highest index of its entries. */
  lastIndex: number;
  former: FormerContent;
}

const suffix = '.log';
/** The suffix of files kept for recycling. */
const retiredSuffix = '.used';
/** The name of a file that is being filled. A crash may leave it behind; the next one overwrites it. */
const temporaryName = 'new';
const fillBytes = 256 << 10;

const pathOf = (dir: string, number: number, ending: string) => join(dir, `${String(number).padStart(10, '0')}${ending}`);
export const segmentPath = (dir: string, number: number) => pathOf(dir, number, suffix);
export const retiredPath = (dir: string, number: number) => pathOf(dir, number, retiredSuffix);

/** The segments in order; empty when the directory does not exist. */
export async function listSegments(dir: string): Promise<Segment[]> {
  const segments: Segment[] = [];
  for (const number of await listNumbers(dir, suffix)) {
    segments.push({ number, bytes: (await stat(segmentPath(dir, number))).size, lastIndex: 0, former: FormerContent.zeros });
  }
  return segments;
}

/** The old numbers of the files kept for recycling. */
export const listRetired = (dir: string) => listNumbers(dir, retiredSuffix);

async function listNumbers(dir: string, ending: string): Promise<number[]> {
  let names: string[];
  try {
    names = await readdir(dir);
  } catch (error) {
    if (errorCode(error) !== 'ENOENT') throw error;
    names = [];
  }
  const numbers = names.flatMap((name) => (/^\d{10}\./.test(name) && name.slice(10) === ending ? Number(name.slice(0, 10)) : []));
  return numbers.sort((a, b) => a - b);
}

/** Creates a directory durably. */
export async function createDir(dir: string): Promise<void> {
  await mkdir(dir, { recursive: true, mode: 0o700 });
  await sync(dirname(dir));
}

/** Creates a segment of at least `bytes`, replacing one with the same number. */
export async function createSegment(dir: string, number: number, bytes: number): Promise<Segment> {
  const whole = Math.ceil(bytes / sectorBytes) * sectorBytes;
  const temporary = join(dir, temporaryName);
  try {
    await using file = await open(temporary, 'w', 0o600);
    const zeros = Buffer.alloc(Math.min(fillBytes, whole));
    for (let left = whole; left > 0; left -= zeros.length) await file.writeFile(zeros.subarray(0, left));
    await file.sync();
  } catch (error) {
    // On a full disk the file would use up the last space.
    await rm(temporary, { force: true });
    throw error;
  }
  await rename(temporary, segmentPath(dir, number));
  await sync(dir);
  return { number, bytes: whole, lastIndex: 0, former: FormerContent.zeros };
}

/** Whether a segment can be preallocated without using up the last free space. */
export async function canPreallocate(dir: string, bytes: number): Promise<boolean> {
  const { bavail, bsize } = await statfs(dir);
  return bavail * bsize >= 4 * bytes;
}

/**
 * The removal is durable when it resolves. So a crash during several removals never leaves an older segment without a newer one.
 */
export async function removeSegment(dir: string, number: number): Promise<void> {
  await rm(segmentPath(dir, number));
  await sync(dir);
}

/** Keeps a segment for recycling. Durable when it resolves, like a removal. */
export async function retireSegment(dir: string, number: number): Promise<void> {
  await rename(segmentPath(dir, number), retiredPath(dir, number));
  await sync(dir);
}

/** Reads a file to be recycled. Removes it and returns undefined unless it is a segment of `bytes` from before record `sequence`. */
export async function readRetired(
  dir: string,
  number: number,
  { bytes, sequence }: { bytes: number; sequence: number },
): Promise<FormerContent | undefined> {
  const path = retiredPath(dir, number);
  await using file = await open(path);
  const piece = Buffer.allocUnsafeSlow(Math.min(fillBytes, bytes));
  let isOlder = false;
  async function* pieces(): AsyncGenerator<Buffer> {
    for (let at = 0; at < bytes;) {
      const { bytesRead } = await file.read(piece, 0, Math.min(piece.length, bytes - at), at);
      const whole = bytesRead - (bytesRead % sectorBytes);
      if (whole === 0) return;
      if (at === 0) isOlder = (readHeader(piece, 0)?.sequence ?? Number.POSITIVE_INFINITY) < sequence;
      yield piece.subarray(0, whole);
      at += whole;
    }
  }
  const former = await FormerContent.of(pieces());
  if (isOlder && (await file.stat()).size === bytes) return former;
  await rm(path);
  return undefined;
}

export async function removeRetired(dir: string, number: number): Promise<void> {
  await rm(retiredPath(dir, number));
  await sync(dir);
}

/** Renames a recycled file. Durable when it resolves. */
export async function renameRetired(dir: string, retired: number, number: number): Promise<void> {
  await rename(retiredPath(dir, retired), segmentPath(dir, number));
  await sync(dir);
}

/**
 * A segment open for writing. Each write is durable when it resolves. Uses direct I/O: the page cache would write every touched
 * page, twice as much for small records.
 */
export class OpenSegment {
  readonly #path: string;
  #file: FileHandle;
  #isDirect: boolean;

  private constructor(path: string, file: FileHandle, isDirect: boolean) {
    this.#path = path;
    this.#file = file;
    this.#isDirect = isDirect;
  }

  static async open(path: string): Promise<OpenSegment> {
    const direct = await open(path, durably | constants.O_DIRECT).catch(ignoring('EINVAL'));
    return new OpenSegment(path, direct ?? (await open(path, durably)), direct !== undefined);
  }

  /** The path and flags for another thread to open the file the same way. */
  get opening(): { path: string; flags: number } {
    return { path: this.#path, flags: this.#isDirect ? durably | constants.O_DIRECT : durably };
  }

  /**
   * `bytes` and `position` are sector-aligned, and `bytes` starts at a diskBuffer's beginning. With `blocks` the write blocks the
   * thread.
   */
  async write(bytes: Buffer, position: number, blocks = false): Promise<void> {
    try {
      if (blocks) writeAtSync(this.#file.fd, bytes, position);
      else await writeAt(this.#file, bytes, position);
    } catch (error) {
      // The disk has larger sectors. Nothing was written.
      if (!this.#isDirect || errorCode(error) !== 'EINVAL') throw error;
      await this.#file.close();
      this.#file = await open(this.#path, durably);
      this.#isDirect = false;
      await writeAt(this.#file, bytes, position);
    }
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}

const durably = constants.O_WRONLY | constants.O_DSYNC;

/** On a busy host a write may return zero bytes without an error. The next attempt continues. */
const emptyWritesMax = 100;

/** Like `writeAt`, but blocks the thread. */
export function writeAtSync(fd: number, bytes: Buffer, position: number): void {
  let empty = 0;
  for (let from = 0; from < bytes.length;) {
    const written = writeSync(fd, bytes, from, bytes.length - from, position + from);
    if (written === 0 && ++empty > emptyWritesMax) throw new Error('short write: 0 bytes written');
    from += written;
  }
}

/** Writes all of `bytes` at `position`. Durable when it resolves, if the file was opened with O_DSYNC. */
export function writeAt(file: FileHandle, bytes: Buffer, position: number): Promise<void> {
  return new Promise((resolve, reject) => {
    let empty = 0;
    const writeFrom = (from: number): void =>
      write(file.fd, bytes, from, bytes.length - from, position + from, (error, written) => {
        if (error) reject(error);
        else if (written === 0 && ++empty > emptyWritesMax) reject(new Error('short write: 0 bytes written'));
        else if (from + written < bytes.length) writeFrom(from + written);
        else resolve();
      });
    writeFrom(0);
  });
}

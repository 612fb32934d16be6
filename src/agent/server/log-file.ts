/**
 * Reads a log file from its start, its last N lines, or its end, and follows it while the program runs. A file that was replaced by
 * rotation, or truncated, is opened again. A reader that falls too far behind fails.
 */
import { type FSWatcher, type WatchEventType, watch } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { exhaustedSetting } from '../../host/linux/file-systems/inotify.ts';
import { errorCode, ignoring } from '../../lib/errors.ts';
import { type Clock, systemClock } from '../../lib/time/clock.ts';
import { lastRotatedFile } from '../pod-facts/linux/log-rotation.ts';
import { Waker } from '../pod-facts/waker.ts';
import { parseLogLine } from './cri-log.ts';
import { sinceStart } from './log-times.ts';

export interface FollowOptions {
  file: string;
  /** -1: from the start; 0: only new lines; N: the last N lines first. Or an offset from `logEnd`. */
  tailLines: number | { offset: number };
  /** Skips what is known to be older. Later lines may still be older. */
  sinceMs?: number | undefined;
  /** True while more may be written. Undefined: do not follow. */
  running?: () => boolean;
  signal: AbortSignal;
  clock?: Clock;
}

const blockBytes = 64 * 1024;
/** Watches can miss events, so the file is also checked at this interval. */
const pollIntervalMs = 1_000;
/** The files that are kept open for a slow follower, and so stay on the disk. One that is further behind fails. */
export const unreadFilesMax = 4;

/** The file's content in chunks. A followed file need not exist yet. */
export async function* readLog(options: FollowOptions): AsyncGenerator<Buffer> {
  const { file, tailLines, sinceMs, running, signal, clock = systemClock } = options;
  const waker = new Waker(clock);
  let handle = await openCurrent(file);
  let successors: Successors | undefined;
  try {
    if (running) successors = new Successors(file, handle, waker);
    // The last lines are those of one moment: the program may go on writing.
    const size = (await handle?.stat())?.size ?? 0;
    let position = 0;
    if (typeof tailLines === 'object') position = tailLines.offset;
    else if (handle && tailLines >= 0) position = await tailStart(handle, tailLines, size);
    if (handle && sinceMs !== undefined) position = Math.max(position, await sinceStart(handle, size, sinceMs));
    // Otherwise a reader that is slower than the program would never reach the end.
    const endAt = running ? Number.POSITIVE_INFINITY : size;
    while (!signal.aborted) {
      const seen = waker.count;
      // Checked before reading, so that everything written before the end is still read.
      const more = running?.() ?? false;
      // Checked before the last read, since nothing more is written to the old file once a new one exists.
      const hasNext = await successors?.look();
      for (;;) {
        const buffer = Buffer.allocUnsafe(blockBytes);
        const wanted = Math.min(blockBytes, Math.max(0, endAt - position));
        const { bytesRead } = (await handle?.read(buffer, 0, wanted, position)) ?? { bytesRead: 0 };
        if (bytesRead === 0) break;
        position += bytesRead;
        yield buffer.subarray(0, bytesRead);
        if (signal.aborted) return;
      }
      if (hasNext) {
        const finished = handle;
        handle = successors!.take();
        position = 0;
        await finished?.close();
        continue;
      }
      if (running && handle && (await handle.stat()).size < position) {
        position = 0;
        continue;
      }
      if (!more) return;
      await waker.sleep(seen, clock.wallMs() + pollIntervalMs, signal);
    }
  } finally {
    // A look may be using the handle.
    await successors?.stop();
    await handle?.close();
  }
}

/** Opens the files that replace a followed log as they appear. By the time a slow reader gets to one, it may be compressed or deleted. */
class Successors {
  readonly #file: string;
  readonly #watcher: FSWatcher | undefined;
  readonly #timer: NodeJS.Timeout;
  readonly #unread: FileHandle[] = [];
  #newest: FileHandle | undefined;
  /** Stays rejected after a failure. */
  #looked: Promise<void> = Promise.resolve();

  constructor(file: string, current: FileHandle | undefined, waker: Waker) {
    this.#file = file;
    this.#newest = current;
    // The reader's next look reports a failure.
    const look = () => void this.look().catch(() => waker.wake());
    this.#watcher = watchFile(file, (event) => {
      if (event === 'rename') look();
      waker.wake();
    });
    this.#timer = setInterval(look, pollIntervalMs);
  }

  /** Whether there is a file to `take`. */
  async look(): Promise<boolean> {
    this.#looked = this.#looked.then(() => this.#openNew());
    await this.#looked;
    return this.#unread.length > 0;
  }

  take(): FileHandle {
    const next = this.#unread.shift();
    if (!next) throw tooSlow();
    return next;
  }

  async stop(): Promise<void> {
    this.#watcher?.close();
    clearInterval(this.#timer);
    // The reader has ended, so a failure no longer matters.
    await this.#looked.catch(() => undefined);
    await this.#closeUnread();
  }

  async #openNew(): Promise<void> {
    for (let next = await successorOf(this.#file, this.#newest); next; next = await successorOf(this.#file, next)) {
      this.#newest = next;
      if (this.#unread.push(next) <= unreadFilesMax) continue;
      await this.#closeUnread();
      throw tooSlow();
    }
  }

  async #closeUnread(): Promise<void> {
    await Promise.all(this.#unread.splice(0).map((handle) => handle.close()));
  }
}

const tooSlow = () => new Error(`the reader of the log is more than ${unreadFilesMax} rotations behind`);

/** The present size of the file; 0 when it does not exist. */
export async function logEnd(file: string): Promise<number> {
  await using handle = await openLog(file);
  return (await handle?.stat())?.size ?? 0;
}

function watchFile(file: string, onEvent: (event: WatchEventType) => void): FSWatcher | undefined {
  try {
    const name = basename(file);
    const watcher = watch(dirname(file), (event, changed) => {
      if (changed === null || changed === name) onEvent(event);
    });
    watcher.on('error', () => watcher.close());
    return watcher;
  } catch (error) {
    // The directory may not exist yet, or the kernel has no watches left. The file is polled anyway.
    if (errorCode(error) === 'ENOENT' || exhaustedSetting(error)) return undefined;
    throw error;
  }
}

const openLog = (file: string): Promise<FileHandle | undefined> => open(file, 'r').catch(ignoring('ENOENT'));

/** A rotated file stays the current one until conmon reopens the log, which it does not while it waits for an attached client. */
async function openCurrent(file: string): Promise<FileHandle | undefined> {
  return (await openLog(file)) ?? openLastRotated(file);
}

async function openLastRotated(file: string): Promise<FileHandle | undefined> {
  const rotatedFile = await lastRotatedFile(file);
  return rotatedFile ? openLog(rotatedFile) : undefined;
}

/** The file that has replaced that of `handle`, if any. It may already have been rotated itself. */
async function successorOf(file: string, handle: FileHandle | undefined): Promise<FileHandle | undefined> {
  const found = await openLog(file);
  if (!found || !handle) return found;
  const [there, here] = await Promise.all([found.stat(), handle.stat()]);
  if (there.ino !== here.ino) {
    const rotated = await openLastRotated(file);
    const between = await rotated?.stat();
    // An older rotated file was already read: conmon has replaced the log without rotating it.
    if (rotated && between && between.ino !== here.ino && between.mtimeMs >= here.mtimeMs) {
      await found.close();
      return rotated;
    }
    await rotated?.close();
    return found;
  }
  await found.close();
  return undefined;
}

/** Enough for a line's prefix. */
const headBytes = 64;

/**
 * The offset where the last `lines` lines of the first `size` bytes start. Reads backwards in blocks. A long line of the program is in
 * several lines of the file, of which all but the last are marked as partial.
 */
async function tailStart(handle: FileHandle, lines: number, size: number): Promise<number> {
  if (lines === 0) return size;
  const buffer = Buffer.allocUnsafe(blockBytes + headBytes);
  let ends = 0;
  /** Where the line after the present one starts. */
  let next = size;
  for (let end = size; end > 0;) {
    const start = Math.max(0, end - blockBytes);
    const { bytesRead } = await handle.read(buffer, 0, Math.min(end + headBytes, size) - start, start);
    for (let at = end - start; at >= 0; at--) {
      const isStart = start + at === 0 || (at > 0 && buffer[at - 1] === 10 && start + at < size);
      if (!isStart) continue;
      const isPart = next < size && parseLogLine(buffer.subarray(at, Math.min(at + headBytes, bytesRead)))?.partial;
      if (!isPart && ++ends > lines) return next;
      next = start + at;
    }
    end = start;
  }
  return 0;
}

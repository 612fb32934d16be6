/** Opens and reads the files of one container run, while they may be rotated, compressed or moved. */
import { existsSync, readSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { constants, createGunzip, gunzipSync } from 'node:zlib';
import { ignoring } from '../../../lib/errors.ts';
import { rotatedFiles } from '../../pod-facts/linux/log-rotation.ts';
import { headAt, newline, timeAt } from '../cri-log.ts';

export interface LogFile {
  handle: FileHandle;
  isCompressed: boolean;
  /** When it was opened. Later lines are not read. */
  size: number;
  modifiedMs: number;
}

/** Small enough to stay in the CPU's cache between the read and the search. */
const chunkBytes = 256 * 1024;
const headBytes = 4_096;
/** The search then fails. Rotations are seconds apart. */
const attemptsMax = 10;

/**
 * The files at one moment, the oldest first. `logs` are the names that the current file may have. The open files stay readable
 * whatever happens to their names.
 */
export async function openRunFiles(logs: readonly string[], stack: AsyncDisposableStack): Promise<LogFile[]> {
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    await using opened = new AsyncDisposableStack();
    const names = await namesOf(logs);
    const files: LogFile[] = [];
    for (const name of names) {
      const handle = opened.use(await open(name).catch(ignoring('ENOENT')));
      if (!handle) break;
      const { size, mtimeMs } = await handle.stat();
      files.push({ handle, isCompressed: name.endsWith('.gz'), size, modifiedMs: mtimeMs });
    }
    if (files.length < names.length || (await namesOf(logs)).join() !== names.join()) continue;

    stack.use(opened.move());
    return files;
  }
  throw new Error('its log files keep changing');
}

async function namesOf(logs: readonly string[]): Promise<string[]> {
  const names: string[] = [];
  for (const log of logs) {
    const rotated = await rotatedFiles(log);
    // While both exist, the compressed file is incomplete.
    names.push(...rotated.filter((name) => !name.endsWith('.gz') || !rotated.includes(name.slice(0, -3))));
    // A deleted pod's last rotated file has a name of its own.
    names.push(...[`${log}.1`, log].filter((name) => existsSync(name)));
  }
  return names;
}

/** The first bytes of the content. */
export function headOf({ handle, isCompressed }: LogFile): Buffer {
  const buffer = Buffer.allocUnsafe(headBytes);
  const head = buffer.subarray(0, readSync(handle.fd, buffer, 0, headBytes, 0));
  return isCompressed ? gunzipSync(head, { finishFlush: constants.Z_SYNC_FLUSH }) : head;
}

const shared = Buffer.allocUnsafe(chunkBytes);

/** Each chunk is valid until the next. The reads block this thread, and leave the thread pool to the agent. */
export function* plainChunks({ handle }: LogFile, { start, end }: { start: number; end: number }): Generator<Buffer> {
  for (let position = start; position < end;) {
    const bytesRead = readSync(handle.fd, shared, 0, Math.min(chunkBytes, end - position), position);
    if (bytesRead === 0) return;
    position += bytesRead;
    yield shared.subarray(0, bytesRead);
  }
}

/** The times of a plain file's complete lines, the last first. It omits damaged records, and those that span two chunks. */
export function* timesFromEnd({ handle, size }: LogFile): Generator<number> {
  for (let position = size; position > 0; position -= chunkBytes) {
    const start = Math.max(0, position - chunkBytes);
    const chunk = shared.subarray(0, readSync(handle.fd, shared, 0, position - start, start));
    for (let end = chunk.lastIndexOf(newline); end > 0;) {
      const at = chunk.lastIndexOf(newline, end - 1) + 1;
      const timeMs = at > 0 && headAt(chunk, at, end)?.partial === false ? timeAt(chunk, at) : Number.NaN;
      if (!Number.isNaN(timeMs)) yield timeMs;
      end = at - 1;
    }
  }
}

export async function* decompressedChunks({ handle }: LogFile): AsyncGenerator<Buffer> {
  const source = handle.createReadStream({ start: 0, autoClose: false, highWaterMark: chunkBytes });
  try {
    yield* source.compose(createGunzip({ chunkSize: chunkBytes }));
  } finally {
    source.destroy();
  }
}

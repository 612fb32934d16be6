/** A blob's file, which one task writes while another reads it. It outlasts both, so a later download can continue it. */
import { createHash, type Hash } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import { closeSync, fstatSync, ftruncateSync, openSync, readSync, writeFileSync } from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import { noteDeadChunk } from '../../lib/process/dead-chunks.ts';
import { signatureBytes } from '../compression.ts';
import type { BlobSink } from '../registry/endpoints.ts';

const chunkBytes = 256 * 1024;

/** Emits a file's path when it has grown. */
const growth = new EventEmitter().setMaxListeners(0);

export class BlobWriter implements BlobSink, Disposable {
  sizeBytes = 0;
  readonly #file: string;
  readonly #descriptor: number;
  readonly #onWrite: (bytes: number) => void;
  #hash: Hash = createHash('sha256');

  constructor(file: string, onWrite: (bytes: number) => void) {
    this.#file = file;
    this.#descriptor = openSync(file, 'a', 0o600);
    this.#onWrite = onWrite;
  }

  /** Digests what the file already has. Call it first. */
  async resume(signal: AbortSignal): Promise<void> {
    const { size } = fstatSync(this.#descriptor);
    for await (const chunk of readGrowing(this.#file, 0, size, signal)) {
      this.#hash.update(chunk);
      noteDeadChunk(chunk);
    }
    this.sizeBytes = size;
    this.#onWrite(0);
  }

  write(part: Buffer): void {
    writeFileSync(this.#descriptor, part);
    this.#hash.update(part);
    this.sizeBytes += part.length;
    noteDeadChunk(part);

    growth.emit(this.#file);
    this.#onWrite(part.length);
  }

  digest(): string {
    return `sha256:${this.#hash.copy().digest('hex')}`;
  }

  reset(): void {
    ftruncateSync(this.#descriptor);
    this.#hash = createHash('sha256');
    this.sizeBytes = 0;
    this.#onWrite(0);
  }

  [Symbol.dispose](): void {
    closeSync(this.#descriptor);
  }
}

/** Reads a part of a file, and waits for the bytes that a BlobWriter of this thread has yet to write. */
export async function* readGrowing(file: string, from: number, lengthBytes: number, signal: AbortSignal): AsyncGenerator<Buffer> {
  // The first chunk must show the compression. A small blob is cheapest to unpack in one piece.
  const firstBytes = lengthBytes <= chunkBytes ? lengthBytes : signatureBytes;
  const descriptor = openSync(file, 'r');
  try {
    for (let done = 0; done < lengthBytes;) {
      signal.throwIfAborted();
      const available = Math.min(fstatSync(descriptor).size - from, lengthBytes) - done;
      if (available < (done === 0 ? firstBytes : 1)) {
        await once(growth, file, { signal });
      } else {
        const chunk = Buffer.allocUnsafe(Math.min(chunkBytes, available));
        const read = readSync(descriptor, chunk, 0, chunk.length, from + done);
        done += read;
        yield chunk.subarray(0, read);
      }
      // Lets other tasks have their turn, and the writer add all that has arrived.
      await setImmediate();
    }
  } finally {
    closeSync(descriptor);
  }
}

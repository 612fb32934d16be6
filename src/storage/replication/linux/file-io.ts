/** Reads, writes and syncs of one file. They go through io_uring. What that does not complete goes through the thread pool. */

import { fdatasync, read, write } from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import { constants } from 'node:os';
import { getSystemErrorName, promisify } from 'node:util';
import { Semaphore } from '../../../lib/async/semaphore.ts';
import { takeBuffer } from '../protocol/buffer-pool.ts';
import { type IoRing, type RingOperation, ringOperations } from './io-ring.ts';

/** Cheaper per call than the methods of FileHandle. */
const inPool = { read: promisify(read), write: promisify(write), datasync: promisify(fdatasync) };
/** Further reads of a file wait, so that a hung disk cannot occupy the thread pool. */
const poolReadsMax = 16;
/** Disk I/O cannot be cancelled. Its callers stop waiting instead. */
const never = new AbortController().signal;

const { EAGAIN, EINTR, ECANCELED } = constants.errno;

export class FileIo {
  readonly #file: FileHandle;
  readonly #ring: Pick<IoRing, 'add'> | undefined;
  readonly #poolReads = new Semaphore(poolReadsMax);
  /** More threads would only wait for the file's lock in the kernel. */
  readonly #poolWrites = new Semaphore(1);
  #inFlight = 0;
  #idle: PromiseWithResolvers<void> | undefined;

  constructor(file: FileHandle, ring: Pick<IoRing, 'add'> | undefined) {
    this.#file = file;
    this.#ring = ring;
  }

  /** Shorter than `length` only at the end of the file. */
  read(at: number, length: number): Promise<Uint8Array> {
    const data = takeBuffer(length);
    return this.#run(ringOperations.read, data, at, (result) => (result === length ? data : this.#readInPool(data, at)));
  }

  /** Resolves when the kernel has the data. */
  write(at: number, data: Uint8Array): Promise<void> {
    return this.#run(ringOperations.write, data, at, (result) =>
      result === data.length ? undefined : this.#writeInPool(data, at),
    );
  }

  datasync(): Promise<void> {
    return this.#run(ringOperations.datasync, undefined, 0, (result) => {
      if (result === 0) return undefined;
      if (-result === EAGAIN || -result === EINTR || -result === ECANCELED) return inPool.datasync(this.#file.fd);

      // The kernel reports lost writes only once, so a second sync would succeed.
      const code = getSystemErrorName(result);
      return Promise.reject(Object.assign(new Error(`${code}: fdatasync`), { code }));
    });
  }

  /** Keeps the file open during other work that names it by its descriptor. */
  async whileOpen<T>(work: () => Promise<T>): Promise<T> {
    this.#inFlight++;
    try {
      return await work();
    } finally {
      this.#leave();
    }
  }

  /** Closes the file after the last request: the kernel's threads know only its number, which the next file would get. */
  async close(): Promise<void> {
    while (this.#inFlight > 0) {
      this.#idle ??= Promise.withResolvers();
      await this.#idle.promise;
    }
    await this.#file.close();
  }

  #run<T>(
    operation: RingOperation,
    data: Uint8Array | undefined,
    at: number,
    finish: (result: number) => T | Promise<T>,
  ): Promise<T> {
    this.#inFlight++;
    return new Promise((resolve) => {
      const onResult = (result: number) => {
        const finished = finish(result);
        if (finished instanceof Promise) return resolve(finished.finally(() => this.#leave()));
        this.#leave();
        resolve(finished);
      };

      if (this.#ring) this.#ring.add({ operation, fd: this.#file.fd, data, at, onResult });
      else onResult(-EAGAIN);
    });
  }

  #leave(): void {
    if (--this.#inFlight > 0) return;
    this.#idle?.resolve();
    this.#idle = undefined;
  }

  #readInPool(data: Buffer, at: number): Promise<Uint8Array> {
    return this.#poolReads.run(never, async () => {
      for (let done = 0; done < data.length;) {
        const { bytesRead } = await inPool.read(this.#file.fd, data, done, data.length - done, at + done);
        if (bytesRead === 0) return data.subarray(0, done);
        done += bytesRead;
      }
      return data;
    });
  }

  #writeInPool(data: Uint8Array, at: number): Promise<void> {
    return this.#poolWrites.run(never, async () => {
      for (let done = 0; done < data.length;) {
        done += (await inPool.write(this.#file.fd, data, done, data.length - done, at + done)).bytesWritten;
      }
    });
  }
}

/** Passes on the size of a client's terminal to that of a container's main process. */

import { constants } from 'node:fs';
import { open } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { errorCode } from '../../lib/errors.ts';

export type Size = { columns: number; rows: number };

/** Resolves to false if the terminal cannot be resized now. */
export type SendSize = (size: Size) => Promise<boolean>;

const retryMs = 100;

/** Sends sizes in order: dragging a window causes many, and the last must win. */
export class TerminalSize {
  readonly #send: SendSize;
  readonly #signal: AbortSignal;
  #next: Size | undefined;
  #sending = false;

  constructor(send: SendSize, signal: AbortSignal) {
    this.#send = send;
    this.#signal = signal;
  }

  set(size: Size): void {
    this.#next = size;
    if (!this.#sending) void this.#sendAll();
  }

  async #sendAll(): Promise<void> {
    this.#sending = true;
    while (this.#next && !this.#signal.aborted) {
      const size = this.#next;
      this.#next = undefined;
      if (await this.#send(size)) continue;
      this.#next ??= size;
      await sleep(retryMs);
    }
    this.#sending = false;
  }
}

/**
 * Tells conmon the size of the main process's terminal. It reads `ROWS COLUMNS` from a pipe. If version 2.1.6 (Debian 12) reads several
 * lines at once, it repeats the first forever; it reads 199 bytes at a time, so lines are padded to that length. Its control pipe would
 * accept sizes, too, but a log rotation after one would be lost.
 */
export const conmonSize =
  (pipe: string): SendSize =>
  async ({ rows, columns }) => {
    // If the container has just exited, the pipe has no reader and there is nothing to resize.
    const handle = await open(pipe, constants.O_WRONLY | constants.O_NONBLOCK).catch(() => undefined);
    try {
      await handle?.write(`${`${rows} ${columns}`.padEnd(198)}\n`);
      return true;
    } catch (error) {
      return errorCode(error) !== 'EAGAIN';
    } finally {
      await handle?.close();
    }
  };

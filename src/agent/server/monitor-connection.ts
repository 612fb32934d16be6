/**
 * A connection to the attach socket of a container's conmon, through attach.pl: Node.js has no sockets of type SOCK_SEQPACKET. conmon
 * waits while the connection is not read, and so does the container.
 */
import { once } from 'node:events';
import type { Readable, Writable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { perlProgram } from '../../host/linux/perl/programs.ts';
import { spawn } from '../../host/linux/processes/spawn.ts';
import { abortable } from '../../lib/async/deferred.ts';
import { type Frame, FrameDecoder } from '../../protocols/streams/stream-frames.ts';

const program = perlProgram('attach.pl');

interface Reader {
  take(frame: Frame): Promise<void>;
  end: PromiseWithResolvers<void>;
}

export class MonitorConnection {
  /** Its end closes the input of a container with `stdinOnce`. */
  readonly input: Writable;
  /** Resolves once no output can be missed, or the connection has failed. */
  readonly connected: Promise<void>;
  readonly #output: Readable;
  readonly #isKept: boolean;
  readonly #readers = new Set<Reader>();
  #isOver = false;

  /** A kept connection has no input, and stays until the container ends. Any other ends with its reader. */
  constructor(bundle: string, { isKept }: { isKept: boolean }) {
    const child = spawn('perl', [program, ...(isKept ? ['stay'] : [])], { cwd: bundle });
    child.on('error', () => {}); // Reported below. Without free descriptors, the next line throws instead.
    this.input = child.stdin.on('error', () => {}); // The container has exited, so further input is dropped.
    this.#output = child.stdout;
    this.#isKept = isKept;

    const connected = Promise.withResolvers<void>();
    this.connected = connected.promise;
    const ended = Promise.all([once(child, 'exit'), text(child.stderr), this.#passOutput(connected.resolve)]).then(
      ([[code, signal], message]) => {
        if (code !== 0) throw new Error(`the connection to the container failed: ${message.trim() || signal}`);
      },
    );
    const finish = () => {
      this.#isOver = true;
      for (const { end } of this.#readers) end.resolve(ended);
      connected.resolve();
    };
    ended.then(finish, finish);
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** Passes the output to `take`, and waits for it. Resolves when conmon has closed the connection. */
  async read(take: Reader['take'], signal: AbortSignal): Promise<void> {
    const reader = { take, end: Promise.withResolvers<void>() };
    this.#readers.add(reader);
    try {
      await abortable(reader.end.promise, signal);
    } finally {
      this.#readers.delete(reader);
      if (!this.#isKept) {
        this.input.end();
        this.#output.destroy();
      }
    }
  }

  async #passOutput(onConnected: () => void): Promise<void> {
    const decoder = new FrameDecoder();
    for await (const chunk of this.#output as AsyncIterable<Buffer>) {
      onConnected();
      for (const frame of decoder.push(chunk)) {
        await Promise.all([...this.#readers].map(({ take, end }) => take(frame).catch(end.reject)));
      }
    }
  }
}

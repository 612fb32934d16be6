/**
 * Runs long parses of users' text in a thread, one at a time, so that they hold up nothing else. The thread has a bounded heap, and
 * exists only while it has work. daemon/linux/parsers.ts lists the parsers.
 */
import type { Worker } from 'node:worker_threads';
import { abortable } from '../async/deferred.ts';
import { errorCode, KontikiError } from '../errors.ts';
import { startThread } from './entry-points.ts';

/** A parse that needs more is refused, and the thread is replaced. */
const heapBytesMax = 1_536 << 20;
const parseMsMax = 120_000;
/** Further parses are refused. */
const waitingMax = 1_000;
/** Starting the thread costs about as much as a parse of 100 KB, but its heap shrinks only when it ends. */
const idleMs = 3_000;

export interface ParseRequest {
  parser: string;
  argument: unknown;
}

/** `failure` is a parser's bug. Parsers return their refusals as values, since errors lose their class between threads. */
export type ParseResponse = { value: unknown } | { failure: string };

interface Job extends ParseRequest, Pick<PromiseWithResolvers<unknown>, 'resolve' | 'reject'> {
  bytes: number;
}

export class ParserThread {
  readonly #start: () => Worker;
  readonly #waiting = new Set<Job>();
  #worker: Worker | undefined;
  #running: Job | undefined;
  /** Ends the thread: when its parse takes too long, or when it is idle. */
  #timer: NodeJS.Timeout | undefined;

  constructor(start: () => Worker) {
    this.#start = start;
  }

  /**
   * The smallest input goes first, so that a user with many large ones delays others by at most one parse. KontikiError
   * 'ParseTooCostly' past the limits on memory and time, and 'Busy'.
   */
  async parse<T>(parser: string, argument: unknown, { bytes, signal }: { bytes: number; signal?: AbortSignal }): Promise<T> {
    signal?.throwIfAborted();
    if (this.#waiting.size >= waitingMax) throw new KontikiError('Busy', `more than ${waitingMax} texts wait to be parsed`);

    const { promise, resolve, reject } = Promise.withResolvers<unknown>();
    const job = { parser, argument, bytes, resolve, reject };
    this.#waiting.add(job);
    this.#runNext();
    try {
      return (await abortable(promise, signal)) as T;
    } finally {
      this.#waiting.delete(job);
      if (this.#running === job) this.#end(signal?.reason);
    }
  }

  #runNext(): void {
    if (this.#running) return;
    clearTimeout(this.#timer);
    const [job] = [...this.#waiting].sort((a, b) => a.bytes - b.bytes);
    if (!job) {
      this.#worker?.unref();
      if (this.#worker) this.#timer = setTimeout(() => this.#end(undefined), idleMs).unref();
      return;
    }

    this.#waiting.delete(job);
    this.#running = job;
    this.#timer = setTimeout(() => this.#end(tooCostly(`takes longer than ${parseMsMax / 1000} s`)), parseMsMax);
    try {
      this.#worker ??= this.#started();
      this.#worker.ref();
      this.#worker.postMessage({ parser: job.parser, argument: job.argument } satisfies ParseRequest);
    } catch (error) {
      this.#end(error);
    }
  }

  #started(): Worker {
    const worker = this.#start();
    const whileCurrent =
      <T>(handle: (event: T) => void) =>
      (event: T) => {
        if (this.#worker === worker) handle(event);
      };
    const fail = (error: unknown) =>
      this.#end(errorCode(error) === 'ERR_WORKER_OUT_OF_MEMORY' ? tooCostly('needs too much memory') : error);

    worker.on(
      'message',
      whileCurrent((response: ParseResponse) => this.#settle(response)),
    );
    worker.on('error', whileCurrent(fail));
    worker.on('messageerror', whileCurrent(fail));
    worker.on(
      'exit',
      whileCurrent((code) => fail(new KontikiError('Failed', `the parser thread exited with code ${code}`))),
    );
    return worker;
  }

  #settle(response: ParseResponse): void {
    if ('value' in response) this.#running?.resolve(response.value);
    else this.#running?.reject(new KontikiError('Failed', response.failure));
    this.#running = undefined;
    this.#runNext();
  }

  /** Fails the running parse. The next one gets a new thread. */
  #end(error: unknown): void {
    void this.#worker?.terminate();
    this.#running?.reject(error);
    [this.#worker, this.#running] = [undefined, undefined];
    this.#runNext();
  }
}

const tooCostly = (why: string) => new KontikiError('ParseTooCostly', `parsing it ${why}; split it`);

const shared = new ParserThread(() =>
  startThread('parsers', { youngSpaceMb: 8, resourceLimits: { maxOldGenerationSizeMb: heapBytesMax >> 20 } }),
);

/** `ParserThread.parse`, in the one such thread of the calling thread. */
export const inParserThread: ParserThread['parse'] = (...args) => shared.parse(...args);

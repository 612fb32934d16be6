/**
 * Bidirectional RPC between two threads over a message port. Messages of one event loop round are batched, because waking the
 * other thread costs more than the messages. Calls beyond `callsMax` pending ones are rejected at once. Errors keep their message
 * and code.
 */
import type { MessagePort, Worker } from 'node:worker_threads';
import { abortable } from '../async/deferred.ts';
import { errorCode, errorMessage, KontikiError } from '../errors.ts';

const callsMax = 20_000;
/** Low-priority responses wait for the next message, up to this count or this delay. */
const lowPriorityMax = 16;
const unhurriedMs = 50;

type Handler = (argument: never) => unknown;

/** Keep these keys: after an upgrade, the agent exchanges them with the replication process of the previous release. */
type Message =
  | { call: number; method: string; argument: unknown }
  | { answer: number; value: unknown }
  | { answer: number; error: { message: string; code: string | undefined } }
  | { notice: string; argument: unknown };

export class ThreadRpc {
  readonly #port: MessagePort | Worker;
  readonly #handlers: Record<string, Handler>;
  readonly #waiting = new Map<number, { resolve: (value: unknown) => void; reject: (error: unknown) => void }>();
  readonly #unhurried: readonly string[];
  #lastCall = 0;
  #outgoing: Message[] = [];
  #transferred: ArrayBuffer[] = [];
  #flushImmediate: NodeJS.Immediate | undefined;
  #timer: NodeJS.Timeout | undefined;
  #closed: Error | undefined;
  #nextMessage: PromiseWithResolvers<void> | undefined;

  /**
   * `handlers` serve the other side's calls and notifications, by name. Notifications and successful responses for the names in
   * `lowPriority` wait for another message, because they are not worth waking the other thread.
   */
  constructor(port: MessagePort | Worker, handlers: Record<string, Handler>, lowPriority: readonly string[] = []) {
    this.#port = port;
    this.#unhurried = lowPriority;
    this.#handlers = handlers;
    (port as MessagePort).on('message', (messages: Message[]) => {
      this.#nextMessage?.resolve();
      this.#nextMessage = undefined;
      for (const message of messages) this.#onMessage(message);
    });
  }

  /**
   * Returns the result of the other side's handler. The signal only ends the wait, not the call. Buffers in `transferred` are
   * moved instead of copied.
   */
  call<T>(method: string, argument: unknown, signal?: AbortSignal, transferred: readonly ArrayBuffer[] = []): Promise<T> {
    if (this.#closed) return Promise.reject(this.#closed);
    if (this.#waiting.size >= callsMax) {
      return Promise.reject(new KontikiError('Busy', `more than ${callsMax} in-flight calls to the other thread`));
    }
    const call = ++this.#lastCall;
    const response = new Promise<T>((resolve, reject) => {
      this.#waiting.set(call, { resolve: resolve as (value: unknown) => void, reject });
    });
    this.#transferred.push(...transferred);
    this.#post({ call, method, argument });
    return abortable(response, signal);
  }

  /** Resolves on the other side's next message, which proves that it is alive. */
  heard(): Promise<void> {
    this.#nextMessage ??= Promise.withResolvers();
    return this.#nextMessage.promise;
  }

  /** Sends a one-way notification. A low-priority one waits for another message. */
  notify(notice: string, argument: unknown): void {
    if (!this.#closed) this.#post({ notice, argument }, !this.#unhurried.includes(notice));
  }

  /** Sends the batch now, because the end of this event loop round may be far off. */
  flush(): void {
    // Otherwise this timer would also send low-priority responses that arrive before the end of the round.
    if (this.#flushImmediate) clearImmediate(this.#flushImmediate);
    this.#flushImmediate = undefined;
    if (this.#outgoing.length === 0) return;
    const [messages, transferred] = [this.#outgoing, this.#transferred];
    [this.#outgoing, this.#transferred] = [[], []];
    this.#port.postMessage(messages, transferred);
  }

  /** Rejects all pending and future calls with `error`. */
  close(error: Error): void {
    this.#closed = error;
    for (const { reject } of this.#waiting.values()) reject(error);
    this.#waiting.clear();
  }

  #post(message: Message, hurried = true): void {
    this.#outgoing.push(message);
    if (!hurried && this.#outgoing.length < lowPriorityMax) {
      this.#timer ??= setTimeout(() => {
        this.#timer = undefined;
        this.flush();
      }, unhurriedMs).unref();
      return;
    }
    this.#flushImmediate ??= setImmediate(() => this.flush());
  }

  #onMessage(message: Message): void {
    if ('call' in message) {
      void this.#respond(message.call, message.method, message.argument);
    } else if ('notice' in message) {
      this.#handlers[message.notice]?.(message.argument as never);
    } else {
      const waiting = this.#waiting.get(message.answer);
      this.#waiting.delete(message.answer);
      if (!waiting) return;
      if ('error' in message) waiting.reject(new KontikiError(message.error.code ?? 'Failed', message.error.message));
      else waiting.resolve(message.value);
    }
  }

  async #respond(call: number, method: string, argument: unknown): Promise<void> {
    try {
      const handler = this.#handlers[method];
      if (!handler) throw new KontikiError('UnknownMethod', `no handler for ${method}`);
      const value = await handler(argument as never);
      this.#post({ answer: call, value }, !this.#unhurried.includes(method));
    } catch (error) {
      const { message, code } = { message: errorMessage(error), code: errorCode(error) };
      this.#post({ answer: call, error: { message, code } });
    }
  }
}

/** Returns plain bytes with a buffer of their own. Posting a view of a pooled buffer would copy the whole pool. */
export function ownBytes(bytes: Uint8Array): Uint8Array {
  return bytes.byteLength === bytes.buffer.byteLength ? new Uint8Array(bytes.buffer) : new Uint8Array(bytes);
}

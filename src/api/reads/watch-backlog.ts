/** The pending events of an internal watch. Limited: a slow reader is disconnected and lists again. */
import { BoundedQueue } from '../../lib/async/bounded-queue.ts';
import { expired } from '../../machinery/values/status.ts';

/** The most pending events, and their stored bytes. With more, the watch ends with 410 and the client lists again. */
export const backlogMax = 16_384;
export const backlogBytesMax = 64 * 1024 * 1024;

export class WatchBacklog<T> {
  readonly #queue = new BoundedQueue<T>(backlogMax, backlogBytesMax);
  #ended: { error: unknown } | undefined;
  #wake = Promise.withResolvers<void>();

  push(event: T, bytes: number): void {
    if (!this.#ended && !this.#queue.push(event, bytes)) this.#ended = { error: expired('the watcher is too slow: list again') };
    this.#wake.resolve();
  }

  /** Ends the watch after all pending events. No error means a timeout. */
  end(error: unknown): void {
    this.#ended ??= { error };
    this.#wake.resolve();
  }

  /** Ends like the watch, or with the signal's reason. */
  async *events(signal: AbortSignal): AsyncGenerator<T, void> {
    const onAbort = () => this.#wake.resolve();
    signal.addEventListener('abort', onAbort, { once: true });
    try {
      for (;;) {
        signal.throwIfAborted();
        const event = this.#queue.shift();
        if (event !== undefined) {
          yield event;
          continue;
        }
        if (this.#ended?.error) throw this.#ended.error;
        if (this.#ended) return;
        await this.#wake.promise;
        this.#wake = Promise.withResolvers<void>();
      }
    } finally {
      signal.removeEventListener('abort', onAbort);
    }
  }
}

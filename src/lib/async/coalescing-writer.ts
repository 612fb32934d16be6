/**
 * Syncs external state to the desired state, one write at a time. Changes during a write are coalesced into the next. Failed
 * writes are retried until they succeed.
 */
import type { LoopHealth } from './loop-health.ts';

export interface CoalescingWriterOptions {
  health: LoopHealth;
  /** Writes the current desired state. */
  write: () => Promise<void>;
  onError: (error: unknown) => void;
  /** Schedules a retry. */
  retry: (again: () => void) => void;
}

export class CoalescingWriter {
  readonly #options: CoalescingWriterOptions;
  #waiting: PromiseWithResolvers<void>[] = [];
  #stale = false;
  #running = false;

  constructor(options: CoalescingWriterOptions) {
    this.#options = options;
  }

  /** The desired state has changed. */
  changed(): void {
    this.#stale = true;
    void this.#run();
  }

  /** Resolves when the current desired state is written. Rejects when the first attempt fails; retries continue anyway. */
  written(): Promise<void> {
    const waiting = Promise.withResolvers<void>();
    this.#waiting.push(waiting);
    this.changed();
    return waiting.promise;
  }

  /** Like `written`, but skips the write when nothing has changed. */
  settled(): Promise<void> {
    return this.#running || this.#stale ? this.written() : Promise.resolve();
  }

  async #run(): Promise<void> {
    if (this.#running) return;
    this.#running = true;
    while (this.#stale) {
      this.#stale = false;
      const waiting = this.#waiting;
      this.#waiting = [];
      try {
        await this.#options.write();
        this.#options.health.succeeded();
        for (const { resolve } of waiting) resolve();
      } catch (error) {
        this.#stale = true;
        for (const { reject } of waiting) reject(error);
        this.#options.health.failed(error);
        this.#options.onError(error);
        this.#options.retry(() => void this.#run());
        break;
      }
    }
    this.#running = false;
  }
}

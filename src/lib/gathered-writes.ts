/**
 * Brings something outside to the state that is wanted, one write at a time: changes that come during a write are gathered into the next.
 * What fails is tried again until it succeeds.
 */
export interface GatheredWritesOptions {
  /** Writes what is wanted now. */
  write: () => Promise<void>;
  onError: (error: unknown) => void;
  /** Calls back after a while, to try again. */
  retry: (again: () => void) => void;
}

export class GatheredWrites {
  readonly #options: GatheredWritesOptions;
  #waiting: PromiseWithResolvers<void>[] = [];
  #stale = false;
  #running = false;

  constructor(options: GatheredWritesOptions) {
    this.#options = options;
  }

  /** Something else is wanted. */
  changed(): void {
    this.#stale = true;
    void this.#run();
  }

  /** Resolves when what is wanted now has been written. Rejects when the first attempt fails; others follow all the same. */
  written(): Promise<void> {
    const waiting = Promise.withResolvers<void>();
    this.#waiting.push(waiting);
    this.changed();
    return waiting.promise;
  }

  /** Works like `written`, but without a write when there is nothing new. */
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
        for (const { resolve } of waiting) resolve();
      } catch (error) {
        this.#stale = true;
        for (const { reject } of waiting) reject(error);
        this.#options.onError(error);
        this.#options.retry(() => void this.#run());
        break;
      }
    }
    this.#running = false;
  }
}

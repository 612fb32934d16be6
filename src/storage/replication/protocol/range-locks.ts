/** Serializes operations on overlapping ranges of a volume, in arrival order. */

import { removeFrom } from './in-flight.ts';

export interface RangeLock {
  readonly from: number;
  readonly to: number;
  /** Resolves when all earlier overlapping operations have finished. Undefined if there are none. */
  readonly granted: Promise<unknown> | undefined;
  /** Exists only if somebody waits for it. */
  released: PromiseWithResolvers<void> | undefined;
}

export class RangeLocks {
  /** Held and waiting locks. Invariant: of those that overlap, only the oldest is granted. */
  readonly #locks: RangeLock[] = [];

  /** Await `granted` before the work, and call `release` after it. */
  request(at: number, length: number): RangeLock {
    const lock = { from: at, to: at + length, granted: this.#whenFree(at, at + length), released: undefined };
    this.#locks.push(lock);
    return lock;
  }

  release(lock: RangeLock): void {
    removeFrom(this.#locks, lock);
    lock.released?.resolve();
  }

  /** Calls `work` when all earlier overlapping operations have finished, or at once if there are none. */
  async run<T>(at: number, length: number, work: () => Promise<T>): Promise<T> {
    const lock = this.request(at, length);
    try {
      if (lock.granted) await lock.granted;
      return await work();
    } finally {
      this.release(lock);
    }
  }

  /** Resolves when all operations submitted so far have finished. */
  async settled(): Promise<void> {
    await this.#whenFree(0, Number.POSITIVE_INFINITY);
  }

  #whenFree(from: number, to: number): Promise<unknown> | undefined {
    let earlier: Promise<void>[] | undefined;
    for (const lock of this.#locks) {
      if (lock.from >= to || from >= lock.to) continue;
      lock.released ??= Promise.withResolvers();
      earlier ??= [];
      earlier.push(lock.released.promise);
    }
    return earlier && Promise.all(earlier);
  }
}

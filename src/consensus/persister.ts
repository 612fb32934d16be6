/**
 * Writes batches to disk, one write at a time. Everything that arrives during a write is merged into the next, with a single
 * fsync (group commit). A slow disk therefore grows the batches, not the queue.
 */
import { type LogBatch, type LogStorage, mergeBatches } from './log-batch.ts';

interface Queued {
  batch: LogBatch | undefined;
  done: () => void;
  failed: (error: unknown) => void;
}

export class Persister {
  readonly #storage: LogStorage;
  readonly #onFatal: (error: unknown) => void;
  readonly #onWritten: () => void;
  #queue: Queued[] = [];
  #writing: Promise<void> | undefined;
  #atDisk = false;
  #failure: { error: unknown } | undefined;

  /**
   * Nothing more is written after a failed write and no `done` is called, because the disk's content is unknown. `onWritten` is
   * called once after each write, after the `done` of everything in it.
   */
  constructor(storage: LogStorage, onFatal: (error: unknown) => void, onWritten: () => void) {
    this.#storage = storage;
    this.#onFatal = onFatal;
    this.#onWritten = onWritten;
  }

  /** Whether a write is in flight or about to start. `onWritten` follows. */
  get busy(): boolean {
    return this.#atDisk || this.#queue.length > 0;
  }

  /** Calls `done` when this batch and all earlier ones are durable. An undefined batch only waits for the earlier ones. */
  enqueue(batch: LogBatch | undefined, done: () => void, failed: (error: unknown) => void = () => {}): void {
    if (this.#failure) {
      failed(this.#failure.error);
      return;
    }
    this.#queue.push({ batch, done, failed });
    this.#start();
  }

  /** Like `enqueue`, but rejects when the write fails. */
  write(batch: LogBatch): Promise<void> {
    return new Promise((resolve, reject) => this.enqueue(batch, resolve, reject));
  }

  async idle(): Promise<void> {
    while (this.#writing) await this.#writing;
  }

  #start(): void {
    this.#writing ??= this.#run().finally(() => {
      this.#writing = undefined;
      if (this.#queue.length > 0) this.#start();
    });
  }

  async #run(): Promise<void> {
    const queued = this.#queue;
    this.#queue = [];
    try {
      this.#atDisk = true;
      const batches = queued.flatMap(({ batch }) => batch ?? []);
      // Awaits even with nothing to write, because `done` and `onWritten` may enqueue more and must find this run in progress.
      await (batches.length > 0 ? this.#storage.write(batches.reduce(mergeBatches)) : undefined);
    } catch (error) {
      this.#failure = { error };
      for (const { failed } of [...queued, ...this.#queue]) failed(error);
      this.#queue = [];
      return this.#onFatal(error);
    }
    this.#atDisk = false;
    for (const { done } of queued) done();
    this.#onWritten();
  }
}

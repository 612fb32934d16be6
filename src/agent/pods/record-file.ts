/** Writes a pod's record to disk: one write at a time, coalescing waiting ones. */
import type { PodRecord } from '../pod-facts/record.ts';

export type WriteRecord = (file: string, record: PodRecord) => Promise<void>;

export class RecordFile {
  readonly #file: string;
  readonly #record: PodRecord;
  readonly #write: WriteRecord;
  #writing: Promise<void> | undefined;
  #waiting: Promise<void> | undefined;
  #closed = false;

  constructor(file: string, record: PodRecord, write: WriteRecord) {
    this.#write = write;
    this.#file = file;
    this.#record = record;
  }

  /** Resolves when the current record is on disk. Does nothing after `close`. */
  save(): Promise<void> {
    if (this.#closed) return Promise.resolve();
    if (!this.#writing) return this.#start();
    this.#waiting ??= this.#writing
      .catch(() => {}) // The caller of that write gets the error.
      .then(() => {
        this.#waiting = undefined;
        return this.#closed ? undefined : this.#start();
      });
    return this.#waiting;
  }

  /** Once this resolves nothing is written, so the directory can be removed. */
  async close(): Promise<void> {
    this.#closed = true;
    await this.#writing?.catch(() => {}); // The caller of that write gets the error.
  }

  #start(): Promise<void> {
    const writing = this.#write(this.#file, this.#record).finally(() => {
      if (this.#writing === writing) this.#writing = undefined;
    });
    this.#writing = writing;
    return writing;
  }
}

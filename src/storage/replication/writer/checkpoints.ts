/** Issues the checkpoints of one term. history.ts says what they prove. */

import { assert, BrokenInvariant } from '../../../lib/assert.ts';
import { KeyedMutex } from '../../../lib/async/keyed-mutex.ts';
import { errorCode } from '../../../lib/errors.ts';
import { type Clock, delay } from '../../../lib/time/clock.ts';
import { type History, nextCheckpoint, sentTo } from '../protocol/history.ts';

export interface CheckpointsOptions {
  /** The history with this term's timeline. */
  history: History;
  /** Flushes all in-sync replicas, and stores the history on each of them. */
  store(history: History): Promise<void>;
  /** The in-sync replicas, as a key that changes with them, and never returns to an earlier value. */
  members(): string;
  /** The nodes to which `store` sends. */
  nodes?(): readonly string[];
  clock: Clock;
  /** Aborted when the term ends. */
  signal: AbortSignal;
}

/** A disk rolled back to an image less than two intervals old is not detected as stale. */
const intervalMs = 1_000;
/** A difference of one checkpoint proves nothing. */
const proof = 2;

export class Checkpoints {
  readonly #options: CheckpointsOptions;
  readonly #serial = new KeyedMutex();
  /** Invariant: no replica is sent a checkpoint that is more than one above this. */
  #history: History;
  /**
   * A checkpoint that only some replicas may have: one that has failed, or the last one of the previous term.
   * Invariant: no other checkpoint is issued while it is set.
   */
  #unfinished: History | undefined;
  /** The members at the last `seal`. */
  #sealedFor: string | undefined;
  /** How many more checkpoints must follow the last acknowledged write. */
  #owed = 0;
  #isRunning = false;

  constructor(options: CheckpointsOptions) {
    this.#options = options;
    this.#history = options.history;
    this.#unfinished = options.history;
  }

  /** The last history that all in-sync replicas have stored, or at first the one with which the term began. */
  get history(): History {
    return this.#history;
  }

  /** False while a replica that has left the in-sync set could not yet be detected as stale. */
  get isSealed(): boolean {
    return this.#sealedFor === this.#options.members();
  }

  /** Afterwards, the disks of the in-sync replicas prove that they are ahead of every other one. */
  seal(): Promise<void> {
    return this.#serial.run('next', () => this.#seal());
  }

  /** Seals, unless that was done since the in-sync set changed. A full disk delays it, since an error would abort the volume's journal. */
  ensureSealed(): Promise<void> {
    const { clock, signal } = this.#options;
    return this.#serial.run('next', async () => {
      while (!this.isSealed) {
        await this.#seal().catch(async (error) => {
          if (errorCode(error) !== 'ENOSPC') throw error;
          await delay(clock, intervalMs, signal);
        });
      }
    });
  }

  /** Call after acknowledging writes. Checkpoints follow in the background. */
  noteWrites(): void {
    this.#owed = proof;
    if (!this.#isRunning) void this.#run();
  }

  async #seal(): Promise<void> {
    const members = this.#options.members();
    for (let left = proof; left > 0; left--) await this.#issue();
    this.#sealedFor = members;
  }

  async #run(): Promise<void> {
    const { clock, signal } = this.#options;
    this.#isRunning = true;
    while (this.#owed > 0 && !signal.aborted) {
      try {
        await delay(clock, intervalMs, signal);
        this.#owed--;
        await this.#serial.run('next', () => this.#issue());
      } catch (error) {
        if (error instanceof BrokenInvariant) throw error;
        // Either the disk is full and the checkpoint is retried, or the writer has stopped and logged why.
        this.#owed = proof;
      }
    }
    this.#isRunning = false;
  }

  /** Completes an unfinished checkpoint first. Otherwise an in-sync replica could fall two behind, and one that has left only one. */
  async #issue(): Promise<void> {
    if (this.#unfinished) await this.#store(this.#unfinished);
    await this.#store(nextCheckpoint(this.#history, this.#options.clock.wallMs()));
  }

  async #store(checkpoint: History): Promise<void> {
    assert((this.#unfinished ?? checkpoint) === checkpoint, 'a checkpoint is completed before the next one');
    const history = sentTo(checkpoint, this.#options.nodes?.() ?? []);
    this.#unfinished = history;
    await this.#options.store(history);
    this.#history = history;
    this.#unfinished = undefined;
  }
}

/** Starts new marks, so that a returning replica is compared only where the volume has changed since. See regions.ts. */
import { errorCode } from '../../../lib/errors.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import type { RangeLocks } from '../protocol/range-locks.ts';
import type { ReplicaLink } from '../protocol/replica-link.ts';
import type { Checkpoints } from './checkpoints.ts';
import type { Flushes } from './flushes.ts';
import type { WriterReplica } from './writer-replica.ts';

export interface MarksOptions {
  replica: WriterReplica;
  links: ReadonlyMap<string, ReplicaLink>;
  locks: RangeLocks;
  flushes: Flushes;
  checkpoints: Checkpoints;
  clock: Clock;
}

export class Marks {
  readonly #options: MarksOptions;
  #begunMs: number;
  /** Invariant: one mark is started at a time. It becomes `common` only after all earlier writes were flushed. */
  #marking: Promise<void> | undefined;

  constructor(options: MarksOptions) {
    this.#options = options;
    this.#begunMs = options.clock.monotonicMs();
    // The last writer may have started a mark that this disk has not recorded, and would miss changes with an earlier one.
    options.replica.regions.raise(options.replica.regions.mark + 1);
  }

  /** Whether the volume has changed in a mark that is older than this. */
  isOlderThan(ms: number): boolean {
    return this.#options.replica.regions.hasChanges && this.#options.clock.monotonicMs() - this.#begunMs > ms;
  }

  /** Records that all in-sync replicas are identical up to now. Joins a mark that is already being started. */
  begin(): Promise<void> {
    this.#marking ??= this.#begin().finally(() => {
      this.#marking = undefined;
    });
    return this.#marking;
  }

  /** A mark only shortens the next resync, so a full disk is no reason to give up on a replica. */
  async beginUnlessFull(): Promise<void> {
    await this.begin().catch((error) => {
      if (errorCode(error) !== 'ENOSPC') throw error;
    });
  }

  /** Begins a mark that is certain to follow every write until now. */
  async beginNow(): Promise<void> {
    await this.#marking?.catch(() => undefined);
    await this.begin();
  }

  async #begin(): Promise<void> {
    const { replica, links, locks, flushes, checkpoints, clock } = this.#options;
    const mark = replica.regions.mark + 1;
    this.#begunMs = clock.monotonicMs();
    replica.regions.raise(mark);
    for (const link of links.values()) link.send({ type: 'mark', mark });
    await locks.settled();
    const order = flushes.order + 1;
    // A writer that covers this history has everything before the mark, even if its disk was rolled back to an image.
    await checkpoints.seal();
    await replica.setState({ common: mark });
    for (const link of links.values()) if (link.isWhole && link.flushed >= order) link.send({ type: 'common', mark });
  }
}

/** Begins new marks, after which a replica that was unreachable is compared only where the volume has changed since. See regions.ts. */
import type { Clock } from '../../lib/clock.ts';
import type { Checkpoints } from './checkpoints.ts';
import type { CopyLink } from './copy-link.ts';
import type { Flushes } from './flushes.ts';
import type { OwnCopy } from './own-copy.ts';
import type { RangeLocks } from './range-locks.ts';

export interface MarksOptions {
  copy: OwnCopy;
  links: ReadonlyMap<string, CopyLink>;
  locks: RangeLocks;
  flushes: Flushes;
  checkpoints: Checkpoints;
  clock: Clock;
}

export class Marks {
  readonly #options: MarksOptions;
  #begunMs: number;
  #marking: Promise<void> | undefined;

  constructor(options: MarksOptions) {
    this.#options = options;
    this.#begunMs = options.clock.monotonicMs();
    // The last writer may have begun a mark that this disk has not noted, and would overlook changes with an earlier one.
    options.copy.regions.raise(options.copy.regions.mark + 1);
  }

  /** Whether the volume has changed in a mark that is older than this. */
  isOlderThan(ms: number): boolean {
    return this.#options.copy.regions.hasNews && this.#options.clock.monotonicMs() - this.#begunMs > ms;
  }

  /** Notes that all in-sync replicas are the same, but for what is written from now on. Joins a mark that is being begun. */
  begin(): Promise<void> {
    this.#marking ??= this.#begin().finally(() => {
      this.#marking = undefined;
    });
    return this.#marking;
  }

  /** Begins a mark that is certain to follow every write until now. */
  async beginNow(): Promise<void> {
    await this.#marking?.catch(() => undefined);
    await this.begin();
  }

  async #begin(): Promise<void> {
    const { copy, links, locks, flushes, checkpoints, clock } = this.#options;
    const mark = copy.regions.mark + 1;
    this.#begunMs = clock.monotonicMs();
    copy.regions.raise(mark);
    for (const link of links.values()) link.send({ type: 'mark', mark });
    await locks.settled();
    const order = flushes.order + 1;
    // A writer that covers this history has everything before the mark, even if its disk was put back from an image.
    await checkpoints.seal();
    await copy.setState({ common: mark });
    for (const link of links.values()) if (link.isWhole && link.flushed >= order) link.send({ type: 'common', mark });
  }
}

/** The findings of one of the leader's rounds. */
import type { LoopHealth } from '../../lib/async/loop-health.ts';
import { type Clock, timeoutSignal } from '../../lib/time/clock.ts';
import type { ProblemList } from '../../machinery/diagnosis/problems.ts';
import type { ProblemFinder } from '../problems/index.ts';
import type { Findings } from './plan.ts';

export interface AlertChecksOptions {
  problems: Pick<ProblemFinder, 'byArea'>;
  /** Lists all problems, with all permissions. */
  search: (signal: AbortSignal) => Promise<ProblemList>;
  hasReceivers: () => boolean;
  /** A search that keeps failing becomes a problem, since it hides sites that are down. */
  health: LoopHealth;
  clock: Clock;
}

/** A search queries every node, so its result serves for this long. */
const searchIntervalMs = 60_000;
/** A slower search is unknown, so that it does not hold up the other alerts. */
const searchTimeoutMs = 15_000;

const nothing: ProblemList = { items: [], more: 0, unknown: [] };

export class AlertChecks {
  readonly #options: AlertChecksOptions;
  #latest: { atMs: number; list: ProblemList } | undefined;

  constructor(options: AlertChecksOptions) {
    this.#options = options;
  }

  async run(signal: AbortSignal): Promise<Findings> {
    const { problems, hasReceivers } = this.#options;
    if (hasReceivers()) return problems.byArea(await this.#search(signal));

    this.reset();
    return problems.byArea(nothing);
  }

  /** Forgets the last search, for as long as this node has none to make. */
  reset(): void {
    this.#latest = undefined;
    this.#options.health.stopped();
  }

  async #search(signal: AbortSignal): Promise<ProblemList | undefined> {
    const { search, health, clock } = this.#options;
    const atMs = clock.monotonicMs();
    if (this.#latest && atMs - this.#latest.atMs < searchIntervalMs) return this.#latest.list;

    try {
      this.#latest = { atMs, list: await search(timeoutSignal(clock, searchTimeoutMs, signal)) };
      health.succeeded();
      return this.#latest.list;
    } catch (error) {
      // Its alerts stay as they are, and the next round tries again.
      health.failed(error);
      return undefined;
    }
  }
}

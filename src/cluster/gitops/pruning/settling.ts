/** Decides when the sources are known to be current, so that a dropped object cannot be moving to another one. */

import type { PruneReport } from '../../../rpc/messages/gitops.ts';
import { keyOf } from '../applied-sources.ts';
import type { Survey } from '../survey.ts';

/** The time for a dropped object to show up in another file or repository. */
const settleMs = 10_000;
/** Work still in progress after this time is reported as an error. */
const busyMsMax = 130_000;
const blockersMax = 10;

/** Pruning is allowed when there are no blockers and nothing is settling. */
export type Gate = Pick<PruneReport, 'blockers' | 'isSettling'>;

/** Its state is only in memory, so a new leader waits and fetches again. */
export class Settling {
  readonly #refetch: () => void;
  #dropped = new Set<string>();
  #situation = '';
  #settledMs = 0;
  #refetchedFor: number | undefined;
  #busySinceMs: number | undefined;

  /** `refetch` triggers a fetch of all repositories. */
  constructor(refetch: () => void) {
    this.#refetch = refetch;
  }

  /**
   * The wait restarts with each drop, each added or removed source, and when the last error is fixed. After it, all repositories
   * must be fetched.
   */
  check({ sources, blockers, busy, fetchedMs }: Survey, nowMs: number): Gate {
    const dropped = sources.flatMap(({ id, dropped }) => dropped.map((object) => `${id} ${keyOf(object)} ${object.droppedAt}`));
    const present = sources.filter(({ state }) => state === 'present').map(({ id }) => id);
    const situation = JSON.stringify([blockers.length > 0, present]);
    const isDisturbed = situation !== this.#situation || dropped.some((one) => !this.#dropped.has(one));
    if (isDisturbed) this.#settledMs = nowMs + settleMs;
    this.#dropped = new Set(dropped);
    this.#situation = situation;
    this.#busySinceMs = busy.length > 0 ? (this.#busySinceMs ?? nowMs) : undefined;
    const errors = nowMs - (this.#busySinceMs ?? nowMs) > busyMsMax ? [...blockers, ...busy] : blockers;
    if (errors.length > 0) return { blockers: errors.slice(0, blockersMax), isSettling: false };
    const isFetched = fetchedMs >= this.#settledMs;
    const isDue = nowMs >= this.#settledMs;
    if (isDue && !isFetched && dropped.length > 0 && this.#refetchedFor !== this.#settledMs) {
      this.#refetchedFor = this.#settledMs;
      this.#refetch();
    }
    return { blockers: [], isSettling: !isDue || !isFetched || busy.length > 0 };
  }
}

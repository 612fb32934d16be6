/**
 * Delays replacements for pods that end immediately, because their machine refuses them or a taint evicts them. Otherwise a controller
 * would create new ones without end. The delay grows each time.
 */

import { backoffMs } from '../lib/backoff.ts';
import type { Clock } from '../lib/clock.ts';
import { conditionOf } from '../machinery/conditions.ts';
import type { Pod } from '../machinery/types.ts';
import { timeMs } from './pod-state.ts';

/**
 * Pods of one owner that end within this time of their creation, are rejected by their machine or evicted by a taint delay the next ones.
 */
const earlyMs = 30_000;
/** The first delay. It doubles up to the value below, until the owner changes or no pod has ended early for a while. */
const waitMsMin = 10;
/** The longest wait, as for crashing containers. */
const waitMsMax = 300_000;

interface Pause {
  waitMs: number;
  untilMs: number;
}

export class EarlyEnds {
  readonly #clock: Clock;
  /** Keyed by owner; entries of deleted owners are removed. */
  readonly #pauses = new Map<string, Pause>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Called when a pod has changed. */
  seen(owner: string, pod: Pod, previous: Pod | undefined): void {
    const isOver = hasFailed(pod) && !(previous && hasFailed(previous));
    const beganMs = timeMs(pod.metadata.creationTimestamp) ?? 0;
    if (isOver && this.#clock.wallMs() - beganMs <= earlyMs) this.count(owner);
  }

  /** Records that a pod ended immediately. Pods that end during a pause count together with the one that started it. */
  count(owner: string): void {
    const nowMs = this.#clock.monotonicMs();
    const last = this.#pauses.get(owner);
    if (last && nowMs < last.untilMs) return;
    const calm = !last || nowMs - last.untilMs > 2 * waitMsMax;
    const waitMs = calm ? waitMsMin : backoffMs(1, last.waitMs, waitMsMax);
    this.#pauses.set(owner, { waitMs, untilMs: nowMs + waitMs });
  }

  /** Milliseconds until the owner may create further pods. */
  waitMs(owner: string): number {
    return Math.max(0, (this.#pauses.get(owner)?.untilMs ?? 0) - this.#clock.monotonicMs());
  }

  forget(owner: string): void {
    this.#pauses.delete(owner);
  }
}

/** Excludes pods that a user deleted. */
function hasFailed(pod: Pod): boolean {
  return pod.status?.phase === 'Failed' || conditionOf(pod, 'DisruptionTarget')?.reason === 'DeletionByTaintManager';
}

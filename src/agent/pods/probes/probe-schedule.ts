/**
 * When a probe runs next. A readiness probe also runs between its periods until it first passes, as Kubernetes allows: otherwise a
 * server that starts in a second would get no traffic for ten.
 */

import type { Clock } from '../../../lib/time/clock.ts';

/** Extra attempts are at least this far apart, and at least this share of the time since the first attempt was due. */
const intervalMsMin = 100;
const ageShare = 1 / 4;
/** All extra attempts of a node together run for about a quarter of the time at most. */
const restsPerAttempt = 3;

/** The schedules that make extra attempts, by their agent's clock: the simulator runs many agents in one process. */
const startingOn = new WeakMap<Clock, Set<ProbeSchedule>>();

export class ProbeSchedule implements Disposable {
  /** Whether the current attempt is between two periods. Its failure is no news. */
  isExtra = false;
  readonly #starting: Set<ProbeSchedule>;
  readonly #firstMs: number;
  readonly #periodMs: number;
  #dueMs = 0;

  /** `firstMs`: the end of the initial delay. All times are monotonic. */
  constructor(clock: Clock, firstMs: number, periodMs: number, { awaitsReadiness }: { awaitsReadiness: boolean }) {
    this.#starting = startingOn.getOrInsert(clock, new Set());
    this.#firstMs = firstMs;
    this.#periodMs = periodMs;
    if (awaitsReadiness) this.#starting.add(this);
  }

  /** Takes the attempt that has just ended, and returns the time until the next. */
  waitMs(beganMs: number, nowMs: number, hasPassed: boolean): number {
    // The successes of a `successThreshold` are whole periods apart.
    if (!this.isExtra || hasPassed) this.#dueMs = beganMs + this.#periodMs;
    const regularMs = Math.max(0, this.#dueMs - nowMs);

    const backoffMs = Math.max(intervalMsMin, (nowMs - this.#firstMs) * ageShare);
    if (hasPassed || backoffMs >= this.#periodMs) this.#starting.delete(this);
    const extraMs = Math.max(backoffMs, (nowMs - beganMs) * restsPerAttempt * this.#starting.size);
    this.isExtra = this.#starting.has(this) && extraMs < regularMs;
    return this.isExtra ? extraMs : regularMs;
  }

  [Symbol.dispose](): void {
    this.#starting.delete(this);
  }
}

/**
 * When a probe runs next. A readiness probe also runs between its periods until it first passes, as Kubernetes allows: otherwise a
 * server that starts in a second would get no traffic for ten. Pure.
 */

/** Extra attempts are at least this far apart, and at least this share of the time since the first attempt was due. */
const intervalMsMin = 100;
const ageShare = 1 / 4;
/** All extra attempts of a node together run for about a quarter of the time at most. */
const restsPerAttempt = 3;

/** The schedules that make extra attempts on this node. */
const starting = new Set<ProbeSchedule>();

export class ProbeSchedule implements Disposable {
  /** Whether the current attempt is between two periods. Its failure is no news. */
  isExtra = false;
  readonly #firstMs: number;
  readonly #periodMs: number;
  #dueMs = 0;

  /** `firstMs`: the end of the initial delay. All times are monotonic. */
  constructor(firstMs: number, periodMs: number, { awaitsReadiness }: { awaitsReadiness: boolean }) {
    this.#firstMs = firstMs;
    this.#periodMs = periodMs;
    if (awaitsReadiness) starting.add(this);
  }

  /** Takes the attempt that has just ended, and returns the time until the next. */
  waitMs(beganMs: number, nowMs: number, hasPassed: boolean): number {
    // The successes of a `successThreshold` are whole periods apart.
    if (!this.isExtra || hasPassed) this.#dueMs = beganMs + this.#periodMs;
    const regularMs = Math.max(0, this.#dueMs - nowMs);

    const backoffMs = Math.max(intervalMsMin, (nowMs - this.#firstMs) * ageShare);
    if (hasPassed || backoffMs >= this.#periodMs) starting.delete(this);
    const extraMs = Math.max(backoffMs, (nowMs - beganMs) * restsPerAttempt * starting.size);
    this.isExtra = starting.has(this) && extraMs < regularMs;
    return this.isExtra ? extraMs : regularMs;
  }

  [Symbol.dispose](): void {
    starting.delete(this);
  }
}

/** Measures event loop iterations: their duration and their CPU time. Pure. */

/** Totals since the process started. */
export interface LoopTimes {
  nowMs: number;
  /** Time spent waiting for events. */
  idleMs: number;
  cpuMs: number;
}

export class StallMeter {
  readonly #times: () => LoopTimes;
  #before: LoopTimes;
  #seconds = 0;
  #cpuSeconds = 0;

  constructor(times: () => LoopTimes) {
    this.#times = times;
    this.#before = times();
  }

  /** Call once per event loop iteration. */
  round(): void {
    const { nowMs, idleMs, cpuMs } = this.#times();
    const before = this.#before;
    this.#seconds = Math.max(this.#seconds, (nowMs - before.nowMs - (idleMs - before.idleMs)) / 1e3);
    this.#cpuSeconds = Math.max(this.#cpuSeconds, (cpuMs - before.cpuMs) / 1e3);
    this.#before = { nowMs, idleMs, cpuMs };
  }

  /** The longest iteration since the last call. */
  takeSeconds(): number {
    const seconds = this.#seconds;
    this.#seconds = 0;
    return seconds;
  }

  /** Like takeSeconds, but in CPU time. */
  takeCpuSeconds(): number {
    const seconds = this.#cpuSeconds;
    this.#cpuSeconds = 0;
    return seconds;
  }
}

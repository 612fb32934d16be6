/** Measures event loop iterations: their duration and their CPU time. Pure. */

/** Totals since the process started. */
export interface LoopTimes {
  nowMs: number;
  /** Time spent waiting for events. */
  idleMs: number;
  processorMs: number;
}

export class StallMeter {
  readonly #times: () => LoopTimes;
  #before: LoopTimes;
  #seconds = 0;
  #processorSeconds = 0;

  constructor(times: () => LoopTimes) {
    this.#times = times;
    this.#before = times();
  }

  /** Call once per event loop iteration. */
  round(): void {
    const { nowMs, idleMs, processorMs } = this.#times();
    const before = this.#before;
    this.#seconds = Math.max(this.#seconds, (nowMs - before.nowMs - (idleMs - before.idleMs)) / 1e3);
    this.#processorSeconds = Math.max(this.#processorSeconds, (processorMs - before.processorMs) / 1e3);
    this.#before = { nowMs, idleMs, processorMs };
  }

  /** The longest iteration since the last call. */
  takeSeconds(): number {
    const seconds = this.#seconds;
    this.#seconds = 0;
    return seconds;
  }

  /** Like takeSeconds, but in CPU time. */
  takeProcessorSeconds(): number {
    const seconds = this.#processorSeconds;
    this.#processorSeconds = 0;
    return seconds;
  }
}

/** Measures the rounds of an event loop: how long they take, and how much of that was work. Pure. */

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

  /** Call it once in each round. */
  round(): void {
    const { nowMs, idleMs, processorMs } = this.#times();
    const before = this.#before;
    this.#seconds = Math.max(this.#seconds, (nowMs - before.nowMs - (idleMs - before.idleMs)) / 1e3);
    this.#processorSeconds = Math.max(this.#processorSeconds, (processorMs - before.processorMs) / 1e3);
    this.#before = { nowMs, idleMs, processorMs };
  }

  /** The longest round since the last call. */
  takeSeconds(): number {
    const seconds = this.#seconds;
    this.#seconds = 0;
    return seconds;
  }

  /** Works like takeSeconds, but processor time. */
  takeProcessorSeconds(): number {
    const seconds = this.#processorSeconds;
    this.#processorSeconds = 0;
    return seconds;
  }
}

import type { Clock, Timer } from './clock.ts';

/** A timeout that restarts with each progress. A deadline for a whole transfer would fail a slow one at every attempt. */
export class StallTimeout implements Disposable {
  readonly signal: AbortSignal;
  readonly #start: () => Timer;
  #timer: Timer | undefined;

  /** `signal` also aborts with `parent`. */
  constructor(clock: Clock, timeoutMs: number, parent?: AbortSignal) {
    const stalled = new AbortController();
    this.signal = parent ? AbortSignal.any([parent, stalled.signal]) : stalled.signal;
    this.#start = () =>
      clock.setTimer(timeoutMs, () => stalled.abort(new DOMException(`no progress for ${timeoutMs / 1000} s`, 'TimeoutError')));
    this.#timer = this.#start();
  }

  /** Each chunk that passes counts as progress. */
  async *watch<T>(chunks: AsyncIterable<T>): AsyncGenerator<T> {
    for await (const chunk of chunks) {
      this.#timer?.cancel();
      this.#timer &&= this.#start();
      yield chunk;
    }
  }

  [Symbol.dispose](): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }
}

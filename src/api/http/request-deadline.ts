/**
 * The deadline of one request. It lasts until the client has taken the whole response, since an unread response holds memory, and
 * often seats.
 */
import type { Timer } from '../../lib/time/clock.ts';
import type { Deadlines } from '../../lib/time/deadlines.ts';
import type { Exchange } from '../requests/exchange.ts';
import { timedOut } from './request-timeout.ts';

/** A response that begins after the deadline, usually the 504, gets at least this long. Then it is reset. */
export const lateResponseMs = 5_000;

/** The timers that all requests share. */
export interface RequestTimers {
  request: Deadlines;
  lateResponse: Deadlines;
}

export class RequestDeadline {
  readonly #exchange: Exchange;
  readonly #timers: RequestTimers;
  readonly #work: AbortController | undefined;
  #timer: Timer | undefined;

  /** `work` is aborted at the deadline, with StatusError 504. */
  constructor(exchange: Exchange, timers: RequestTimers, work?: AbortController) {
    this.#exchange = exchange;
    this.#timers = timers;
    this.#work = work;
    exchange.whenOver(() => this.cancel());
  }

  /** Starts the full time, also after `cancel`. */
  start(): void {
    this.cancel();
    if (!this.#exchange.over) this.#timer = this.#timers.request.add(() => this.expire());
  }

  cancel(): void {
    this.#timer?.cancel();
  }

  expire(): void {
    this.cancel();
    const reason = timedOut();
    this.#exchange.markLate(reason);
    this.#work?.abort(reason);

    if (this.#exchange.started) this.#exchange.reset();
    else this.#awaitLateResponse();
  }

  /** Some work does not stop at once, and its client still gets the outcome. */
  #awaitLateResponse(): void {
    const { over, started } = this.#exchange;
    if (over) return;
    this.#timer = this.#timers.lateResponse.add(() => (started ? this.#exchange.reset() : this.#awaitLateResponse()));
  }
}

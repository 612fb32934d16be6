/** Counts a request that repeats the last one of its connection. That takes a fifth of the time of building its entry again. */

import type { IncomingMessage } from 'node:http';
import type { Clock } from '../../lib/time/clock.ts';
import { type RequestLine, wholeConnectionOf } from '../requests/exchange.ts';
import type { Tally } from './entries.ts';

/** After this time the entry is built again, since its namespace may have been replaced. */
const validMs = 1_000;

interface LastRequest {
  method: string;
  url: string | undefined;
  caller: string | undefined;
  as: unknown;
  revision: number | undefined;
  code: number;
  atMs: number;
  tally: Tally;
}

export class RepeatedRequests {
  readonly #clock: Clock;
  readonly #last = new WeakMap<object, LastRequest>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** False if it is no such repetition. */
  counts({ method, caller, revision }: RequestLine, request: IncomingMessage, code: number): boolean {
    const last = this.#last.get(wholeConnectionOf(request));
    if (!last || last.url !== request.url || last.method !== method || last.revision !== revision) return false;
    if (last.code !== code || last.caller !== caller?.name || last.as !== request.headers['impersonate-user']) return false;

    const nowMs = this.#clock.wallMs();
    const { entry, batch } = last.tally;
    if (!batch.isOpen || Math.abs(nowMs - last.atMs) > validMs) return false;
    entry.count++;
    entry.lastMs = Math.max(entry.lastMs, nowMs);
    return true;
  }

  remember({ method, caller, revision }: RequestLine, request: IncomingMessage, code: number, tally: Tally): void {
    const { url, headers } = request;
    const as = headers['impersonate-user'];
    const atMs = tally.entry.lastMs;
    this.#last.set(wholeConnectionOf(request), { method, url, caller: caller?.name, as, revision, code, atMs, tally });
  }
}

/** Finds the entry of a repeated request by its URL. Building the entry again would slow a client's loop by several percent. */

import type { IncomingMessage } from 'node:http';
import type { TLSSocket } from 'node:tls';
import type { Clock } from '../../lib/time/clock.ts';
import { connectionOf, type RequestLine, wholeConnectionOf } from '../requests/exchange.ts';
import type { Tally } from './entries.ts';

/** Then everything is forgotten, since a namespace may have been replaced. */
const windowMs = 10_000;
/** Of all clients in one window. Further requests are built each time, as are those with a longer URL or header. */
const rememberedMax = 10_000;
const textLengthMax = 512;
/** A client with more different refusals in one window is far above any share of the record. */
export const auditRefusalsMax = 2_000;

/** The requests of one user and program from one IP address, in one window. */
export class ClientRequests {
  readonly caller: string | undefined;
  readonly as: unknown;
  readonly agent: unknown;
  readonly window: { remembered: number };
  /** Counts the refusals that get no entry. */
  dropped: Tally | undefined;
  #refusals = 0;
  readonly #byUrl = new Map<string, { method: string; revision: number | undefined; code: number; tally: Tally }>();

  constructor(caller: string | undefined, { headers }: IncomingMessage, window: ClientRequests['window']) {
    this.caller = caller;
    this.as = headers['impersonate-user'];
    this.agent = headers['user-agent'];
    this.window = window;
  }

  get isFlooding(): boolean {
    return this.#refusals >= auditRefusalsMax;
  }

  find({ method, revision }: RequestLine, { url = '' }: IncomingMessage, code: number): Tally | undefined {
    const known = this.#byUrl.get(url);
    return known?.method === method && known.revision === revision && known.code === code ? known.tally : undefined;
  }

  remember({ method, revision }: RequestLine, { url = '' }: IncomingMessage, code: number, tally: Tally): void {
    if (code >= 400 && !this.#byUrl.has(url)) this.#refusals++;
    if (url.length <= textLengthMax && ++this.window.remembered <= rememberedMax)
      this.#byUrl.set(url, { method, revision, code, tally });
  }
}

export class RepeatedRequests {
  readonly #clock: Clock;
  #window = { remembered: 0, startMs: Number.NEGATIVE_INFINITY };
  #clients = new Map<string, ClientRequests>();
  #byConnection = new WeakMap<object, ClientRequests>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Counts a request in its entry. False if that is unknown, or no longer open. */
  counts(tally: Tally | undefined): boolean {
    if (!tally?.batch.isOpen) return false;
    tally.entry.count++;
    tally.entry.lastMs = Math.max(tally.entry.lastMs, this.#clock.wallMs());
    return true;
  }

  clientOf({ caller }: RequestLine, request: IncomingMessage): ClientRequests {
    const nowMs = this.#clock.wallMs();
    if (Math.abs(nowMs - this.#window.startMs) > windowMs) {
      this.#window = { remembered: 0, startMs: nowMs };
      this.#clients = new Map();
      this.#byConnection = new WeakMap();
    }

    const { 'impersonate-user': as, 'user-agent': agent } = request.headers;
    const connection = wholeConnectionOf(request);
    const last = this.#byConnection.get(connection);
    if (last && last.caller === caller?.name && last.as === as && last.agent === agent) return last;

    const socket = connectionOf(request) as Partial<TLSSocket> | undefined;
    const key = JSON.stringify([caller?.name, as, agent, socket?.remoteAddress]);
    // If a certificate was refused, only its connection tells whose it is.
    const isShared = (caller !== undefined || !socket?.authorized) && key.length <= textLengthMax;
    const client = (isShared ? this.#clients.get(key) : undefined) ?? new ClientRequests(caller?.name, request, this.#window);
    if (isShared && ++this.#window.remembered <= rememberedMax) this.#clients.set(key, client);
    this.#byConnection.set(connection, client);
    return client;
  }
}

/** Point-in-time reads: `/kontiki/past/REVISION/…`, followed by a regular API path. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { HistorySource } from '../../history/source.ts';
import { abortable } from '../../lib/async/deferred.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Timer } from '../../lib/time/clock.ts';
import { authenticatedGroup } from '../../machinery/access/credentials.ts';
import { UserSlots } from '../../machinery/access/user-slots.ts';
import { failure, StatusError } from '../../machinery/values/status.ts';
import { StoreError } from '../../store/errors.ts';
import type { Authenticate, RequestHandler } from '../http/handler.ts';
import { sendStatus } from '../http/responses.ts';
import { Exchange } from '../requests/exchange.ts';
import { type PresentParts, pointInTimeHandler } from './point-in-time-handler.ts';

export const pointInTimeRoot = '/kontiki/past/';

/** Size of the LRU cache of historical states. Unused ones are evicted after `idleMs`. */
const statesMax = 2;
const idleMs = 300_000;
/** Requests for uncached states are queued. Beyond this limit they get 429. */
const waitingMax = 8;

interface Loaded {
  revision: number;
  handler: Promise<RequestHandler>;
  usedMs: number;
}

export class PointInTimeRequests {
  readonly #source: HistorySource;
  readonly #present: PresentParts;
  #loaded: Loaded[] = [];
  #timer: Timer | undefined;
  readonly #queue = new UserSlots(waitingMax);
  #last: Promise<unknown> = Promise.resolve();

  constructor(source: HistorySource, present: PresentParts) {
    this.#source = source;
    this.#present = present;
  }

  /** Always responds; never rejects. */
  async handle(request: IncomingMessage, response: ServerResponse, authenticate: Authenticate): Promise<void> {
    const [, revision = '', rest = ''] = /^([^/?]*)(.*)$/.exec((request.url ?? '').slice(pointInTimeRoot.length)) ?? [];
    let exchange = new Exchange(request, response);
    try {
      const { name, groups } = await authenticate(exchange.signal);
      if (!groups.includes(authenticatedGroup)) throw failure(401, 'Unauthorized', 'Unauthorized');
      const handler = await abortable(this.#handlerOf(Number(revision), name), exchange.signal);
      request.url = rest.startsWith('/') ? rest : `/${rest}`;
      exchange = new Exchange(request, response);
      exchange.revision = Number(revision);
      const refused = refusal(exchange);
      if (refused) throw refused;
      await handler.handle(exchange, authenticate);
    } catch (error) {
      this.#present.recorder?.failed(exchange, request, statusOf(error).code);
      if (!exchange.over) await sendStatus(exchange, statusOf(error)).catch(() => exchange.destroy());
    }
  }

  #handlerOf(revision: number, userName: string): Promise<RequestHandler> {
    const nowMs = this.#present.clock.monotonicMs();
    const known = this.#loaded.find((one) => one.revision === revision);
    if (known) {
      known.usedMs = nowMs;
      return known.handler;
    }
    if (!Number.isSafeInteger(revision) || revision < 0) {
      return Promise.reject(failure(400, 'BadRequest', `${pointInTimeRoot} must be followed by a revision`));
    }
    const release = this.#queue.take(userName);
    if (!release) {
      return Promise.reject(failure(429, 'TooManyRequests', 'too many concurrent point-in-time reads', { retryAfterSeconds: 5 }));
    }
    // Loads run serially, since each takes a CPU core and much memory.
    const handler = this.#last.then(() => this.#load(revision)).finally(release);
    this.#last = handler.catch(() => undefined);
    this.#loaded = [...this.#loaded, { revision, handler, usedMs: nowMs }]
      .sort((a, b) => b.usedMs - a.usedMs)
      .slice(0, statesMax);
    handler.catch(() => this.#forget(revision));
    this.#timer ??= this.#present.clock.setTimer(idleMs, () => this.#expire());
    return handler;
  }

  async #load(revision: number): Promise<RequestHandler> {
    const store = await this.#source.stateAt(revision);
    return pointInTimeHandler(this.#present, store, { revision, atMs: await this.#source.timeOf(revision) });
  }

  #forget(revision: number): void {
    this.#loaded = this.#loaded.filter((one) => one.revision !== revision);
  }

  close(): void {
    this.#timer?.cancel();
    this.#loaded = [];
  }

  #expire(): void {
    const { clock } = this.#present;
    const sinceMs = clock.monotonicMs() - idleMs;
    this.#loaded = this.#loaded.filter(({ usedMs }) => usedMs > sinceMs);
    this.#timer = this.#loaded.length > 0 ? clock.setTimer(idleMs, () => this.#expire()) : undefined;
  }
}

const reviews = /^\/apis\/(authorization|authentication)\.k8s\.io\//;
const presentOnly = /\/(log|exec|attach|portforward|proxy)(\/|$)/;

/** Why the request cannot be served from history; undefined if it can. */
function refusal({ method, path, query }: Exchange): StatusError | undefined {
  const refuse = (why: string) => failure(405, 'MethodNotAllowed', why);
  if (path.startsWith('/apis/metrics.k8s.io/v1')) return refuse('this is a point-in-time view of the cluster: it has no metrics');
  if (/^\/api\/v1\//.test(path) && presentOnly.test(path)) {
    return refuse('this is a point-in-time view of the cluster: containers and their logs are not available');
  }
  if (method === 'GET' || method === 'HEAD' || query.get('dryRun') === 'All' || reviews.test(path)) return undefined;
  return refuse('this is a point-in-time view of the cluster: it is read-only. To restore objects, run kontiki restore');
}

/** Maps history errors to client errors. */
export function statusOf(error: unknown): StatusError {
  if (error instanceof StoreError && (error.code === 'Compacted' || error.code === 'FutureRevision')) {
    return failure(404, 'NotFound', error.message);
  }
  return error instanceof StatusError ? error : failure(500, 'InternalError', errorMessage(error));
}

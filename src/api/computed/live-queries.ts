/**
 * Queries with `watch=true`, which stream a new result whenever it changes. Identical queries with the same permissions share the
 * work, and all of them together use at most about 10 % of the thread.
 */

import { threadCpuMs } from '../../lib/process/process-state.ts';
import { type Clock, delay } from '../../lib/time/clock.ts';
import { serviceUnavailable } from '../../machinery/values/status.ts';
import type { StoreEvent, StoreReader } from '../../store/types.ts';
import type { User } from '../requests/user.ts';

/** Minimum interval between results of one query. */
const intervalMsMin = 250;
/** Some results change without a write, for example when a pod takes too long to start. */
const pollIntervalMs = 5_000;
/** The pause after a result, as a multiple of the CPU time it took. */
const pauseFactor = 9;
/** Upper bound of that pause. */
const pauseMsMax = 3_000;
/** Frequent changes that can wait for the next poll. */
const minor = ['/registry/core/events/', '/registry/coordination.k8s.io/leases/'];

export interface LiveQueriesOptions {
  store: StoreReader;
  clock: Clock;
  /** This thread's CPU time. */
  cpuMs?: () => number;
  /** Returns the function that evaluates this query repeatedly. */
  responder(user: User, query: URLSearchParams): (signal: AbortSignal) => Promise<object>;
}

interface Listener {
  report(line: Buffer): void;
  fail(error: unknown): void;
}

interface LiveQuery {
  listeners: Set<Listener>;
  last: Buffer | undefined;
  end: AbortController;
}

export class LiveQueries {
  readonly #options: LiveQueriesOptions;
  readonly #open = new Map<string, LiveQuery>();
  readonly #cpuMs: () => number;
  /** Until then, only the first result of a new query is computed. */
  #pausedUntilMs = 0;

  constructor(options: LiveQueriesOptions) {
    this.#options = options;
    this.#cpuMs = options.cpuMs ?? threadCpuMs;
  }

  /** Emits each new result as a line of JSON. Resolves when the signal aborts; rejects when the query fails. */
  async follow(user: User, query: URLSearchParams, signal: AbortSignal, report: (line: Buffer) => void): Promise<void> {
    if (signal.aborted) return;
    const key = JSON.stringify([user, query.toString()]);
    const live = this.#open.get(key) ?? this.#begin(key, user, query);
    const over = Promise.withResolvers<void>();
    const listener = { report, fail: over.reject };
    const leave = () => over.resolve();
    live.listeners.add(listener);
    signal.addEventListener('abort', leave, { once: true });
    if (live.last) report(live.last);
    try {
      await over.promise;
    } finally {
      signal.removeEventListener('abort', leave);
      live.listeners.delete(listener);
      if (live.listeners.size === 0) this.#close(key, live);
    }
  }

  #begin(key: string, user: User, query: URLSearchParams): LiveQuery {
    const live: LiveQuery = { listeners: new Set(), last: undefined, end: new AbortController() };
    this.#open.set(key, live);
    this.#respond(live, this.#options.responder(user, query)).catch((error: unknown) => {
      this.#close(key, live);
      for (const { fail } of live.listeners) fail(error);
    });
    return live;
  }

  #close(key: string, live: LiveQuery): void {
    if (this.#open.get(key) === live) this.#open.delete(key);
    live.end.abort(new Error('no clients are left'));
  }

  /** Ends only on an error or when the query's signal aborts. */
  async #respond(live: LiveQuery, request: (signal: AbortSignal) => Promise<object>): Promise<never> {
    const { store, clock } = this.#options;
    const { listeners, end } = live;
    let changed = new AbortController();
    const watch = store.watch('/registry/', store.revision, {
      onEvents: (events) => events.some(matters) && changed.abort(),
      onEnd: () => end.abort(serviceUnavailable('this node has loaded a new snapshot of the cluster state: retry the request')),
    });
    try {
      for (;;) {
        changed = new AbortController();
        const beforeMs = this.#cpuMs();
        const line = Buffer.from(`${JSON.stringify(await request(end.signal))}\n`);
        const restMs = Math.min(pauseMsMax, pauseFactor * (this.#cpuMs() - beforeMs));
        this.#pausedUntilMs = Math.max(this.#pausedUntilMs, clock.monotonicMs()) + restMs;
        if (!live.last?.equals(line)) for (const { report } of listeners) report(line);
        live.last = line;
        await delay(clock, intervalMsMin, end.signal);
        await delay(clock, pollIntervalMs, AbortSignal.any([end.signal, changed.signal])).catch(() =>
          end.signal.throwIfAborted(),
        );
        await delay(clock, Math.max(0, Math.min(pauseMsMax, this.#pausedUntilMs - clock.monotonicMs())), end.signal);
      }
    } finally {
      watch.cancel();
    }
  }
}

const matters = ({ record: { key } }: StoreEvent) => !minor.some((prefix) => key.startsWith(prefix));

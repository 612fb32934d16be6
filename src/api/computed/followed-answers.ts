/**
 * Questions with `watch=true`, which are answered again whenever the answer has changed. Who asks the same with the same rights shares the work, so ten
 * open pages cost as much as one. All of it together takes about a tenth of the thread's time at most.
 */
import { type Clock, delay } from '../../lib/clock.ts';
import { serviceUnavailable } from '../../machinery/status.ts';
import type { StoreEvent, StoreReader } from '../../store/types.ts';
import type { User } from '../requests/user.ts';

/** The least time between two answers to one question. */
const gapMs = 250;
/** Some answers change without a write, for example when a pod takes too long to start. */
const lookMs = 5_000;
/** The pause after an answer, as a multiple of the processor time that it took. */
const restFactor = 9;
/** Answers are never rarer than this. */
const restMsMax = 3_000;
/** They are many, and can wait for the next look. */
const minor = ['/registry/core/events/', '/registry/coordination.k8s.io/leases/'];

export interface FollowedOptions {
  store: StoreReader;
  clock: Clock;
  /** Milliseconds for which this thread has worked. */
  processorMs?: () => number;
  /** Gives what answers this question again and again. */
  answerer(user: User, query: URLSearchParams): (signal: AbortSignal) => Promise<object>;
}

interface Listener {
  tell(line: Buffer): void;
  fail(error: unknown): void;
}

interface Question {
  listeners: Set<Listener>;
  last: Buffer | undefined;
  end: AbortController;
}

export class FollowedAnswers {
  readonly #options: FollowedOptions;
  readonly #open = new Map<string, Question>();
  readonly #processorMs: () => number;
  /** No answer but the first ones of new questions is made earlier. */
  #restedAtMs = 0;

  constructor(options: FollowedOptions) {
    this.#options = options;
    this.#processorMs = options.processorMs ?? ownProcessorMs;
  }

  /** Tells each new answer as a line of JSON. Resolves when the signal aborts; rejects when there is no answer. */
  async follow(user: User, query: URLSearchParams, signal: AbortSignal, tell: (line: Buffer) => void): Promise<void> {
    if (signal.aborted) return;
    const key = JSON.stringify([user, query.toString()]);
    const question = this.#open.get(key) ?? this.#begin(key, user, query);
    const over = Promise.withResolvers<void>();
    const listener = { tell, fail: over.reject };
    const leave = () => over.resolve();
    question.listeners.add(listener);
    signal.addEventListener('abort', leave, { once: true });
    if (question.last) tell(question.last);
    try {
      await over.promise;
    } finally {
      signal.removeEventListener('abort', leave);
      question.listeners.delete(listener);
      if (question.listeners.size === 0) this.#close(key, question);
    }
  }

  #begin(key: string, user: User, query: URLSearchParams): Question {
    const question: Question = { listeners: new Set(), last: undefined, end: new AbortController() };
    this.#open.set(key, question);
    this.#answer(question, this.#options.answerer(user, query)).catch((error: unknown) => {
      this.#close(key, question);
      for (const { fail } of question.listeners) fail(error);
    });
    return question;
  }

  #close(key: string, question: Question): void {
    if (this.#open.get(key) === question) this.#open.delete(key);
    question.end.abort(new Error('no clients are left'));
  }

  /** Ends only by an error, or by the question's signal. */
  async #answer(question: Question, ask: (signal: AbortSignal) => Promise<object>): Promise<never> {
    const { store, clock } = this.#options;
    const { listeners, end } = question;
    let changed = new AbortController();
    const watch = store.watch('/registry/', store.revision, {
      onEvents: (events) => events.some(matters) && changed.abort(),
      onEnd: () => end.abort(serviceUnavailable('this node has loaded a new snapshot of the cluster state: retry the request')),
    });
    try {
      for (;;) {
        changed = new AbortController();
        const beforeMs = this.#processorMs();
        const line = Buffer.from(`${JSON.stringify(await ask(end.signal))}\n`);
        const restMs = Math.min(restMsMax, restFactor * (this.#processorMs() - beforeMs));
        this.#restedAtMs = Math.max(this.#restedAtMs, clock.monotonicMs()) + restMs;
        if (!question.last?.equals(line)) for (const { tell } of listeners) tell(line);
        question.last = line;
        await delay(clock, gapMs, end.signal);
        await delay(clock, lookMs, AbortSignal.any([end.signal, changed.signal])).catch(() => end.signal.throwIfAborted());
        await delay(clock, Math.max(0, Math.min(restMsMax, this.#restedAtMs - clock.monotonicMs())), end.signal);
      }
    } finally {
      watch.cancel();
    }
  }
}

const matters = ({ record: { key } }: StoreEvent) => !minor.some((prefix) => key.startsWith(prefix));

function ownProcessorMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1_000;
}

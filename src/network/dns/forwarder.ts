/** Forwards queries for external names to the host's DNS servers: chooses the servers, and how long to wait for each. */

import { BoundedMap } from '../../lib/collections/bounded-map.ts';
import type { Clock, Timer } from '../../lib/time/clock.ts';
import { Exchanges } from './exchanges.ts';
import { codeOf, codes, type Question, readQuestion } from './message.ts';

export interface ForwarderOptions {
  serversFor: (name: string) => Promise<readonly string[]>;
  clock: Clock;
  port?: number;
}

/** Then the query fails. Clients give up after 5 s. */
const deadlineMs = 4_000;
/** Then the query is repeated, also to the next server. With more than two servers that is sooner, so that each has its turn. */
const tryMs = 2_000;
/** Try the next server after these, as the host's resolver does. */
const refusals = new Set([codes.SERVFAIL, codes.NOTIMP, codes.REFUSED]);
/** Beyond this, the oldest query fails. The newest must not, or queries for a dead domain would crowd out all others. */
const waitingMax = 4_096;
const serversMax = 1_000;

/** `. NS`, which a working resolver answers at once. A query of a client proves nothing, since its domain may be dead. */
const probe = Buffer.from([0, 0, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 2, 0, 1]);
const probeQuestion = readQuestion(probe)!;

export class Forwarder {
  readonly #options: ForwarderOptions;
  readonly #exchanges: Exchanges;
  /** The servers that have missed a query, and have sent nothing since. One is down if it has missed the probe too. */
  readonly #silent = new BoundedMap<string, { isDown: boolean }>('silent upstreams', serversMax);
  /** Each ends a query, the oldest first. The discarded tables of a Set would keep ended queries alive, for a third more CPU time. */
  readonly #waiting: (() => void)[] = [];

  constructor(options: ForwarderOptions) {
    this.#options = options;
    this.#exchanges = new Exchanges(options.port ?? 53, (server) => this.#silent.delete(server));
  }

  /** The first answer to any try, with the id and question of the query; else the first refusal; else undefined. */
  async ask(query: Buffer, question: Question, { tcp = false } = {}): Promise<Buffer | undefined> {
    const { clock, serversFor } = this.#options;
    const servers = await serversFor(question.name);
    if (this.#waiting.length >= waitingMax) this.#waiting[0]!();

    const { promise, resolve } = Promise.withResolvers<Buffer | undefined>();
    const untried = [...servers];
    /** The servers that were asked, and have neither refused nor failed. */
    const open = new Set<string>();
    const cancels: (() => void)[] = [];
    const stepMs = Math.min(tryMs, deadlineMs / servers.length);
    const endMs = clock.monotonicMs() + deadlineMs;
    let refusal: Buffer | undefined;
    let timer: Timer | undefined;

    const end = (answer = refusal) => {
      this.#waiting.splice(this.#waiting.lastIndexOf(end), 1);
      timer?.cancel();
      for (const cancel of cancels) cancel();
      resolve(answer);
    };
    const send = (server: string) => {
      const done = (answer: Buffer | undefined) => {
        if (answer && !refusals.has(codeOf(answer))) return end(answer);
        refusal ??= answer;
        if (open.delete(server)) proceed();
      };
      open.add(server);
      cancels.push(this.#exchanges.start({ server, query, question, tcp, done }));
    };
    const proceed = () => {
      // A server that is down is asked too, which shows when it is back. But it delays no other.
      for (let server = untried.shift(); server; server = this.#isDown(server) ? untried.shift() : undefined) send(server);
      if (open.size === 0 || (refusal && [...open].every((server) => this.#isDown(server)))) return end();

      const leftMs = endMs - clock.monotonicMs();
      const isLast = leftMs < 1.5 * stepMs && untried.length === 0;
      timer?.cancel();
      timer = clock.setTimer(isLast ? leftMs : stepMs, () => {
        for (const server of open) this.#suspect(server);
        if (isLast) return end();
        for (const server of [...open]) send(server);
        proceed();
      });
    };

    this.#waiting.push(end);
    proceed();
    return promise;
  }

  close(): void {
    while (this.#waiting.length > 0) this.#waiting.at(-1)!();
    this.#exchanges.close();
  }

  #isDown(server: string): boolean {
    return this.#silent.get(server)?.isDown ?? false;
  }

  #suspect(server: string): void {
    this.#exchanges.renew(server);
    if (this.#silent.has(server)) return;

    const state = { isDown: false };
    this.#silent.set(server, state);
    const cancel = this.#exchanges.start({ server, query: probe, question: probeQuestion, tcp: false, done: () => {} });
    const timer = this.#options.clock.setTimer(tryMs, () => {
      cancel();
      state.isDown = true;
    });
    timer.unref?.();
  }
}

/** The writer's side of one copy's connection: what was sent, what has arrived, and how long the copy has owed an answer. */
import type { Clock } from '../../lib/clock.ts';
import { deferred } from '../../lib/deferred.ts';
import type { History } from './history.ts';
import type { Channel, FromCopy, ToCopy } from './messages.ts';

export type CopyChannel = Channel<ToCopy, FromCopy>;
type Welcome = Extract<FromCopy, { type: 'welcome' }>;
type Answer = Extract<FromCopy, { id: number }>;

/** Why a connection has ended: what the copy said, or nothing. */
export class LinkEnded extends Error {
  readonly code: string | undefined;

  constructor(code?: string) {
    super(`the connection to the replica was closed${code ? `: ${code}` : ''}`);
    this.code = code;
  }
}

export class CopyLink {
  readonly #channel: CopyChannel;
  readonly #clock: Clock;
  readonly #answers = new Map<number, { resolve(answer: Answer): void; reject(error: Error): void }>();
  /** The times since which the copy owes something, in the order in which it was asked: answers, and room for more. */
  readonly #owed = new Map<unknown, number>();
  readonly #welcome = deferred<Welcome>();
  #heardMs: number;
  #id = 0;
  #ended: LinkEnded | undefined;
  readonly #closed = deferred<LinkEnded>();
  /** The copy has everything that was sent to it and everything before. */
  isWhole = false;
  /** The last flush, by the writer's count, after which everything was on the copy's disk. */
  flushed = 0;
  /** The last history that was sent, and the last checkpoint that the replica has stored. */
  history: History | undefined;
  checkpoint = 0;

  constructor(channel: CopyChannel, clock: Clock) {
    this.#channel = channel;
    this.#clock = clock;
    this.#heardMs = clock.monotonicMs();
    // Nobody may wait for it.
    this.#welcome.promise.catch(() => undefined);
    void this.#read().then((error) => this.#end(error));
  }

  /** Resolves when the connection has ended. */
  get ended(): Promise<LinkEnded> {
    return this.#closed.promise;
  }

  get isOpen(): boolean {
    return this.#ended === undefined;
  }

  /** Whether something is expected of it. */
  get isOwing(): boolean {
    return this.#owed.size > 0;
  }

  /** How long it owes something and has said nothing; 0 when nothing is expected of it. */
  get silentMs(): number {
    return Math.min(this.owedMs, this.#clock.monotonicMs() - this.#heardMs);
  }

  /** How long it owes what it owes longest. */
  get owedMs(): number {
    const [sinceMs] = this.#owed.values();
    return sinceMs === undefined ? 0 : this.#clock.monotonicMs() - sinceMs;
  }

  greet(hello: Extract<ToCopy, { type: 'hello' }>): Promise<Welcome> {
    this.#channel.send(hello);
    return this.#expect(hello, this.#welcome.promise);
  }

  send(message: ToCopy): void {
    if (this.isOpen) this.#channel.send(message);
  }

  /** Rejects with LinkEnded, or with what the copy's disk says. */
  ask(message: (id: number) => ToCopy): Promise<Answer> {
    if (this.#ended) return Promise.reject(this.#ended);
    const id = ++this.#id;
    const answered = new Promise<Answer>((resolve, reject) => this.#answers.set(id, { resolve, reject }));
    this.#channel.send(message(id));
    return this.#expect(id, answered);
  }

  /** Resolves when there is room for more to send, or the connection has ended. */
  drained(): Promise<void> {
    return this.#expect({}, this.#channel.drained());
  }

  close(): void {
    this.#end(new LinkEnded());
  }

  async #expect<T>(what: unknown, answered: Promise<T>): Promise<T> {
    this.#owed.set(what, this.#clock.monotonicMs());
    try {
      return await answered;
    } finally {
      this.#owed.delete(what);
    }
  }

  async #read(): Promise<LinkEnded> {
    try {
      for await (const message of this.#channel.received) {
        this.#heardMs = this.#clock.monotonicMs();
        if (message.type === 'welcome') this.#welcome.resolve(message);
        else if (message.type === 'failed' && message.id === 0) return new LinkEnded(message.code);
        else if (message.type !== 'here') this.#answer(message);
      }
    } catch {
      // However it has ended, the next connection finds out what the copy has.
    }
    return new LinkEnded();
  }

  #answer(answer: Answer): void {
    const waiting = this.#answers.get(answer.id);
    this.#answers.delete(answer.id);
    if (answer.type !== 'failed') waiting?.resolve(answer);
    else waiting?.reject(Object.assign(new Error(`the replica's disk returned ${answer.code}`), { code: answer.code }));
  }

  #end(error: LinkEnded): void {
    if (this.#ended) return;
    this.#ended = error;
    this.isWhole = false;
    this.#channel.close();
    this.#welcome.reject(error);
    for (const { reject } of this.#answers.values()) reject(error);
    this.#answers.clear();
    this.#closed.resolve(error);
  }
}

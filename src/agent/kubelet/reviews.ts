/** Asks the API whose a token is and who may do what, and keeps its answers for a while. */
import { createHash } from 'node:crypto';
import type { Clock } from '../../lib/clock.ts';
import { fingerprintOf } from '../../machinery/access/credentials.ts';
import type { Client } from '../../machinery/client/client.ts';
import { subjectAccessReviews, tokenReviews } from '../../machinery/resources.ts';
import type { TokenReview } from '../../machinery/types.ts';
import type { Right } from './rights.ts';

export type ReviewedUser = NonNullable<NonNullable<TokenReview['status']>['user']>;

/** A review is kept as long as a kubelet trusts a token. Scrapes go on for that time without the API. */
const keptMs = 120_000;
/** Whoever gets a right that was missing need not wait long for it. */
const refusalKeptMs = 10_000;
/** Whoever has a client certificate loses all rights at once when it is revoked. */
export const certificateKeptMs = 300;
/** Answers that are kept. The oldest are asked for again. */
const keptMax = 1_000;

interface Kept {
  answer: Promise<unknown>;
  endMs: number;
}

export class Reviews {
  readonly #client: Pick<Client, 'create'>;
  readonly #nodeName: string;
  readonly #clock: Clock;
  /** Oldest first. */
  readonly #kept = new Map<string, Kept>();

  constructor(options: { client: Pick<Client, 'create'>; nodeName: string; clock: Clock }) {
    this.#client = options.client;
    this.#nodeName = options.nodeName;
    this.#clock = options.clock;
  }

  /** Undefined for a token that the API does not know. Rejects when it does not answer. */
  userOf(token: string): Promise<ReviewedUser | undefined> {
    return this.#remembered(['token', createHash('sha256').update(token).digest('hex')], async () => {
      const { status } = await this.#client.create(tokenReviews, { metadata: {}, spec: { token } });
      return status?.authenticated ? status.user : undefined;
    });
  }

  async mayUse(user: ReviewedUser, { verb, subresources }: Right): Promise<boolean> {
    for (const subresource of subresources) if (await this.#may(user, verb, subresource)) return true;
    return false;
  }

  #may({ username, uid, groups, extra }: ReviewedUser, verb: string, subresource: string): Promise<boolean | undefined> {
    const ask = async () => {
      const resourceAttributes = { verb, version: 'v1', resource: 'nodes', subresource, name: this.#nodeName };
      const spec = { user: username, uid, groups, extra, resourceAttributes };
      const { status } = await this.#client.create(subjectAccessReviews, { metadata: {}, spec });
      return status?.allowed || undefined;
    };
    const question = ['right', username, uid, groups, extra, verb, subresource];
    return this.#remembered(question, ask, fingerprintOf({ extra }) === undefined ? undefined : certificateKeptMs);
  }

  /** Whoever asks the same meanwhile shares the answer; undefined is a refusal. */
  #remembered<T>(question: unknown[], ask: () => Promise<T | undefined>, ms?: number): Promise<T | undefined> {
    const key = JSON.stringify(question);
    const known = this.#kept.get(key);
    if (known && known.endMs > this.#clock.monotonicMs()) return known.answer as Promise<T | undefined>;
    const kept: Kept = { answer: Promise.resolve(), endMs: Number.POSITIVE_INFINITY };
    const forget = () => this.#kept.get(key) === kept && this.#kept.delete(key);
    const answer = ask();
    kept.answer = answer;
    answer.then((value) => {
      kept.endMs = this.#clock.monotonicMs() + (ms ?? (value === undefined ? refusalKeptMs : keptMs));
    }, forget);
    this.#kept.delete(key);
    this.#kept.set(key, kept);
    for (const oldest of this.#kept.keys()) {
      if (this.#kept.size <= keptMax) break;
      this.#kept.delete(oldest);
    }
    return answer;
  }
}

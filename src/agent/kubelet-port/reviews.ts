/** Authenticates tokens and authorizes requests through the API, and caches the results. */
import { createHash } from 'node:crypto';
import type { Clock } from '../../lib/time/clock.ts';
import { isRevocable } from '../../machinery/access/credentials.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { TokenReview } from '../../machinery/kinds/types.ts';
import { subjectAccessReviews, tokenReviews } from '../../machinery/resources/resources.ts';
import type { Permission } from './permissions.ts';

export type ReviewedUser = NonNullable<NonNullable<TokenReview['status']>['user']>;

/** The kubelet's token cache TTL. Scrapes continue for this long without the API. */
const keptMs = 120_000;
/** Short, so that a newly granted permission takes effect soon. */
const refusalKeptMs = 10_000;
/** Short, so that a revoked certificate or token loses all permissions at once. */
export const revocableKeptMs = 300;
/** Cache size. The oldest entries are evicted. */
const keptMax = 1_000;

interface Kept {
  review: Promise<unknown>;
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

  /** Undefined for an unknown token. Rejects if the API is unreachable. */
  userOf(token: string): Promise<ReviewedUser | undefined> {
    return this.#remembered(['token', createHash('sha256').update(token).digest('hex')], async () => {
      const { status } = await this.#client.create(tokenReviews, { metadata: {}, spec: { token } });
      return status?.authenticated ? status.user : undefined;
    });
  }

  async mayUse(user: ReviewedUser, { verb, subresources }: Permission): Promise<boolean> {
    for (const subresource of subresources) if (await this.#may(user, verb, subresource)) return true;
    return false;
  }

  #may({ username, uid, groups, extra }: ReviewedUser, verb: string, subresource: string): Promise<boolean | undefined> {
    const request = async () => {
      const resourceAttributes = { verb, version: 'v1', resource: 'nodes', subresource, name: this.#nodeName };
      const spec = { user: username, uid, groups, extra, resourceAttributes };
      const { status } = await this.#client.create(subjectAccessReviews, { metadata: {}, spec });
      return status?.allowed || undefined;
    };
    const encodeRequest = ['right', username, uid, groups, extra, verb, subresource];
    return this.#remembered(encodeRequest, request, isRevocable({ extra }) ? revocableKeptMs : undefined);
  }

  /** Concurrent identical reviews share one result; undefined is a denial. */
  #remembered<T>(query: unknown[], request: () => Promise<T | undefined>, ms?: number): Promise<T | undefined> {
    const key = JSON.stringify(query);
    const known = this.#kept.get(key);
    if (known && known.endMs > this.#clock.monotonicMs()) return known.review as Promise<T | undefined>;
    const kept: Kept = { review: Promise.resolve(), endMs: Number.POSITIVE_INFINITY };
    const forget = () => this.#kept.get(key) === kept && this.#kept.delete(key);
    const response = request();
    kept.review = response;
    response.then((value) => {
      kept.endMs = this.#clock.monotonicMs() + (ms ?? (value === undefined ? refusalKeptMs : keptMs));
    }, forget);
    this.#kept.delete(key);
    this.#kept.set(key, kept);
    for (const oldest of this.#kept.keys()) {
      if (this.#kept.size <= keptMax) break;
      this.#kept.delete(oldest);
    }
    return response;
  }
}

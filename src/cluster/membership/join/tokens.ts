/** Lists and revokes join tokens, and deletes them some time after they have expired. */

import { NodeError } from '../../../lib/node-error.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import { isInFuture } from '../../../lib/time/stored-time.ts';
import { type TokenRecord, tokenRecords } from '../../../records/cluster-records.ts';
import type { TokenView } from '../../../rpc/messages/membership.ts';
import type { ClusterStore, StoreReader } from '../../../store/types.ts';

/** The clock of the member that checks a token decides. The leader's clock may be ahead of it by at most this. */
const expiredKeptMs = 3_600_000;
/** Expired tokens that one transaction deletes. The next round deletes the others. */
const deletedAtOnceMax = 128;

/** Also true for a token issued in the future: a wrong clock made it, and it would last too long. */
export function isExpired({ expiresMs, ttlMs }: TokenRecord, nowMs: number): boolean {
  return expiresMs < nowMs || isInFuture(expiresMs - ttlMs, nowMs);
}

export function listTokens(store: StoreReader, nowMs: number): TokenView[] {
  return tokenRecords.list(store).map((token) => {
    const { id, expiresMs, nodesLeft } = token;
    return { id, expiresMs, expired: isExpired(token, nowMs), ...(nodesLeft === undefined ? {} : { nodesLeft }) };
  });
}

/** Throws NodeError 'InvalidToken' when there is no token with this ID. */
export async function revokeToken(store: ClusterStore, id: string, signal?: AbortSignal): Promise<void> {
  await store.barrier(signal);
  const token = tokenRecords.at(id);
  if (!token.get(store)) throw new NodeError('InvalidToken', `join token ${id} not found; see: kontiki token list`);
  await store.write({ conditions: [], operations: [token.delete()] }, signal);
}

/** Deletes the tokens that it has seen expired for an hour on the monotonic clock, so that a briefly wrong wall clock deletes none. */
export class TokenCleaner {
  readonly #store: ClusterStore;
  readonly #clock: Clock;
  /** By token ID. */
  #expiredSinceMs = new Map<string, number>();

  constructor(store: ClusterStore, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  /** Returns how many were deleted. */
  async deleteExpired(signal: AbortSignal): Promise<number> {
    const nowMs = this.#clock.monotonicMs();
    const expired = tokenRecords.list(this.#store).filter((token) => isExpired(token, this.#clock.wallMs()));
    this.#expiredSinceMs = new Map(expired.map(({ id }) => [id, this.#expiredSinceMs.get(id) ?? nowMs]));
    const due = [...this.#expiredSinceMs].filter(([, sinceMs]) => nowMs - sinceMs >= expiredKeptMs);
    const operations = due.slice(0, deletedAtOnceMax).map(([id]) => tokenRecords.at(id).delete());
    if (operations.length > 0) await this.#store.write({ conditions: [], operations }, signal);
    return operations.length;
  }
}

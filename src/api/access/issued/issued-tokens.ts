/** Records, lists and revokes the tokens that users have made. */
import { KeyedMutex } from '../../../lib/async/keyed-mutex.ts';
import type { Random } from '../../../lib/random.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import { SettledClock } from '../../../lib/time/settled-clock.ts';
import { tokenRecordOf } from '../../../machinery/access/credentials.ts';
import { isMadeBy } from '../../../machinery/access/user-access.ts';
import type { KubeObject } from '../../../machinery/kinds/types.ts';
import { sameJson } from '../../../machinery/values/same-json.ts';
import { failure } from '../../../machinery/values/status.ts';
import type { ClusterStore, Operation, StoreReader } from '../../../store/types.ts';
import { storedObject } from '../../objects/lookups.ts';
import { newUid } from '../../objects/object-metadata.ts';
import type { User } from '../../requests/user.ts';
import { byNamespace, makersOf, ownerOf } from './makers.ts';
import {
  deleteRecord,
  type IssuedRecord,
  issuedKey,
  issuedRecords,
  type ObjectReference,
  ownerGroup,
  putRecord,
  recordIdFrom,
  revocationKey,
  type SharedRecord,
  type SingleRecord,
  type StoredRecord,
} from './records.ts';

/** Further tokens of an owner share a record, one for each chain of makers. */
export const singlesMax = 100;
/** A token that would need a further shared record gets 429. */
export const sharedMax = 50;
/** A shared record names this many accounts. It covers the others, too. */
export const accountsMax = 20;
/** A shared record outlasts its tokens by up to this, so that it is rarely written. */
const sharedSlackMs = 3_600_000;
/** Attempts of a write while other nodes change the same records. Then it gets 429. */
const attemptsMax = 8;
/** Records deleted in one transaction. Further ones go with the next. */
const deletedMax = 100;
const sweepIntervalMs = 60_000;

/** Knows the keys whose signatures are accepted. */
interface SigningKeys {
  publicKey(id: string): object | undefined;
}

type NewToken = Pick<SingleRecord, 'account' | 'bound' | 'untilMs' | 'keyId'>;

export class IssuedTokens {
  readonly #store: ClusterStore;
  readonly #keys: SigningKeys;
  readonly #clock: Clock;
  readonly #settled: SettledClock;
  readonly #random: Random;
  /** By owner. Concurrent requests would all find room below the limit. */
  readonly #writing = new KeyedMutex();
  #sweptMs = Number.NEGATIVE_INFINITY;

  constructor(options: { store: ClusterStore; keys: SigningKeys; clock: Clock; random: Random }) {
    this.#store = options.store;
    this.#keys = options.keys;
    this.#clock = options.clock;
    this.#settled = new SettledClock(options.clock);
    this.#random = options.random;
  }

  /** Returns the ID of the token's record; undefined if it needs none. Rejects with StatusError 401, 403 or 429. */
  async add(user: User, token: NewToken, signal?: AbortSignal): Promise<string | undefined> {
    const { madeBy } = makersOf(this.#store, user);
    if (madeBy.length > 0) return this.#writing.run(ownerOf(madeBy), () => this.#write(user, token, signal));

    // A controller fills a Secret for the user who created it.
    const id = token.bound?.resource === 'core/secrets' ? recordIdFrom(token.bound.uid) : undefined;
    return id !== undefined && this.has(id) ? id : undefined;
  }

  has(id: string): boolean {
    return this.#store.get(issuedKey(id)) !== undefined;
  }

  /** Whether the user's token was revoked, or has a record that this node has not seen yet. */
  refuses(user: Pick<User, 'extra'>): boolean {
    const id = tokenRecordOf(user);
    return id !== undefined && !this.has(id);
  }

  /** The records whose tokens may be valid. */
  live(): IssuedRecord[] {
    const nowMs = this.#clock.wallMs();
    return issuedRecords(this.#store)
      .map(({ record }) => record)
      .filter((record) => !this.#hasEnded(record, nowMs) && ('object' in record || this.#keys.publicKey(record.keyId)));
  }

  /**
   * Also revokes those that have expired by this clock. An object's record stays until that is deleted, or it would escape the
   * list. Reads again after each write, since tokens can make further ones.
   */
  async revokeMadeBy(name: string, signal: AbortSignal): Promise<void> {
    const notice = { type: 'put', key: revocationKey, value: Buffer.from(name) } as const;
    const stays = (record: IssuedRecord) => {
      const object = 'object' in record ? referredObject(this.#store, record.object) : undefined;
      return object !== undefined && !object.metadata.deletionTimestamp;
    };
    const left = () => issuedRecords(this.#store).filter(({ record }) => isMadeBy(record, name) && !stays(record));
    await this.#store.barrier(signal);
    do {
      const deletions = left()
        .slice(0, deletedMax)
        .map(({ id }) => deleteRecord(id));
      await this.#store.write({ conditions: [], operations: [...deletions, notice] }, signal);
    } while (left().length > 0);
  }

  async #write(user: User, token: NewToken, signal: AbortSignal | undefined): Promise<string> {
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      signal?.throwIfAborted();
      const { madeBy, conditions } = makersOf(this.#store, user);
      const swept = this.#ended();
      const { id, record, modRevision, isStored } = this.#plan(madeBy, token, swept);
      if (isStored && swept.length === 0) return id;

      const own = [...swept, { id, modRevision }].map((one) => ({ key: issuedKey(one.id), modRevision: one.modRevision }));
      const operations: Operation[] = [putRecord(id, record), ...swept.map((one) => deleteRecord(one.id))];
      if ((await this.#store.write({ conditions: [...conditions, ...own], operations }, signal)).ok) return id;
    }
    throw failure(429, 'TooManyRequests', 'too many concurrent token requests: try again', { retryAfterSeconds: 1 });
  }

  #plan(madeBy: string[], token: NewToken, swept: readonly StoredRecord[]): StoredRecord & { isStored?: boolean } {
    const owner = ownerOf(madeBy);
    const group = ownerGroup(owner);
    const own = issuedRecords(this.#store, group).filter(({ id }) => !swept.some((one) => one.id === id));
    const fresh = { id: recordIdFrom(group + newUid(this.#random).slice(group.length)), modRevision: 0 };
    const madeMs = this.#clock.wallMs();
    if (own.filter(({ record }) => record.type === 'token').length < singlesMax)
      return { ...fresh, record: { type: 'token', madeBy, madeMs, ...token } };

    const chain = byNamespace(madeBy);
    const shared = own.filter((one): one is StoredRecord & { record: SharedRecord } => one.record.type === 'tokens');
    const found = shared.find(({ record }) => sameJson(record.madeBy, chain));
    if (!found && shared.length >= sharedMax)
      throw failure(429, 'TooManyRequests', `${owner} has too many valid tokens; see: kontiki access list --issued`);

    const { accounts: named = [], untilMs: coveredMs = 0, keyId } = found?.record ?? {};
    const accounts = [...new Set([...named, `${token.account.namespace}/${token.account.name}`])].slice(0, accountsMax);
    const untilMs = token.untilMs > coveredMs ? token.untilMs + sharedSlackMs : coveredMs;
    const isStored = untilMs === coveredMs && accounts.length === named.length && keyId === token.keyId;
    const record: SharedRecord = { type: 'tokens', madeBy: chain, madeMs, untilMs, keyId: token.keyId, accounts };
    return { ...(found ?? fresh), record, isStored };
  }

  /** The records to delete with the next write. */
  #ended(): StoredRecord[] {
    if (this.#clock.monotonicMs() - this.#sweptMs < sweepIntervalMs) return [];
    const nowMs = this.#settled.wallMs();
    const ended = issuedRecords(this.#store).filter(({ record }) => this.#hasEnded(record, nowMs));
    if (ended.length <= deletedMax) this.#sweptMs = this.#clock.monotonicMs();
    return ended.slice(0, deletedMax);
  }

  #hasEnded(record: IssuedRecord, nowMs: number): boolean {
    const isGone = (needed?: ObjectReference) => needed !== undefined && !referredObject(this.#store, needed);
    if ('object' in record) return isGone(record.object);
    return record.untilMs <= nowMs || (record.type === 'token' && (isGone(record.account) || isGone(record.bound)));
  }
}

/** Undefined also if another object has its name now. */
export function referredObject<T extends KubeObject>(store: StoreReader, reference: ObjectReference): T | undefined {
  const { resource, namespace, name, uid } = reference;
  const object = storedObject<T>(store, resource, namespace ? `${namespace}/${name}` : name);
  return object?.metadata.uid === uid ? object : undefined;
}

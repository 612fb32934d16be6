/**
 * Dashboard sessions. The browser holds a random secret in a cookie. The store maps its hash to an identity, so every node
 * accepts the session and it can be revoked. A one-time code opens a new session: `kontiki ui` prints one in its link, and an
 * open dashboard holds one to fail over to another node.
 */
import { createHash, randomBytes } from 'node:crypto';
import { decodeJson } from '../../../lib/text/bytes.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import { SettledClock } from '../../../lib/time/settled-clock.ts';
import { isInFuture } from '../../../lib/time/stored-time.ts';
import { accountableUser } from '../../../machinery/access/user-slots.ts';
import { countedSize } from '../../../store/counted-size.ts';
import type { ClusterStore, Operation } from '../../../store/types.ts';
import { objectOf } from '../../objects/stored-objects.ts';
import type { User } from '../../requests/user.ts';
import { cookiePrefix, idleMsMax } from '../page-request.ts';

export const pagePrefix = '/kontiki/page/';
const sessionPrefix = `${pagePrefix}sessions/`;
const codePrefix = `${pagePrefix}codes/`;
const day = 86_400_000;
/** Maximum lifetime of a session without a token. A token has its own expiry. */
const lifeMsMax = 30 * day;
/** Lifetime of a code. The link from `kontiki ui` is for immediate use, and an open dashboard renews its code sooner. */
const codeMs = 15 * 60_000;
/** Minimum interval between writes of the last-use time. */
const renewalMs = 3_600_000;
/** Maximum number of expired sessions and codes deleted when a new one is created. */
const sweptMax = 100;
/** No quota counts sessions and codes. When those of one user exceed this, the least recently used ones end. */
const userBytesMax = 512 * 1024;

/** A token, verified on each request, or a user authenticated by certificate. */
export type Identity = { token: string; refreshToken?: string } | { user: User; untilMs?: number };

interface SessionRecord {
  /** The user name, so that all sessions of a user can be ended. */
  name: string;
  identity: Identity;
  madeMs: number;
  usedMs: number;
}

export class DashboardSessions {
  readonly #store: ClusterStore;
  readonly #clock: Clock;
  readonly #settled: SettledClock;

  constructor(options: { store: ClusterStore; clock: Clock }) {
    this.#store = options.store;
    this.#clock = options.clock;
    this.#settled = new SettledClock(options.clock);
  }

  /** Unique per cluster. */
  get cookieName(): string {
    const record = this.#store.local.get('/registry/core/namespaces/kube-system');
    return `${cookiePrefix}${record ? objectOf(record).metadata.uid?.slice(0, 8) : 'new'}`;
  }

  /** Returns the session's secret. `name` is that of the identity's user. */
  async open(name: string, identity: Identity, signal: AbortSignal): Promise<string> {
    const { secret, operation } = this.#made(sessionPrefix, name, identity);
    await this.#store.write({ conditions: [], operations: [operation, ...this.#sweep(name)] }, signal);
    return secret;
  }

  /** Issues a one-time code for a new session. */
  async issueCode(name: string, identity: Identity, signal: AbortSignal): Promise<string> {
    const { secret, operation } = this.#made(codePrefix, name, identity);
    await this.#store.write({ conditions: [], operations: [operation, ...this.#sweep(name)] }, signal);
    return secret;
  }

  /** Opens a code's session and returns its secret. Undefined when the code is unknown, used or expired. */
  async redeem(code: string, signal: AbortSignal): Promise<string | undefined> {
    const found = await this.#find(codePrefix, code, signal);
    if (!found) return undefined;
    const { record, key, modRevision } = found;
    const { secret, operation } = this.#made(sessionPrefix, record.name, record.identity);
    const { ok } = await this.#store.write(
      { conditions: [{ key, modRevision }], operations: [{ type: 'delete', key }, operation] },
      signal,
    );
    return ok ? secret : undefined;
  }

  /** Undefined when the session is unknown or expired. `latest` makes the read linearizable. */
  async identityOf(secret: string, signal: AbortSignal, latest = false): Promise<Identity | undefined> {
    if (latest) await this.#store.barrier(signal);
    return (await this.#find(sessionPrefix, secret, signal))?.record.identity;
  }

  /** Records that the session is in use. */
  async renew(secret: string, signal: AbortSignal): Promise<void> {
    const found = await this.#find(sessionPrefix, secret, signal);
    const nowMs = this.#clock.wallMs();
    if (!found || nowMs - found.record.usedMs < renewalMs) return;
    const { key, modRevision, record } = found;
    // A concurrent renewal or sign-out wins; no retry is needed.
    const operation = put(key, { ...record, usedMs: nowMs });
    await this.#store.write({ conditions: [{ key, modRevision }], operations: [operation] }, signal);
  }

  /** Gives the session new tokens, if it still exists. */
  async replace(secret: string, identity: Identity, signal: AbortSignal): Promise<void> {
    const found = await this.#find(sessionPrefix, secret, signal);
    if (!found) return;
    const { key, modRevision, record } = found;
    await this.#store.write({ conditions: [{ key, modRevision }], operations: [put(key, { ...record, identity })] }, signal);
  }

  async end(secret: string, signal: AbortSignal): Promise<void> {
    await this.#store.write({ conditions: [], operations: [{ type: 'delete', key: keyOf(sessionPrefix, secret) }] }, signal);
  }

  /** Deletes a user's sessions and unused codes. Returns the number of sessions. */
  async endAll(name: string, signal: AbortSignal): Promise<number> {
    await this.#store.barrier(signal);
    const keys = this.#store
      .list(pagePrefix)
      .records.filter(({ value }) => decodeJson<SessionRecord>(value).name === name)
      .map(({ key }) => key);
    for (let from = 0; from < keys.length; from += sweptMax) {
      const operations = keys.slice(from, from + sweptMax).map((key): Operation => ({ type: 'delete', key }));
      await this.#store.write({ conditions: [], operations }, signal);
    }
    return keys.filter((key) => key.startsWith(sessionPrefix)).length;
  }

  #made(prefix: string, name: string, identity: Identity): { secret: string; operation: Operation } {
    const secret = randomBytes(32).toString('base64url');
    const nowMs = this.#clock.wallMs();
    return { secret, operation: put(keyOf(prefix, secret), { name, identity, madeMs: nowMs, usedMs: nowMs }) };
  }

  /** An unknown secret is looked up again after a read barrier. */
  async #find(prefix: string, secret: string, signal: AbortSignal): Promise<Found | undefined> {
    const key = keyOf(prefix, secret);
    if (!this.#store.get(key)) await this.#store.barrier(signal);
    const stored = this.#store.get(key);
    const record = stored && decodeJson<SessionRecord>(stored.value);
    const nowMs = this.#clock.wallMs();
    // A future timestamp comes from a skewed clock and would extend the session.
    if (!record || isInFuture(record.usedMs, nowMs) || hasEnded(key, record, nowMs)) return undefined;
    return { key, modRevision: stored.modRevision, record };
  }

  /** Deletes what has expired, and what `name` has too much. */
  #sweep(name: string): Operation[] {
    const nowMs = this.#settled.wallMs();
    const newestFirst = this.#store.list(pagePrefix).records.toSorted((a, b) => b.modRevision - a.modRevision);

    let userBytes = 0;
    const ended = newestFirst.filter((stored) => {
      const record = decodeJson<SessionRecord>(stored.value);
      if (hasEnded(stored.key, record, nowMs)) return true;
      if (accountableUser(record.name) !== accountableUser(name)) return false;

      userBytes += countedSize(stored);
      return userBytes > userBytesMax;
    });
    return ended.slice(0, sweptMax).map(({ key }) => ({ type: 'delete', key }));
  }
}

interface Found {
  key: string;
  modRevision: number;
  record: SessionRecord;
}

function hasEnded(key: string, { identity, madeMs, usedMs }: SessionRecord, nowMs: number): boolean {
  if (key.startsWith(codePrefix)) return nowMs - madeMs > codeMs;
  const untilMs = 'token' in identity ? Number.POSITIVE_INFINITY : (identity.untilMs ?? madeMs + lifeMsMax);
  return nowMs - usedMs > idleMsMax || nowMs > untilMs;
}

/** Hashed, so that reading the store does not allow signing in. */
const keyOf = (prefix: string, secret: string) => `${prefix}${createHash('sha256').update(secret).digest('hex')}`;

function put(key: string, record: SessionRecord): Operation {
  return { type: 'put', key, value: Buffer.from(JSON.stringify(record)) };
}

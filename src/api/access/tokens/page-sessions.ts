/**
 * Dashboard sessions. The browser holds a random secret in a cookie. The store maps its hash to an identity, so every node
 * accepts the session and it can be revoked. A one-time code opens a new session: `kontiki ui` prints one in its link, and an
 * open dashboard holds one to fail over to another node. Such codes and their sessions belong to the first session's sign-in,
 * and end with it.
 */
import { hash, randomBytes } from 'node:crypto';
import { decodeJson } from '../../../lib/text/bytes.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import { SettledClock } from '../../../lib/time/settled-clock.ts';
import { isInFuture } from '../../../lib/time/stored-time.ts';
import { accountableUser } from '../../../machinery/access/user-slots.ts';
import { countedSize } from '../../../store/counted-size.ts';
import type { ClusterStore, Operation } from '../../../store/types.ts';
import { objectOf } from '../../objects/stored-objects.ts';
import type { User } from '../../requests/user.ts';
import type { OpenRequest } from '../issued/guard.ts';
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
  /** The key of the first session of its sign-in. Missing: it is the first. */
  root?: string | undefined;
}

/** What all sessions of one sign-in share. Neither value gives access. */
export interface SignInKeys {
  /** Ends the sign-in, also after the browser has dropped its cookie. */
  id: string;
  /** Encrypts the unsaved text that the dashboard takes to another node. */
  handoverKey: string;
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

  /** Issues a one-time code for a new sign-in. */
  async issueCode(name: string, identity: Identity, signal: AbortSignal): Promise<string> {
    const { secret, operation } = this.#made(codePrefix, name, identity);
    await this.#store.write({ conditions: [], operations: [operation, ...this.#sweep(name)] }, signal);
    return secret;
  }

  /** Issues a one-time code for a further session of this one's sign-in. Undefined when the session has ended or just changed. */
  async issueSpareCode(session: string, signal: AbortSignal): Promise<string | undefined> {
    const found = await this.#find(sessionPrefix, session, signal);
    if (!found) return undefined;

    const { key, modRevision, record } = found;
    const { secret, operation } = this.#made(codePrefix, record.name, record.identity, record.root ?? key);
    const operations = [operation, ...this.#sweep(record.name)];
    const { ok } = await this.#store.write({ conditions: [{ key, modRevision }], operations }, signal);
    return ok ? secret : undefined;
  }

  /** From this node's state, so it needs no quorum. Undefined when the session is unknown. */
  signInOf(secret: string): SignInKeys | undefined {
    const stored = this.#store.local.get(keyOf(sessionPrefix, secret));
    return stored && keysOf(stored.key, decodeJson(stored.value));
  }

  userNameOf(secret: string): string | undefined {
    const stored = this.#store.local.get(keyOf(sessionPrefix, secret));
    return stored && decodeJson<{ name: string }>(stored.value).name;
  }

  /** Opens a code's session and returns its secret. Undefined when the code is unknown, used or expired. */
  async redeem(code: string, signal: AbortSignal): Promise<string | undefined> {
    const found = await this.#find(codePrefix, code, signal);
    if (!found) return undefined;
    const { record, key, modRevision } = found;
    const { secret, operation } = this.#made(sessionPrefix, record.name, record.identity, record.root);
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

  /** Records that the session is in use. False if that was not due. */
  async renew(secret: string, signal: AbortSignal): Promise<boolean> {
    const found = await this.#find(sessionPrefix, secret, signal);
    const nowMs = this.#clock.wallMs();
    if (!found || nowMs - found.record.usedMs < renewalMs) return false;
    const { key, modRevision, record } = found;
    // A concurrent renewal or sign-out wins; no retry is needed.
    const operation = put(key, { ...record, usedMs: nowMs });
    return (await this.#store.write({ conditions: [{ key, modRevision }], operations: [operation] }, signal)).ok;
  }

  /** Gives the session new tokens, if it still exists. */
  async replace(secret: string, identity: Identity, signal: AbortSignal): Promise<void> {
    const found = await this.#find(sessionPrefix, secret, signal);
    if (!found) return;
    const { key, modRevision, record } = found;
    await this.#store.write({ conditions: [{ key, modRevision }], operations: [put(key, { ...record, identity })] }, signal);
  }

  /** A shell or a watch is authenticated only once, so it would outlive a sign-out. */
  closeWithSession(secret: string, socket: Omit<OpenRequest, 'destroyed'>): void {
    const { local } = this.#store;
    const key = keyOf(sessionPrefix, secret);
    const watch = local.watch(key, local.revision, {
      onEvents: (events) => events.some(({ type }) => type === 'delete') && socket.destroy(),
      // A snapshot may have ended the session.
      onEnd: () => socket.destroy(),
    });
    socket.once('close', () => watch.cancel());
  }

  /** Deletes the sessions and unused codes of these sign-ins. Returns the number of sessions. */
  end(ids: readonly string[], signal: AbortSignal): Promise<number> {
    return this.#delete((key, record) => ids.includes(keysOf(key, record).id), signal);
  }

  /** Deletes a user's sessions and unused codes. Returns the number of sessions. */
  endAll(name: string, signal: AbortSignal): Promise<number> {
    return this.#delete((_, record) => record.name === name, signal);
  }

  /** Reads again after each write, since a code may have been issued or redeemed meanwhile. */
  async #delete(matches: (key: string, record: SessionRecord) => boolean, signal: AbortSignal): Promise<number> {
    await this.#store.barrier(signal);

    let sessions = 0;
    for (;;) {
      const found = this.#store.list(pagePrefix).records.filter(({ key, value }) => matches(key, decodeJson(value)));
      if (found.length === 0) return sessions;

      const operations = found.slice(0, sweptMax).map(({ key }) => ({ type: 'delete' as const, key }));
      await this.#store.write({ conditions: [], operations }, signal);
      sessions += operations.filter(({ key }) => key.startsWith(sessionPrefix)).length;
    }
  }

  #made(prefix: string, name: string, identity: Identity, root?: string): { secret: string; operation: Operation } {
    const secret = randomBytes(32).toString('base64url');
    const nowMs = this.#clock.wallMs();
    return { secret, operation: put(keyOf(prefix, secret), { name, identity, madeMs: nowMs, usedMs: nowMs, root }) };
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
const keyOf = (prefix: string, secret: string) => `${prefix}${hash('sha256', secret)}`;

function keysOf(key: string, { root = key }: SessionRecord): SignInKeys {
  return { id: hash('sha256', `id ${root}`), handoverKey: hash('sha256', `handover ${root}`, 'base64') };
}

function put(key: string, record: SessionRecord): Operation {
  return { type: 'put', key, value: Buffer.from(JSON.stringify(record)) };
}

/** Dashboard sign-in and sign-out: `/ui/session` and `/ui/codes`. Its other requests go to the regular API. */

import type { TLSSocket } from 'node:tls';
import { tryParse } from '../../lib/collections/json.ts';
import { type Clock, delay, timeoutSignal } from '../../lib/time/clock.ts';
import { sessionCodec } from '../../machinery/codecs.ts';
import { badRequest, failure, serviceUnavailable, unauthorized } from '../../machinery/values/status.ts';
import type { ClusterStore } from '../../store/types.ts';
import { type Authenticator, tokenOf } from '../access/authentication.ts';
import { cookie, isFromDashboard, sessionSecret } from '../access/page-request.ts';
import type { DashboardSessions, Identity } from '../access/tokens/page-sessions.ts';
import type { AuditRecorder } from '../audit/recorder.ts';
import { readBody } from '../http/body.ts';
import { sendJson } from '../http/responses.ts';
import { connectionOf, type Exchange } from '../requests/exchange.ts';
import { anonymous, type User } from '../requests/user.ts';
import { versionInfo } from '../version.ts';
import { originsOfNodes } from './node-origins.ts';

/** Failed sign-ins per node within this window; further ones are delayed. */
const failuresMax = 5;
const failureMs = 1_000;
/** Maximum number of delayed sign-ins. Further ones are rejected. */
const waitingMax = 100;

/** A node that confirms no read in this time reports that it has no quorum. An election takes less. */
const quorumTimeoutMs = 3_000;

const noQuorum = 'the cluster has no quorum: try again when a majority of its control-plane nodes is up';
const codeRefused = 'this link was already used or has expired (after 15 minutes): get a new one with "kontiki ui"';

interface SignInOptions {
  sessions: DashboardSessions;
  authenticator: Authenticator;
  recorder: AuditRecorder | undefined;
  store: ClusterStore;
  clock: Clock;
  ownNamespaces: (user: User) => string[];
}

export class SignIn {
  readonly #sessions: DashboardSessions;
  readonly #authenticator: Authenticator;
  readonly #recorder: AuditRecorder | undefined;
  readonly #clock: Clock;
  readonly #store: ClusterStore;
  readonly #ownNamespaces: SignInOptions['ownNamespaces'];
  #failedMs: number[] = [];
  #waiting = 0;

  constructor(options: SignInOptions) {
    this.#sessions = options.sessions;
    this.#authenticator = options.authenticator;
    this.#recorder = options.recorder;
    this.#clock = options.clock;
    this.#store = options.store;
    this.#ownNamespaces = options.ownNamespaces;
  }

  /** `user` is the authenticated caller. Rejects with StatusError. */
  async serve(exchange: Exchange, user: User): Promise<void> {
    const { method, path } = exchange;
    if (user === anonymous) throw unauthorized();
    if (method === 'GET' && path === '/ui/session') return this.#sendSession(exchange, user);
    if (method === 'POST' && path === '/ui/codes') return this.#sendCode(exchange, user);
    if (method === 'DELETE' && path === '/ui/session') return this.#endAll(exchange, user);
    throw failure(405, 'MethodNotAllowed', `${path} does not support ${method}`);
  }

  /** Opens a session for a code or a token. StatusError. */
  async begin(exchange: Exchange): Promise<void> {
    // Prevents login CSRF: a cross-origin page could sign the browser in as another user.
    if (!isFromDashboard(exchange.request)) throw badRequest('this sign-in endpoint is only for the dashboard');
    const { signal } = exchange;
    const { code, token } = credentials(await readBody(exchange));
    await this.#slowDown(signal);
    if (!(await this.#hasQuorum(signal))) throw serviceUnavailable(noQuorum);
    try {
      const secret =
        code === undefined
          ? await this.#sessions.open((await this.#authenticator.userOfSignIn(token, signal)).name, { token }, signal)
          : await this.#sessions.redeem(code, signal);
      if (secret === undefined) throw failure(401, 'Unauthorized', codeRefused);
      this.#recorder?.dashboard('sign-in', exchange.request, this.#sessions.userNameOf(secret) ?? anonymous.name);
      this.#giveCookie(exchange, secret);
    } catch (error) {
      this.#failedMs = [...this.#failedMs, this.#clock.monotonicMs()].slice(-failuresMax);
      throw error;
    }
    await sendJson(exchange, 201, {});
  }

  /**
   * Ends the cookie's sign-in, and the one whose ID is in `?signIn`. The cookie is removed even without a quorum, so the browser
   * repeats the request with the ID. It needs no user: an expired token must not prevent it. StatusError.
   */
  async end(exchange: Exchange): Promise<void> {
    const { request, query, signal } = exchange;
    if (!isFromDashboard(request)) throw badRequest('this request has no session; to end all of a user: DELETE /ui/session?all');

    const secret = this.#secretOf(exchange);
    this.#giveCookie(exchange, '');
    if (!(await this.#hasQuorum(signal))) throw serviceUnavailable(noQuorum);

    const ids = [query.get('signIn'), secret && this.#sessions.signInOf(secret)?.id].filter((id) => typeof id === 'string');
    await sendJson(exchange, 200, { ended: await this.#sessions.end(ids, signal) });
  }

  /** Ends every session of the user, on all devices. */
  async #endAll(exchange: Exchange, user: User): Promise<void> {
    const ended = await this.#sessions.endAll(user.name, exchange.signal);
    this.#giveCookie(exchange, '');
    await sendJson(exchange, 200, { ended });
  }

  /** An open dashboard polls every few seconds, so this also works without a quorum. */
  async #sendSession(exchange: Exchange, user: User): Promise<void> {
    const secret = this.#secretOf(exchange);
    const hasQuorum = await this.#hasQuorum(exchange.signal);
    // If each response set the cookie, a late one could undo a sign-out.
    if (secret !== undefined && hasQuorum && (await this.#sessions.renew(secret, exchange.signal)))
      this.#giveCookie(exchange, secret);

    const session = {
      user: { name: user.name, groups: user.groups },
      version: versionInfo.gitVersion,
      nodes: originsOfNodes(this.#store.local),
      ownNamespaces: this.#ownNamespaces(user),
      signIn: secret && this.#sessions.signInOf(secret),
      hasQuorum,
    };
    exchange.setHeader('cache-control', 'no-store');
    await sendJson(exchange, 200, sessionCodec.encode(session));
  }

  async #sendCode(exchange: Exchange, user: User): Promise<void> {
    const secret = this.#secretOf(exchange);
    const code =
      secret === undefined
        ? await this.#sessions.issueCode(user.name, identityOf(exchange, user), exchange.signal)
        : await this.#sessions.issueSpareCode(secret, exchange.signal);
    if (code === undefined) throw failure(409, 'Conflict', 'the session has just ended or changed: try again');
    if (secret === undefined) this.#recorder?.dashboard('token', exchange.request, user.name);
    await sendJson(exchange, 200, { code });
  }

  #hasQuorum(signal: AbortSignal): Promise<boolean> {
    return this.#store.barrier(timeoutSignal(this.#clock, quorumTimeoutMs, signal)).then(
      () => true,
      () => false,
    );
  }

  #secretOf({ request }: Exchange): string | undefined {
    return sessionSecret(request, this.#sessions.cookieName);
  }

  #giveCookie(exchange: Exchange, secret: string): void {
    exchange.setHeader('set-cookie', cookie(this.#sessions.cookieName, secret));
  }

  /** Rate-limits guessing. */
  async #slowDown(signal: AbortSignal): Promise<void> {
    const [first = Number.NEGATIVE_INFINITY] = this.#failedMs;
    const waitMs = first + failureMs - this.#clock.monotonicMs();
    if (this.#failedMs.length < failuresMax || waitMs <= 0) return;
    if (this.#waiting >= waitingMax) throw failure(429, 'TooManyRequests', 'too many failed sign-ins: try again in a second');
    this.#waiting++;
    try {
      await delay(this.#clock, waitMs, signal);
    } finally {
      this.#waiting--;
    }
  }
}

/** The session of a code gets the request's token or user. */
function identityOf({ request }: Exchange, user: User): Identity {
  const token = tokenOf(request);
  if (token !== undefined) return { token };
  const certificate = (connectionOf(request) as Partial<TLSSocket>).getPeerCertificate?.();
  return certificate?.valid_to ? { user, untilMs: Date.parse(certificate.valid_to) } : { user };
}

function credentials(body: Buffer): { code: string; token?: undefined } | { token: string; code?: undefined } {
  const sent = tryParse(body.toString('utf8')) as { code?: unknown; token?: unknown } | null | undefined;
  if (sent === undefined) throw badRequest('the body is not JSON');
  if (typeof sent?.code === 'string') return { code: sent.code };
  if (typeof sent?.token === 'string') return { token: sent.token.trim() };
  throw badRequest('the body needs "code" or "token"');
}

/**
 * Authenticates requests by client certificate (CN is the user, each O a group; TLS has verified the signature), bearer token
 * (service account, bootstrap or OIDC) or dashboard session (tokens/page-sessions.ts). An invalid certificate or token is
 * rejected, never treated as anonymous, but a valid token overrides an invalid certificate.
 */

import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { bearerToken, hasExpired, certifiedUser as userOfCertificate } from '../../machinery/access/credentials.ts';
import { failure, unauthorized } from '../../machinery/values/status.ts';
import type { User } from '../requests/user.ts';
import { anonymous, authenticated, tokenProtocolPrefix } from '../requests/user.ts';
import { sessionSecret } from './page-request.ts';
import type { SessionUsers } from './session-users.ts';
import { type BootstrapTokensContext, bootstrapTokenUser } from './tokens/bootstrap-tokens.ts';
import type { Refusal } from './tokens/id-token-claims.ts';
import type { OpenIdProvider } from './tokens/open-id-provider.ts';
import { apiAudiences, type ServiceAccountTokens } from './tokens/service-account-tokens.ts';

/** Cached per connection, so the certificate is parsed once. */
const users = new WeakMap<Socket, User>();

export class Authenticator {
  readonly #tokens: ServiceAccountTokens;
  readonly #others: OtherTokens;
  readonly #sessions: SessionUsers;

  constructor(tokens: ServiceAccountTokens, others: OtherTokens, sessions: SessionUsers) {
    this.#tokens = tokens;
    this.#others = others;
    this.#sessions = sessions;
  }

  /** The user of a request on a TLS connection. StatusError 401 when its certificate, token or session is invalid. */
  async userOf(request: IncomingMessage, socket: Socket, signal: AbortSignal): Promise<User> {
    const user = certifiedUser(request, socket);
    if (user !== anonymous && !hasExpired(user, this.#others.clock.wallMs())) return user;

    const token = tokenOf(request);
    if (token !== undefined) return this.userOfToken(token, signal);
    if (user !== anonymous) throw unauthorized();

    const secret = sessionSecret(request, this.#sessions.cookieName);
    if (secret === undefined) return anonymous;
    return this.#sessions.userOf(secret, (token) => this.userOfSignIn(token, signal), signal);
  }

  /** StatusError 401 for an invalid token. As in Kubernetes, API clients get no reason. */
  async userOfToken(token: string, signal: AbortSignal): Promise<User> {
    const found = await this.#check(token, signal);
    if (!found || 'why' in found) throw unauthorized();
    return found;
  }

  /** For the dashboard, which shows why an OIDC token is refused. StatusError 401. */
  async userOfSignIn(token: string, signal: AbortSignal): Promise<User> {
    const found = await this.#check(token, signal);
    if (!found) throw unauthorized();
    if ('why' in found) throw failure(401, 'Unauthorized', `the OIDC token was refused: ${found.why}`);
    return found;
  }

  async #check(token: string, signal: AbortSignal): Promise<User | Refusal | undefined> {
    const other = await userOfOtherToken(this.#others, token, signal);
    return other ?? (await this.#tokens.verify(token, apiAudiences, signal))?.user;
  }
}

export type OtherTokens = BootstrapTokensContext & { openId: Pick<OpenIdProvider, 'userOf'> | undefined };

/** Authenticates a token that is not a service account token. Such tokens are valid for this API only. */
export async function userOfOtherToken(
  others: OtherTokens,
  token: string,
  signal?: AbortSignal,
): Promise<User | Refusal | undefined> {
  const person = (await bootstrapTokenUser(others, token, signal)) ?? (await others.openId?.userOf(token));
  return person && ('why' in person ? person : authenticated(person));
}

export function tokenOf(request: IncomingMessage): string | undefined {
  return bearerToken(request) ?? tokenAmongProtocols(request);
}

/** Browsers cannot set headers on a WebSocket, so they pass the token as one of the offered subprotocols. */
function tokenAmongProtocols({ headers }: IncomingMessage): string | undefined {
  if (headers.upgrade?.toLowerCase() !== 'websocket') return undefined;
  const offered = (headers['sec-websocket-protocol'] ?? '').split(',').map((protocol) => protocol.trim());
  const encoded = offered.find((protocol) => protocol.startsWith(tokenProtocolPrefix));
  if (encoded === undefined || offered.length < 2) return undefined;
  return Buffer.from(encoded.slice(tokenProtocolPrefix.length), 'base64url').toString('utf8') || undefined;
}

/**
 * The client certificate's user, or anonymous. StatusError 401 for an expired or foreign certificate, unless the request also has
 * a token.
 */
export function certifiedUser(request: IncomingMessage, socket: Socket): User {
  const counts = !(socket instanceof TLSSocket) || socket.authorized;
  return counts || tokenOf(request) === undefined ? userOfConnection(socket) : anonymous;
}

function userOfConnection(socket: Socket): User {
  return users.getOrInsertComputed(socket, () => identify(socket));
}

function identify(socket: Socket): User {
  const user = socket instanceof TLSSocket ? userOfCertificate(socket) : undefined;
  return user ? authenticated(user) : anonymous;
}

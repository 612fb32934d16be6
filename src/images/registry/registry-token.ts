/**
 * Authentication challenges of registries (RFC 9110, section 11.6.1), and the token services they refer to (distribution: token
 * authentication).
 */
import { tryParse } from '../../lib/collections/json.ts';
import { sharesCredentials } from '../../lib/http/client.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { askRegistry, type RegistryTls, TransientError } from './registry-connections.ts';
import { reasonOf, retryAfterMs } from './registry-refusal.ts';

export interface Challenge {
  /** The scheme in lower case: basic, bearer. */
  scheme: string;
  parameters: Record<string, string>;
}

/** The challenges in a WWW-Authenticate header, in order. */
export function parseChallenges(header: string): Challenge[] {
  const challenges: Challenge[] = [];
  const token = /\s*(?:,\s*)?([\w!#$%&'*+.^`|~-]+)(?:\s*=\s*(?:"((?:[^"\\]|\\.)*)"|([^\s,"]+)))?/y;
  for (let match = token.exec(header); match; match = token.exec(header)) {
    const [, name = '', quoted, bare] = match;
    const value = quoted?.replace(/\\(.)/g, '$1') ?? bare;
    if (value === undefined) challenges.push({ scheme: name.toLowerCase(), parameters: {} });
    else {
      const parameters = challenges.at(-1)?.parameters;
      if (parameters) parameters[name.toLowerCase()] = value;
    }
  }
  return challenges;
}

/** The user name of credentials whose password is an OAuth refresh token, as in Docker's credential helpers. */
export const identityTokenUser = '<token>';

export interface TokenRequest {
  /** realm, and service and scope if given. */
  parameters: Record<string, string>;
  /** The default for challenges without a scope. */
  scope: string;
  /** A Basic Authorization header, if there are credentials. */
  basic: string | undefined;
  /** Sent instead of `basic` (distribution: OAuth2 token authentication). */
  refreshToken?: string | undefined;
  tls?: RegistryTls | undefined;
  insecure: boolean;
  clock: Clock;
  signal: AbortSignal;
}

const answerBytesMax = 1024 * 1024;

/** The token, or why there is none. Throws TransientError for temporary failures. */
export async function requestToken(request: TokenRequest): Promise<{ token: string } | { why: string }> {
  const { parameters, scope, basic, refreshToken, tls, insecure, clock, signal } = request;
  const url = URL.parse(parameters.realm ?? '');
  if (!url) return { why: 'the registry requires a token, but its challenge has no valid realm' };
  // Never send a password unencrypted because a registry asks for it.
  if (url.protocol !== 'https:' && !(insecure && url.protocol === 'http:')) {
    return { why: `the registry's token service does not use TLS (${url.origin})` };
  }
  const form =
    refreshToken && new URLSearchParams({ grant_type: 'refresh_token', refresh_token: refreshToken, client_id: 'kontiki' });
  const query = form || url.searchParams;
  if (parameters.service) query.set('service', parameters.service);
  query.set('scope', parameters.scope ?? scope);
  const asked = form
    ? { method: 'POST', body: String(form), headers: { 'content-type': 'application/x-www-form-urlencoded' } }
    : { authorizationFor: (target: URL) => (sharesCredentials(url, target) ? basic : undefined) };
  await using response = await askRegistry(url, { ...asked, tls, clock, signal });
  if (!response.isOk) {
    const { status } = response;
    const reason = await reasonOf(response);
    if (status === 429 || status >= 500) {
      throw new TransientError(`the token service returned status ${status}${reason}`, {
        retryAfterMs: retryAfterMs(response, clock.wallMs()),
      });
    }
    const why = basic
      ? 'the token service rejected the credentials'
      : 'the token service requires credentials (imagePullSecrets)';
    return { why: `${why}${reason}` };
  }
  const body = await response.bytes(answerBytesMax);
  if (!body) return { why: 'the token service response is too large' };
  const answer = tryParse(body.toString()) as { token?: unknown; access_token?: unknown } | null | undefined;
  const token = answer?.token ?? answer?.access_token;
  return typeof token === 'string' && token !== '' ? { token } : { why: 'the token service response contains no token' };
}

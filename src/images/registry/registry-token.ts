/**
 * Authentication challenges of registries (RFC 9110, section 11.6.1), and the token services they refer to (distribution: token
 * authentication).
 */
import { tryParse } from '../../lib/collections/json.ts';
import { sharesCredentials } from '../../lib/http/client.ts';
import { retryAfterMs } from '../../lib/http/retry-after.ts';
import type { PullCredentials } from '../types.ts';
import { callRegistry, RateLimit, type RegistryRequest, type RegistryResponse, TransientError } from './registry-connections.ts';
import { reasonOf } from './registry-refusal.ts';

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

export const basicAuthorization = ({ username, password }: PullCredentials): string =>
  `Basic ${Buffer.from(`${username}:${password}`).toString('base64')}`;

export interface TokenRequest {
  /** realm, and service and scope if given. */
  parameters: Record<string, string>;
  /** It is requested besides the challenge's scopes, which some registries get wrong. */
  scope: string;
  credentials: PullCredentials | undefined;
  /** The registry itself uses plain HTTP. */
  insecure: boolean;
  connection: Pick<RegistryRequest, 'tls' | 'clock' | 'stallMs' | 'signal'>;
}

const responseBytesMax = 1024 * 1024;

/** The token, or why there is none. `withheld`: why it is an anonymous one. Throws TransientError for temporary failures. */
export async function requestToken(
  request: TokenRequest,
): Promise<{ token: string; withheld?: string } | { why: string; isDenied?: boolean }> {
  const url = URL.parse(request.parameters.realm ?? '');
  if (!url || !/^https?:$/.test(url.protocol))
    return { why: "the registry's challenge has no valid realm: configure the registry with its token service's URL" };

  // Never send a password unencrypted because a registry demands it.
  const isExposed = request.credentials && url.protocol === 'http:' && !request.insecure;
  const credentials = isExposed ? undefined : request.credentials;
  const withheld =
    isExposed &&
    `the token service ${url.origin} does not use TLS, so it gets no credentials: configure the registry with an https:// realm`;

  await using response = await callTokenService(url, { ...request, credentials });
  if (!response.isOk) {
    const { status } = response;
    const reason = await reasonOf(response);
    if (status === 408 || status === 429 || status >= 500) {
      const responded = `the token service ${url.origin} returned status ${status}${reason}`;
      const waitMs = retryAfterMs(response, request.connection.clock.wallMs());
      throw new (status === 429 ? RateLimit : TransientError)(responded, { retryAfterMs: waitMs });
    }
    const why = credentials
      ? 'the token service rejected the credentials'
      : withheld || 'the token service requires credentials (imagePullSecrets)';
    return { why: `${why}${reason}`, isDenied: !withheld };
  }

  const body = await response.bytes(responseBytesMax);
  const result = tryParse(String(body)) as { token?: unknown; access_token?: unknown } | null | undefined;
  const token = result?.access_token || result?.token;
  if (typeof token === 'string' && token !== '') return { token, ...(withheld && { withheld }) };
  return { why: 'the token service response contains no token' };
}

/** By GET. A refresh token needs OAuth's POST, and so does a password at a service that has no GET. */
async function callTokenService(
  realm: URL,
  { parameters, scope, credentials, connection }: TokenRequest,
): Promise<RegistryResponse> {
  const scopes = [...new Set([...(parameters.scope?.match(/\S+/g) ?? []), scope])];
  const service: Record<string, string> = parameters.service ? { service: parameters.service } : {};
  const post = (grant: Record<string, string>) => {
    const body = String(new URLSearchParams({ ...grant, client_id: 'kontiki', ...service, scope: scopes.join(' ') }));
    const headers = { 'content-type': 'application/x-www-form-urlencoded' };
    return callRegistry(realm, { method: 'POST', body, headers, ...connection });
  };
  if (credentials?.username === identityTokenUser)
    return post({ grant_type: 'refresh_token', refresh_token: credentials.password });

  const url = new URL(realm);
  if (parameters.service) url.searchParams.set('service', parameters.service);
  for (const each of scopes) url.searchParams.append('scope', each);
  const authorizationFor = (target: URL) =>
    credentials && sharesCredentials(url, target) ? basicAuthorization(credentials) : undefined;
  const response = await callRegistry(url, { authorizationFor, ...connection });
  if (!credentials || ![404, 405].includes(response.status)) return response;

  await response[Symbol.asyncDispose]();
  return post({ grant_type: 'password', username: credentials.username, password: credentials.password });
}

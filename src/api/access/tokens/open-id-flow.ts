/**
 * OIDC sign-in for the dashboard: the authorization code flow with PKCE. The provider's tokens stay in the cluster store and
 * never reach the browser. Sources: OpenID Connect Core 1.0 and Discovery 1.0, RFC 6749 and RFC 7636.
 */
import { createHash, randomBytes } from 'node:crypto';
import { errorMessage } from '../../../lib/errors.ts';
import { failure, type StatusError } from '../../../machinery/values/status.ts';
import { type ClientAuthMethod, clientAuthMethods } from './client-secret.ts';
import { googleIssuer, textsOf } from './id-token-claims.ts';
import { untrustedParts } from './jwt.ts';
import type { OpenId } from './open-id.ts';
import { endpointIn, errorIn, type ProviderResponse, unexpected } from './open-id-requests.ts';
import { scopeAttempts } from './scopes.ts';

/** State that the browser keeps until the callback. */
export interface PendingSignIn {
  state: string;
  nonce: string;
  verifier: string;
  /** Index of the scope set that was requested. */
  attempt?: number;
}

export interface ProviderTokens {
  token: string;
  refreshToken?: string;
}

/** Where the browser goes next. */
export interface Authorization {
  address: string;
  begun: PendingSignIn;
}

interface About {
  authorizationUrl: string;
  tokenUrl: string;
  scopeSets: string[][];
  authMethods: string[] | undefined;
}

/** Google gives a refresh token only for these, and has no scope `offline_access`. */
const googleOffline = { access_type: 'offline', prompt: 'consent' };

export class OpenIdFlow {
  readonly #openId: OpenId;
  /** The method that the provider last accepted, which is tried first. */
  #authMethod: ClientAuthMethod | undefined;

  constructor(openId: OpenId) {
    this.#openId = openId;
  }

  /** StatusError 503 when the provider is unreachable. */
  async begin(redirectUri: string, attempt = 0): Promise<Authorization> {
    const { clientId, issuerUrl } = this.#openId.settings;
    const about = await this.#about();
    const random = () => randomBytes(32).toString('base64url');
    const begun = { state: random(), nonce: random(), verifier: random(), attempt };
    const address = new URL(about.authorizationUrl);
    const query = {
      response_type: 'code',
      client_id: clientId,
      redirect_uri: redirectUri,
      scope: (about.scopeSets[attempt] ?? ['openid']).join(' '),
      state: begun.state,
      nonce: begun.nonce,
      code_challenge: createHash('sha256').update(begun.verifier).digest('base64url'),
      code_challenge_method: 'S256',
      ...(issuerUrl === googleIssuer && googleOffline),
    };
    for (const [name, value] of Object.entries(query)) address.searchParams.set(name, value);
    return { address: address.href, begun };
  }

  /**
   * Handles the provider's redirect. Exchanges the code for tokens, or restarts with fewer scopes if the client or the user may not
   * have all. StatusError 401 with the provider's reason.
   */
  async finish(query: URLSearchParams, redirectUri: string, begun: PendingSignIn): Promise<ProviderTokens | Authorization> {
    const { nonce, verifier, attempt = 0 } = begun;
    const about = await this.#about();
    const hasFewer = attempt + 1 < about.scopeSets.length;
    if (query.has('error')) {
      if (query.get('error') === 'invalid_scope' && hasFewer) return this.begin(redirectUri, attempt + 1);
      throw this.#rejected('redirect', errorIn(Object.fromEntries(query)));
    }

    const secrets = { code: query.get('code') ?? '', code_verifier: verifier };
    const reply = await this.#exchange(about, { grant_type: 'authorization_code', redirect_uri: redirectUri }, secrets);
    // Keycloak finds only now that a user lacks the role offline_access.
    if (reply.json.error === 'not_allowed' && hasFewer && about.scopeSets[attempt]?.includes('offline_access'))
      return this.begin(redirectUri, attempt + 1);

    const tokens = this.#tokensIn(reply, 'code');
    const claims = untrustedParts(tokens.token)?.claims;
    const unreadable = 'is encrypted, unsigned or longer than 16 KiB: change that at the provider';
    if (claims?.nonce === nonce) return tokens;
    throw this.#failure(401, 'nonce', `the provider's ID token ${claims ? 'has a wrong claim nonce' : unreadable}`);
  }

  hasExpired(token: string): boolean {
    return this.#openId.hasExpired(token);
  }

  /** StatusError 401 when the provider no longer grants access. */
  async refresh(refreshToken: string): Promise<ProviderTokens> {
    const reply = await this.#exchange(await this.#about(), { grant_type: 'refresh_token' }, { refresh_token: refreshToken });
    return { refreshToken, ...this.#tokensIn(reply, 'refresh') };
  }

  #tokensIn({ json: { id_token: token, refresh_token: refreshToken }, error }: Reply, step: string): ProviderTokens {
    if (error || typeof token !== 'string') throw this.#rejected(step, error || 'it returned no id_token');
    return { token, ...(typeof refreshToken === 'string' && { refreshToken }) };
  }

  /** A provider accepts one auth method per client, but may also advertise those of other clients. */
  #exchange({ tokenUrl, authMethods }: About, form: Record<string, string>, secrets: Record<string, string>): Promise<Reply> {
    return this.#reached(async () => {
      const { settings, requests } = this.#openId;
      const secret = settings.clientSecret?.();
      const methods = clientAuthMethods({
        clientId: settings.clientId,
        secret,
        supported: authMethods,
        known: this.#authMethod?.name,
      });
      for (const [index, way] of methods.entries()) {
        const sent = new URLSearchParams({ ...form, ...secrets, ...way.members });
        const response = await requests.request(tokenUrl, sent, way.authorization);
        if (response.json?.error === 'invalid_client' && index < methods.length - 1) continue;
        this.#authMethod = way;
        return replyOf(tokenUrl, response, [...Object.values(secrets), secret ?? '', way.authorization?.split(' ')[1] ?? '']);
      }
      throw new Error('it offers no supported client authentication method');
    });
  }

  #about(): Promise<About> {
    return this.#reached(async () => {
      const about = await this.#openId.requests.about();
      const list = (name: string) => (Array.isArray(about[name]) ? textsOf(about[name]) : undefined);
      return {
        authorizationUrl: endpointIn(about, 'authorization_endpoint'),
        tokenUrl: endpointIn(about, 'token_endpoint'),
        scopeSets: scopeAttempts(this.#openId.settings, list('scopes_supported')),
        authMethods: list('token_endpoint_auth_methods_supported'),
      };
    });
  }

  async #reached<T>(request: () => Promise<T>): Promise<T> {
    try {
      return await request();
    } catch (error) {
      throw this.#failure(503, 'request', `the request to the OIDC provider failed: ${errorMessage(error)}`);
    }
  }

  #rejected(step: string, reason: string): StatusError {
    return this.#failure(401, step, `the OIDC provider rejected the sign-in: ${reason}`);
  }

  #failure(code: 401 | 503, step: string, why: string): StatusError {
    this.#openId.warn(step, { code: 'OidcSignInFailed', step, why }, 'an OIDC sign-in to the dashboard failed');
    return failure(code, code === 401 ? 'Unauthorized' : 'ServiceUnavailable', why);
  }
}

/** The token endpoint's decision. `error` is empty unless it refuses. */
interface Reply {
  json: Record<string, unknown>;
  error: string;
}

/** Throws if the provider has made no decision, so that an outage ends no session. */
function replyOf(address: string, response: ProviderResponse, secrets: readonly string[]): Reply {
  const { code, json } = response;
  if (!json || code >= 500 || code === 429) throw new Error(unexpected(address, response, secrets));
  return { json, error: errorIn(json, secrets) || (code === 200 ? '' : unexpected(address, response, secrets)) };
}

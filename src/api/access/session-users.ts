/** Resolves dashboard sessions to users. Expired OIDC tokens are refreshed, so the user stays signed in. */
import { isReason, unauthorized } from '../../machinery/values/status.ts';
import type { User } from '../requests/user.ts';
import type { OpenIdFlow } from './tokens/open-id-flow.ts';
import type { OpenIdProvider } from './tokens/open-id-provider.ts';
import type { DashboardSessions } from './tokens/page-sessions.ts';

export class SessionUsers {
  readonly #sessions: DashboardSessions;
  readonly #provider: Pick<OpenIdProvider, 'flow'>;
  /** Concurrent requests share one refresh: most providers accept a refresh token only once. */
  readonly #renewals = new Map<string, Promise<string>>();

  constructor(sessions: DashboardSessions, provider: Pick<OpenIdProvider, 'flow'>) {
    this.#sessions = sessions;
    this.#provider = provider;
  }

  get cookieName(): string {
    return this.#sessions.cookieName;
  }

  /** StatusError 401 when the session or its credential is no longer valid. */
  async userOf(secret: string, userOfToken: (token: string) => Promise<User>, signal: AbortSignal): Promise<User> {
    const identity = await this.#sessions.identityOf(secret, signal);
    if (!identity) throw unauthorized();
    if (!('token' in identity)) return identity.user;
    const { flow } = this.#provider;
    if (!identity.refreshToken || !flow) return userOfToken(identity.token);
    try {
      // An expiry is routine here, and would be logged as a refusal.
      if (!flow.hasExpired(identity.token)) return await userOfToken(identity.token);
    } catch (error) {
      if (!isReason(error, 'Unauthorized')) throw error;
    }
    const renewal = this.#renewals.get(secret) ?? this.#renew(secret, identity.token, identity.refreshToken, flow);
    this.#renewals.set(secret, renewal);
    try {
      return await userOfToken(await renewal);
    } finally {
      this.#renewals.delete(secret);
    }
  }

  /** Takes no request's signal, because other requests share the refresh. */
  async #renew(secret: string, token: string, refreshToken: string, provider: OpenIdFlow): Promise<string> {
    const signal = AbortSignal.timeout(renewalMsMax);
    try {
      const tokens = await provider.refresh(refreshToken);
      await this.#sessions.replace(secret, tokens, signal);
      return tokens.token;
    } catch (error) {
      if (!isReason(error, 'Unauthorized')) throw error;
      // Another node may have refreshed it concurrently.
      const now = await this.#sessions.identityOf(secret, signal, true);
      if (now && 'token' in now && now.token !== token) return now.token;
      throw error;
    }
  }
}

const renewalMsMax = 10_000;

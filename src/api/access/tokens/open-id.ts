/**
 * Authenticates users by tokens of an OpenID Connect provider. Only the provider's keys are fetched. Sources: OpenID Connect Core 1.0 and
 * Discovery 1.0.
 */

import { createPublicKey, type KeyObject, type webcrypto } from 'node:crypto';
import { isObject } from '../../../lib/collections/json.ts';
import { errorMessage } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import type { OpenIdSettings } from '../../../machinery/settings/open-id.ts';
import type { User } from '../../requests/user.ts';
import type { Upstreams } from '../../upstream/upstream.ts';
import { isExpired, issuerOf, quoted, type Refusal, textsOf, userIn } from './id-token-claims.ts';
import { type Claims, untrustedParts, verifyToken } from './jwt.ts';
import { endpointIn, OpenIdRequests } from './open-id-requests.ts';

/** Minimum interval between key fetches triggered by tokens with an unknown signature. */
const refetchIntervalMs = 10_000;
/** Anybody can cause a refusal. In this time each is logged once, and only so many different ones. */
const logWindowMs = 60_000;
const logLinesMax = 100;

export interface OpenIdContext {
  upstreams: Pick<Upstreams, 'request'>;
  clock: Clock;
  logger: Logger;
}

export class OpenId {
  readonly settings: OpenIdSettings;
  readonly requests: OpenIdRequests;
  readonly #around: OpenIdContext;
  #keys: readonly { id: string | undefined; key: KeyObject }[] = [];
  /** Why the last fetch of the keys has failed. */
  #keysFailure: string | undefined;
  #reading: Promise<void> | undefined;
  #readMs = Number.NEGATIVE_INFINITY;
  #logged = { sinceMs: Number.NEGATIVE_INFINITY, topics: new Set<string>() };

  constructor(settings: OpenIdSettings, around: OpenIdContext) {
    this.settings = settings;
    this.requests = new OpenIdRequests(settings, around.upstreams);
    this.#around = around;
  }

  /** Logs a refusal. Undefined for what cannot be an ID token. */
  async userOf(token: string): Promise<User | Refusal | undefined> {
    const parts = untrustedParts(token);
    if (!parts) return undefined;
    const { issuerUrl } = this.settings;
    const { iss, sub } = parts.claims;
    if (issuerOf(parts.claims) !== issuerUrl) {
      if (textsOf(sub)[0]?.startsWith('system:serviceaccount:')) return undefined;
      return this.#refuse({ claim: 'iss', why: `its claim iss is ${quoted(iss)}, but openId.issuerUrl is "${issuerUrl}"` });
    }
    if (!/^[ERP]S(?:256|384|512)$/.test(parts.algorithm)) {
      const fix = 'give the provider an RSA or ECDSA signing key';
      return this.#refuse({ claim: 'alg', why: `its algorithm (alg) is ${quoted(parts.algorithm)}: ${fix}` });
    }

    let claims = this.#verified(token);
    if (!claims) {
      // The token may be signed with a new key, possibly under the id of an old one.
      await this.#readKeys();
      claims = this.#verified(token);
    }
    if (!claims) {
      const why = this.#keysFailure
        ? `the provider's signing keys cannot be fetched: ${this.#keysFailure}`
        : `no signing key of the provider fits its signature; its key ID (kid) is ${quoted(parts.keyId)}`;
      return this.#refuse({ claim: 'kid', why });
    }
    const user = userIn(claims, this.settings, this.#around.clock.wallMs());
    return 'why' in user ? this.#refuse(user, quoted(sub)) : user;
  }

  hasExpired(token: string): boolean {
    return isExpired(untrustedParts(token)?.claims ?? {}, this.#around.clock.wallMs());
  }

  /** Logs once a minute for each `topic`, which must not hold text that an anonymous client can choose. */
  warn(topic: string, fields: { code: string; why: string } & Record<string, unknown>, message: string): void {
    const { clock, logger } = this.#around;
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#logged.sinceMs >= logWindowMs) this.#logged = { sinceMs: nowMs, topics: new Set() };
    const { topics } = this.#logged;
    if (topics.has(topic) || topics.size >= logLinesMax) return;
    topics.add(topic);
    logger.warn({ ...fields, issuer: this.settings.issuerUrl }, message);
  }

  /** `subject`: only of a token whose signature is valid. */
  #refuse(refusal: Refusal, subject?: string): Refusal {
    this.warn(`${refusal.claim} ${subject}`, { code: 'OidcTokenRefused', ...refusal, subject }, 'refused an OIDC token');
    return refusal;
  }

  #verified(token: string): Claims | undefined {
    return verifyToken(token, (wanted) =>
      this.#keys.filter(({ id }) => wanted === undefined || id === wanted).map(({ key }) => key),
    );
  }

  /** Concurrent callers share one request. */
  async #readKeys(): Promise<void> {
    const { clock, logger } = this.#around;
    if (!this.#reading && clock.monotonicMs() - this.#readMs < refetchIntervalMs) return;
    this.#reading ??= this.#fetchKeys()
      .catch((error: unknown) => {
        this.#keysFailure = errorMessage(error);
        logger.warn({ error, issuer: this.settings.issuerUrl }, 'failed to fetch the signing keys of the OIDC issuer');
      })
      .finally(() => {
        this.#reading = undefined;
        this.#readMs = clock.monotonicMs();
      });
    await this.#reading;
  }

  async #fetchKeys(): Promise<void> {
    const { keys } = await this.requests.get(endpointIn(await this.requests.about(), 'jwks_uri'));
    const all = [keys].flat().filter(isObject) as (webcrypto.JsonWebKey & { kid?: string })[];
    const usable = all.filter(({ kty, use = 'sig' }) => use === 'sig' && (kty === 'RSA' || kty === 'EC'));
    this.#keysFailure = undefined;
    this.#keys = usable.flatMap((jwk) => {
      try {
        return [{ id: jwk.kid, key: createPublicKey({ key: jwk, format: 'jwk' }) }];
      } catch (error) {
        // The key may have an unsupported curve, for example. The other keys still work.
        this.#around.logger.warn(
          { error, issuer: this.settings.issuerUrl, key: jwk.kid },
          'ignoring an unusable signing key of the OIDC issuer',
        );
        return [];
      }
    });
  }
}

/** Checks the claims of an OIDC ID token, with the rules of kube-apiserver. Pure. */

import { reasonText } from '../../../lib/text/reason-text.ts';
import type { OpenIdSettings } from '../../../machinery/settings/open-id.ts';
import type { User } from '../../requests/user.ts';
import type { Claims } from './jwt.ts';

export const googleIssuer = 'https://accounts.google.com';
const clockSkewSeconds = 60;
const quotedLengthMax = 300;

/** Why a token is not valid. Its holder may read `why`, so it shows no value of `requiredClaims`. */
export interface Refusal {
  /** The claim, or another part of the token. */
  claim: string;
  why: string;
}

/** A value that a token or a provider has sent. */
export const quoted = (value: unknown): string =>
  value === undefined ? 'missing' : reasonText(JSON.stringify(value), quotedLengthMax);

/** A claim holds one string or a list. */
export const textsOf = (claim: unknown): string[] => [claim].flat().filter((text) => typeof text === 'string');

/** Google documents both forms of its issuer. */
export const issuerOf = ({ iss }: Claims): unknown => (iss === 'accounts.google.com' ? googleIssuer : iss);

export const isExpired = ({ exp }: Claims, nowMs: number): boolean =>
  typeof exp !== 'number' || exp + clockSkewSeconds <= nowMs / 1_000;

/** `claims` are those of a token that the provider has signed. */
export function userIn(claims: Claims, settings: OpenIdSettings, nowMs: number): User | Refusal {
  const { issuerUrl, clientId, requiredClaims, usernameClaim, groupsClaim = '', groupsPrefix } = settings;
  const refusal = (claim: string, text: string) => ({ claim, why: `its claim ${claim} ${text}` });
  const { nbf = 0, aud, email_verified: isVerified = true } = claims;
  const clocks = 'compare the clocks of the node and the provider';
  if (!textsOf(aud).includes(clientId)) return refusal('aud', `is ${quoted(aud)}, but openId.clientId is ${quoted(clientId)}`);
  if (typeof claims.exp !== 'number') return refusal('exp', `is ${quoted(claims.exp)}, but must be a number`);
  if (isExpired(claims, nowMs)) return refusal('exp', `says that it has expired: sign in again, or ${clocks}`);
  if (typeof nbf !== 'number' || nbf - clockSkewSeconds > nowMs / 1_000)
    return refusal('nbf', `says that it is not valid yet: ${clocks}`);

  const unmet = Object.keys(requiredClaims).find((claim) => claims[claim] !== requiredClaims[claim]);
  if (unmet !== undefined) return refusal(unmet, `is ${quoted(claims[unmet])}, which openId.requiredClaims does not allow`);

  const name = claims[usernameClaim];
  const otherClaim = 'or change openId.usernameClaim';
  if (typeof name !== 'string' || name === '')
    return refusal(usernameClaim, `is ${quoted(name)}: have the provider put a name there, request its scope, ${otherClaim}`);
  const isEmail = usernameClaim === 'email';
  if (isEmail && isVerified !== true)
    return refusal('email_verified', `is ${quoted(isVerified)}: verify the address at the provider, ${otherClaim}`);

  const prefix = settings.usernamePrefix ?? (isEmail ? '' : `${issuerUrl}#`);
  return { name: `${prefix}${name}`, groups: textsOf(claims[groupsClaim]).map((group) => `${groupsPrefix}${group}`) };
}

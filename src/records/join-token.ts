/**
 * Join tokens: `kontiki.<first 32 hex digits of the first CA certificate's SHA-256>.<id>.<secret>`. The secret never crosses the
 * network. The joining node and the member each prove that they know it, bound to both peer IDs, which the transport has
 * authenticated.
 */
import { createHash, createHmac, timingSafeEqual } from 'node:crypto';
import { NodeError } from '../lib/node-error.ts';
import { type Random, randomBytes } from '../lib/random.ts';
import type { CaRecord } from './cluster-records.ts';

export interface JoinToken {
  caHash: string;
  id: string;
  secret: string;
}

/** Unchanged when the certificate is renewed, so tokens stay valid. */
export function hashOfCa({ cert, tokenHash = hashOf(cert) }: CaRecord): string {
  return tokenHash;
}

export function createToken(caHash: string, random: Random): JoinToken {
  return {
    caHash: caHash.slice(0, 32),
    id: randomBytes(random, 4).toString('hex'),
    secret: randomBytes(random, 16).toString('hex'),
  };
}

export function formatToken(token: JoinToken): string {
  return `kontiki.${token.caHash}.${token.id}.${token.secret}`;
}

/** Throws NodeError 'InvalidToken'. */
export function parseToken(text: string): JoinToken {
  const match = /^kontiki\.([0-9a-f]{32})\.([0-9a-f]{8})\.([0-9a-f]{32})$/.exec(text.trim());
  if (!match) {
    throw new NodeError('InvalidToken', 'malformed join token; create one on a member with: kontiki token create');
  }
  const [, caHash = '', id = '', secret = ''] = match;
  return { caHash, id, secret };
}

export function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('hex');
}

/** `side` is the side that proves; `secretHash` is hashOf(secret). */
export function joinProof(
  side: 'newcomer' | 'member',
  secretHash: string,
  newcomerId: string,
  memberId: string,
  nonce: string,
  content: string,
): string {
  return createHmac('sha256', Buffer.from(secretHash, 'hex'))
    .update(JSON.stringify([side, newcomerId, memberId, nonce, content]))
    .digest('hex');
}

export function sameProof(a: string, b: string): boolean {
  const [left, right] = [Buffer.from(a), Buffer.from(b)];
  return left.length === right.length && timingSafeEqual(left, right);
}

/** The environment variable in which `kontiki up` looks for the token. */
export const tokenVariable = 'KONTIKI_TOKEN';

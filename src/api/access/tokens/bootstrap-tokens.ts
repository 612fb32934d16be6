/**
 * Bootstrap tokens (`id.secret`), each a Secret of type bootstrap.kubernetes.io/token in kube-system, for nodes without another
 * identity. Source: Kubernetes documentation, "Authenticating with Bootstrap Tokens".
 */
import { createHash, timingSafeEqual } from 'node:crypto';
import type { Clock } from '../../../lib/time/clock.ts';
import type { Secret } from '../../../machinery/kinds/types.ts';
import type { ClusterStore } from '../../../store/types.ts';
import { bootstrapSecretKey, objectOf } from '../../objects/stored-objects.ts';
import { bootstrapUserPrefix, type User } from '../../requests/user.ts';

const tokenPattern = /^([a-z0-9]{6})\.([a-z0-9]{16})$/;
const groupPattern = /^system:bootstrappers:[a-z0-9:-]{0,255}[a-z0-9]$/;
export const bootstrapSecretType = 'bootstrap.kubernetes.io/token';
const commonGroup = 'system:bootstrappers';

export interface BootstrapTokensContext {
  store: ClusterStore;
  clock: Clock;
}

/** Undefined for an invalid token. An unknown token is looked up again after a read barrier. */
export async function bootstrapTokenUser(
  { store, clock }: BootstrapTokensContext,
  token: string,
  signal?: AbortSignal,
): Promise<User | undefined> {
  const [, id, secret] = tokenPattern.exec(token) ?? [];
  if (id === undefined || secret === undefined) return undefined;
  const key = bootstrapSecretKey(id);
  if (!store.get(key)) await store.barrier(signal);
  const record = store.get(key);
  return record && userOf(objectOf(record) as Secret, { id, secret }, clock.wallMs());
}

/** The user that the token's Secret defines. Pure. */
export function userOf(found: Secret, { id, secret }: { id: string; secret: string }, nowMs: number): User | undefined {
  const text = (name: string) => Buffer.from(found.data?.[name] ?? '', 'base64').toString('utf8');
  if (found.type !== bootstrapSecretType || found.metadata.deletionTimestamp) return undefined;
  if (!sameText(text('token-secret'), secret) || text('token-id') !== id) return undefined;
  const expiration = text('expiration');
  // As in Kubernetes, an unparsable time counts as expired.
  if (expiration !== '' && !(Date.parse(expiration) > nowMs)) return undefined;
  if (text('usage-bootstrap-authentication') !== 'true') return undefined;
  const extra = text('auth-extra-groups').split(',');
  const groups = extra.map((group) => group.trim()).filter((group) => group !== '');
  if (!groups.every((group) => groupPattern.test(group))) return undefined;
  return { name: `${bootstrapUserPrefix}${id}`, groups: [...new Set([commonGroup, ...groups, 'system:authenticated'])] };
}

/** Constant-time comparison. */
function sameText(left: string, right: string): boolean {
  const hash = (value: string) => createHash('sha256').update(value).digest();
  return timingSafeEqual(hash(left), hash(right));
}

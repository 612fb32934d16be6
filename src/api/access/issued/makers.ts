/** Who is accountable for a new credential. */
import { fingerprintOf, tokenRecordOf } from '../../../machinery/access/credentials.ts';
import { accountableUser } from '../../../machinery/access/user-slots.ts';
import { failure, unauthorized } from '../../../machinery/values/status.ts';
import type { Condition, StoreReader } from '../../../store/types.ts';
import { bootstrapSecretKey, objectOf } from '../../objects/stored-objects.ts';
import { nodeNameOf } from '../../requests/authorization.ts';
import { bootstrapUserPrefix, systemUser, type User } from '../../requests/user.ts';
import { certificateKey } from '../certificates/records.ts';
import { issuedKey, madeByIn, recordIdFrom } from './records.ts';

/** In a longer chain, the service accounts of a namespace count as one. If it is still longer, the request is refused. */
export const chainMax = 16;

type Reading = Pick<StoreReader, 'get'>;

export interface Makers {
  /** Those who made the caller's own credential, then the caller. Empty for nodes and the cluster itself. */
  madeBy: string[];
  /** Fails a write if the caller's credential was revoked meanwhile, or if this node has not seen its record yet. */
  conditions: Condition[];
}

/** Impersonation changes nothing: the caller gets the credential. StatusError 401 or 403. */
export function makersOf(store: Reading, user: User): Makers {
  const caller = user.impersonatedBy ?? user;
  const key = recordKeyOf(store, caller);
  const stored = key === undefined ? undefined : store.get(key);
  if (!stored && tokenRecordOf(caller) !== undefined) throw unauthorized();

  const earlier = madeByIn(stored);
  const isCluster = caller.name === systemUser.name || nodeNameOf(caller) !== undefined;
  const chain = isCluster ? earlier : [...earlier.filter((name) => name !== caller.name), caller.name];
  const madeBy = chain.length > chainMax ? byNamespace(chain) : chain;
  if (madeBy.length > chainMax) {
    const why = `your credential was handed down through more than ${chainMax} users: make this request with an earlier one`;
    throw failure(403, 'Forbidden', why);
  }
  return { madeBy, conditions: key === undefined ? [] : [{ key, modRevision: stored?.modRevision ?? 0 }] };
}

/** The key at which the user's credential may have a record. */
export function recordKeyOf(store: Reading, user: User): string | undefined {
  const fingerprint = fingerprintOf(user);
  if (fingerprint !== undefined) return certificateKey(fingerprint);

  const isBootstrap = user.name.startsWith(bootstrapUserPrefix);
  const secret = isBootstrap ? store.get(bootstrapSecretKey(user.name.slice(bootstrapUserPrefix.length))) : undefined;
  const id = secret ? recordIdFrom(objectOf(secret).metadata.uid ?? '') : tokenRecordOf(user);
  return id === undefined ? undefined : issuedKey(id);
}

/** The chain with one entry for all service accounts of a namespace, of which a user can create any number. */
export const byNamespace = (madeBy: readonly string[]) => [...new Set(madeBy.map(accountableUser))];

/** Whose limit a record counts against: the last user who is no service account, or else the first namespace. */
export const ownerOf = (madeBy: readonly string[]): string =>
  madeBy.findLast((name) => !name.startsWith('system:serviceaccount:')) ?? accountableUser(madeBy[0] ?? '');

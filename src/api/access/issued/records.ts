/**
 * Format and keys of the records of tokens that users have made. A record's ID is the start of its tokens' `jti`, a UUID of
 * version 8. Such a token is valid only while its record exists (ADR 30). Pure.
 */
import { hash } from 'node:crypto';
import { decodeJson } from '../../../lib/text/bytes.ts';
import type { Operation, StoreReader, StoreRecord } from '../../../store/types.ts';

/** An API object. `resource` includes its group, as in `core/secrets`. */
export interface ObjectReference {
  resource: string;
  namespace?: string | undefined;
  name: string;
  uid: string;
}

interface Common {
  /** See `makersOf`. */
  madeBy: string[];
  /** Wall time, like all times here. */
  madeMs: number;
}

interface Signed extends Common {
  untilMs: number;
  /** The signing key. */
  keyId: string;
}

/** One token from a TokenRequest. It needs its account, and the object that it is bound to. */
export interface SingleRecord extends Signed {
  type: 'token';
  account: ObjectReference;
  bound?: ObjectReference | undefined;
}

/** All further tokens of a user who has many. Times and key are those of the latest write. */
export interface SharedRecord extends Signed {
  type: 'tokens';
  /** The first accounts, as NAMESPACE/NAME. */
  accounts: string[];
}

/** A Secret that holds a token, or a CertificateSigningRequest. It is written and deleted with that object. */
export interface ObjectRecord extends Common {
  type: 'token-secret' | 'bootstrap-token' | 'certificate-request';
  object: ObjectReference;
}

export type IssuedRecord = SingleRecord | SharedRecord | ObjectRecord;

export interface StoredRecord {
  id: string;
  record: IssuedRecord;
  modRevision: number;
}

const issuedPrefix = '/kontiki/issued/records/';
export const issuedKey = (id: string) => `${issuedPrefix}${id}`;

/** Holds the user name of the latest revocation, so that each node closes that user's open requests. */
export const revocationKey = '/kontiki/issued/revocation';

/** The first four groups of a UUID, with version 8. An object's record has the ID that its UID gives. */
export const recordIdFrom = (uuid: string) => `${uuid.slice(0, 14)}8${uuid.slice(15, 23)}`;

/** The first group of the IDs of an owner's token records, so that one read finds them. */
export const ownerGroup = (owner: string) => hash('sha256', owner).slice(0, 8);

export function issuedRecords(store: Pick<StoreReader, 'list'>, idPrefix = ''): StoredRecord[] {
  return store.list(issuedKey(idPrefix)).records.map(({ key, value, modRevision }) => ({
    id: key.slice(issuedPrefix.length),
    record: decodeJson(value),
    modRevision,
  }));
}

export const madeByIn = (stored: StoreRecord | undefined): string[] =>
  (stored && decodeJson<{ madeBy?: string[] }>(stored.value).madeBy) ?? [];

export const putRecord = (id: string, record: IssuedRecord): Operation => ({
  type: 'put',
  key: issuedKey(id),
  value: Buffer.from(JSON.stringify(record)),
});

export const deleteRecord = (id: string): Operation => ({ type: 'delete', key: issuedKey(id) });

/** Reads the records of members. A thousand machines are looked at many times a second, so each record is decoded only once. */
import { decodeJson } from '../lib/bytes.ts';
import type { StoreReader, StoreRecord } from '../store/types.ts';
import { type MemberRecord, memberPrefix } from './cluster-records.ts';

const decoded = new WeakMap<StoreRecord, MemberRecord>();

/** All callers share the result, so it is frozen. */
export function memberIn(record: StoreRecord): MemberRecord {
  let member = decoded.get(record);
  if (!member) {
    member = Object.freeze(decodeJson<MemberRecord>(record.value));
    decoded.set(record, member);
  }
  return member;
}

/** The members in the order of their ids. */
export function membersIn(store: Pick<StoreReader, 'list'>): MemberRecord[] {
  return store.list(memberPrefix).records.map(memberIn);
}

export function memberNamed(store: Pick<StoreReader, 'list'>, nodeName: string): MemberRecord | undefined {
  return membersIn(store).find((member) => member.nodeName === nodeName);
}

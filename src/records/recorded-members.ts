import type { StoreReader } from '../store/types.ts';
import { type MemberRecord, memberRecords } from './cluster-records.ts';

/** Sorted by ID. */
export const membersIn = (store: Pick<StoreReader, 'list'>): MemberRecord[] => memberRecords.list(store);

export function memberNamed(store: Pick<StoreReader, 'list'>, nodeName: string): MemberRecord | undefined {
  return membersIn(store).find((member) => member.nodeName === nodeName);
}

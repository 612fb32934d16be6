/** What records count for in the state's budget and in quotas. */
import { sizeOf } from './lazy-record.ts';
import type { StoreRecord } from './types.ts';

/** What a record takes beside its value: its key, indexes, and its metadata in the controllers' caches. */
export const recordOverheadBytes = 1024;

export const countedBytes = ({ keys, valueBytes }: { keys: number; valueBytes: number }): number =>
  valueBytes + keys * recordOverheadBytes;

export const countedSize = (record: StoreRecord): number => sizeOf(record) + recordOverheadBytes;

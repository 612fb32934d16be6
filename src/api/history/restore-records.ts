/** The stored records of restores. They let a retry find the point in time of the attempt before it. */
import type { RestorationRun } from '../../history/client/restore-text.ts';
import { decodeJson } from '../../lib/text/bytes.ts';
import type { StoreReader } from '../../store/types.ts';

export const restoreRecordPrefix = '/kontiki/restorations/';

export interface RestoreRecord extends RestorationRun {
  user: string;
  seenMs: number;
  /** The uid of the requested object, if this restore has created it. */
  createdUid?: string;
}

/** Newest first. */
export function restoreRecords(store: StoreReader): RestoreRecord[] {
  const { records } = store.list(restoreRecordPrefix);
  return records.toSorted((a, b) => b.createRevision - a.createRevision).map(({ value }) => decodeJson(value));
}

/** The failed restore that has created this object and deleted it again. */
export function rolledBackRestore(records: readonly RestoreRecord[], uid: string | undefined): RestoreRecord | undefined {
  const run = creatorOf(records, uid);
  return run?.state === 'failed' && !run.left?.includes(run.object) ? run : undefined;
}

/** The restore that has created this object, unless it or a later one has succeeded. */
export function unfinishedRestore(records: readonly RestoreRecord[], uid: string | undefined): RestoreRecord | undefined {
  const run = creatorOf(records, uid);
  if (!run) return undefined;

  const since = records.slice(0, records.indexOf(run) + 1);
  const isDone = since.some(
    ({ state, object, namespace }) => state === 'done' && object === run.object && namespace === run.namespace,
  );
  return isDone ? undefined : run;
}

export const isRestored = (store: StoreReader, uid: string): boolean => creatorOf(restoreRecords(store), uid) !== undefined;

const creatorOf = (records: readonly RestoreRecord[], uid: string | undefined) =>
  records.find(({ createdUid }) => createdUid !== undefined && createdUid === uid);

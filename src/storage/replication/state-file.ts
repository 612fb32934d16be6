/** The `.json` file next to a replica: its ReplicaState, and data to check that the other files still match it. */

import { isObject, tryParse } from '../../lib/collections/json.ts';
import type { ReplicaState } from './history.ts';
import type { ReplicaDisk } from './replica-disk.ts';

interface Stored extends ReplicaState {
  /** The replica's file is at least this large. */
  size?: number;
  /** Equals `term`, unless release 0.2.0 has written since, which keeps `history` without advancing it. */
  historyTerm?: number;
  /** Likewise for `common`, which that release raises when it follows a writer within the same term. */
  historyCommon?: number;
}

/** Undefined when the file is missing or damaged. `size` is 0 where it is not known. */
export async function readState(disk: ReplicaDisk, path: string): Promise<{ state: ReplicaState; size: number } | undefined> {
  const stored = tryParse((await disk.readText(path)) ?? '');
  if (!isObject(stored) || ![stored.term, stored.line, stored.common].every(Number.isSafeInteger)) return undefined;
  const {
    term,
    line,
    common,
    history,
    baseline,
    partial,
    isFollower,
    historyTerm,
    historyCommon,
    size = 0,
  } = stored as unknown as Stored;
  const isOwn = historyTerm === term && historyCommon === common;
  const own = { history, partial, ...(baseline && { baseline }) };
  return { state: { term, line, common, ...(isOwn && own), ...(isFollower && { isFollower }) }, size };
}

export function writeState(disk: ReplicaDisk, path: string, state: ReplicaState, size: number): Promise<void> {
  const stored: Stored = { ...state, size, historyTerm: state.term, historyCommon: state.common };
  return disk.writeText(path, JSON.stringify(stored));
}

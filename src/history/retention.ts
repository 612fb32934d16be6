/** Decides which history files to delete, and which to backfill from another node. Pure. */
import type { HistoryFile } from './archive.ts';

export interface RetentionLimits {
  /** Older history is deleted. */
  sinceMs: number;
  bytesMax: number;
}

/**
 * The files to delete. The history is dropped from its oldest end, in segments that begin with a state. The latest segment stays
 * unless even its state is too large. Changes before the first state, which was damaged, still show who did what.
 */
export function surplus(files: readonly HistoryFile[], { sinceMs, bytesMax }: RetentionLimits): HistoryFile[] {
  const states = files.filter(({ kind }) => kind === 'state');
  let begin = 0;
  const bytesFrom = (revision: number) => files.reduce((sum, { to, bytes }) => sum + (to >= revision ? bytes : 0), 0);
  while (begin < states.length) {
    const next = states[begin + 1];
    const isOld = next !== undefined && next.toMs <= sinceMs;
    if (!isOld && bytesFrom(states[begin]!.to) <= bytesMax) break;
    begin++;
  }
  const first = states[begin];
  const before = first ? files.filter(({ kind, to }) => to < first.to || (kind === 'changes' && to === first.to)) : [...files];
  return begin > 0 || bytesFrom(0) > bytesMax ? before : before.filter(({ toMs }) => toMs <= sinceMs);
}

/** Another node's files that fill local gaps, newest first, within the size limit. */
export function lacking(
  own: readonly HistoryFile[],
  others: readonly HistoryFile[],
  { sinceMs, bytesMax }: RetentionLimits,
): HistoryFile[] {
  const known = [...own];
  let bytesLeft = bytesMax - own.reduce((sum, { bytes }) => sum + bytes, 0);
  const wanted: HistoryFile[] = [];
  const firstState = own.find(({ kind }) => kind === 'state')?.to ?? Number.POSITIVE_INFINITY;
  for (const file of others.toSorted((a, b) => b.to - a.to)) {
    const isNew = file.kind === 'state' ? file.to < firstState : !isCovered(file, known);
    if (!isNew || file.toMs < sinceMs) continue;
    if (file.bytes > bytesLeft) break;
    bytesLeft -= file.bytes;
    wanted.push(file);
    known.push(file);
  }
  return wanted;
}

/** Whether the changes of all its revisions are in the others. */
function isCovered({ from, to }: HistoryFile, others: readonly HistoryFile[]): boolean {
  let next = from;
  const changes = others.filter(({ kind }) => kind === 'changes').sort((a, b) => a.from - b.from);
  for (const other of changes) if (other.from <= next && other.to >= next) next = other.to + 1;
  return next > to;
}

/**
 * Decides which history files to thin, to delete, and to backfill from another node. A segment is a checkpoint with the changes
 * up to the next one. The latest segment is neither thinned nor deleted. Pure.
 */
import { coverage, type HistoryFile, isCheckpoint, totalBytes } from './files.ts';

export interface RetentionLimits {
  /** Older history is deleted. */
  sinceMs: number;
  bytesMax: number;
}

/** A running node begins a segment at least this often. */
export const segmentMsMax = 86_400_000;

/**
 * The time before which the history has expired. A longer pause between two files counts as one segment: the node was off or idle, or
 * its clock has jumped ahead, which must not erase everything.
 */
export function expiryMs(files: readonly HistoryFile[], nowMs: number, keepMs: number): number {
  const times = files.filter((file) => (isChanges(file) || isCheckpoint(file)) && file.toMs < nowMs).map(({ toMs }) => toMs);
  let [atMs, leftMs] = [nowMs, keepMs];
  for (const earlierMs of times.sort((a, b) => b - a)) {
    const countedMs = Math.min(atMs - earlierMs, segmentMsMax);
    if (countedMs >= leftMs) return earlierMs + countedMs - leftMs;
    [atMs, leftMs] = [earlierMs, leftMs - countedMs];
  }
  return atMs - leftMs;
}

const isChanges = ({ kind }: HistoryFile) => kind === 'changes';

/** What goes if the history begins at this checkpoint. */
const before = (files: readonly HistoryFile[], checkpoint: HistoryFile | undefined) =>
  checkpoint ? files.slice(0, files.indexOf(checkpoint)) : [];

/** The files that have expired. Changes before the first checkpoint, which was damaged, still show who did what until then. */
export function expired(files: readonly HistoryFile[], sinceMs: number): HistoryFile[] {
  const checkpoints = files.filter(isCheckpoint);
  let begin = 0;
  for (const next of checkpoints.slice(1)) {
    if (next.toMs > sinceMs) break;
    begin++;
  }
  return before(files, checkpoints[begin]).filter(({ toMs }) => begin > 0 || toMs <= sinceMs);
}

export function oldestSegment(files: readonly HistoryFile[]): HistoryFile[] {
  return before(files, files.slice(1).find(isCheckpoint));
}

/** The changes of the oldest segment that still has all status updates. */
export function segmentToThin(files: readonly HistoryFile[]): HistoryFile[] {
  const segment: HistoryFile[] = [];
  for (const file of files) {
    if (file.format === 'changes') segment.push(file);
    else if (isCheckpoint(file) && segment.length > 0) return segment;
  }
  return [];
}

/** The indexes that do not follow from an earlier one: the first, and those after a gap. */
export function baseCheckpoints(files: readonly HistoryFile[]): HistoryFile[] {
  const isRecorded = coverage(files.filter(isChanges));
  const indexes = files.filter(({ format }) => format === 'index');
  return indexes.filter(({ to }, position) => position === 0 || !isRecorded(indexes[position - 1]!.to + 1, to));
}

/** Another node's changes and checkpoints that fill local gaps, newest first, within the limits. */
export function lacking(
  own: readonly HistoryFile[],
  others: readonly HistoryFile[],
  { sinceMs, bytesMax }: RetentionLimits,
): HistoryFile[] {
  const isRecorded = coverage(own.filter(isChanges));
  const first = own.find(isCheckpoint)?.to ?? Number.POSITIVE_INFINITY;
  let bytesLeft = bytesMax - totalBytes(own);

  const wanted: HistoryFile[] = [];
  for (const file of others.toSorted((a, b) => b.to - a.to)) {
    const isNew = isChanges(file) ? !isRecorded(file.from, file.to) : isCheckpoint(file) && file.to < first;
    if (!isNew || file.toMs < sinceMs) continue;
    if (file.bytes > bytesLeft) break;
    bytesLeft -= file.bytes;
    wanted.push(file);
  }
  return wanted;
}

/** Computes when the next backup is due, and since when one is overdue. Pure; all times are wall times in milliseconds. */
import { isInFuture, periodLeftMs } from '../../lib/time/stored-time.ts';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import { backedUpMs, backupErrorOf, damagedBackupsOf, wantsBackup } from '../../machinery/volumes/backups.ts';
import { localVolumeOf } from '../../machinery/volumes/local.ts';
import { isSnapshot } from '../../machinery/volumes/snapshots.ts';
import type { BackupNode, BackupState, BackupStatus, LastBackup, OverdueVolume } from '../../rpc/messages/backup.ts';

const timeoutMsMax = 3_600_000;

export const regularMsOf = ({ regularMs, savedMs }: LastBackup): number => regularMs ?? savedMs;

export function dueInMs(last: LastBackup | undefined, everyMs: number, nowMs: number): number {
  return last ? periodLeftMs(regularMsOf(last), everyMs, nowMs) : 0;
}

export function backupStatus({ makers, last, key, origin }: BackupState, nowMs: number): BackupStatus {
  const current = makers.map(({ problem, ...maker }) => (isCurrent(problem, last) ? { ...maker, problem } : maker));
  const known = { makers: current, ...(last ? { last } : {}), ...(key ? { key } : {}) };
  if (makers.length === 0) return { ...known, isOverdue: false };
  if (origin?.pause) return { ...known, isPaused: true, isOverdue: true };
  const everyMs = Math.min(...makers.map((maker) => maker.everyMs));
  const sinceMs = Math.min(...makers.map((maker) => maker.sinceMs));
  // The first backup is due at once.
  const dueMs = last ? regularMsOf(last) + everyMs : sinceMs;
  const nextMs = isInFuture(dueMs - everyMs, nowMs) ? nowMs : dueMs;
  return { ...known, nextMs, isOverdue: nowMs > nextMs + timeoutMs(everyMs) };
}

/** A failure that precedes another node's success may be obsolete. */
const isCurrent = (problem: BackupNode['problem'], last: LastBackup | undefined): boolean =>
  problem !== undefined && problem.atMs > (last?.savedMs ?? 0);

/** A node of 1.3.0 also reports obsolete failures. */
export const stateFailures = ({ makers, last }: Pick<BackupState, 'makers' | 'last'>): { nodeName: string; message: string }[] =>
  makers.flatMap(({ nodeName, problem }) => (problem && isCurrent(problem, last) ? { nodeName, message: problem.message } : []));

/** Backups are made, but the operator has not chosen whether they are encrypted. */
export const isKeyMissing = ({ makers, key }: Pick<BackupStatus, 'makers' | 'key'>) => makers.length > 0 && !key;

const timeoutMs = (everyMs: number) => Math.min(everyMs / 2, timeoutMsMax);

/** `sharedMs`: the backup interval in the cluster settings, which workers need not know. */
export function overdueVolumes(
  volumes: readonly PersistentVolume[],
  makers: readonly BackupNode[],
  nowMs: number,
  sharedMs?: number,
): OverdueVolume[] {
  return volumes.filter(wantsBackup).flatMap((volume) => {
    const nodeName = localVolumeOf(volume)?.node ?? '';
    const everyMs = makers.find((each) => each.nodeName === nodeName)?.everyMs ?? sharedMs;
    const savedMs = backedUpMs(volume);
    const sinceMs = savedMs ?? new Date(volume.metadata.creationTimestamp ?? 0).getTime();
    if (everyMs !== undefined && nowMs <= sinceMs + everyMs + timeoutMs(everyMs)) return [];
    const { namespace, name } = volume.spec?.claimRef ?? {};
    const overdue: OverdueVolume = { claim: `${namespace}/${name}`, nodeName, isUnconfigured: everyMs === undefined };
    return [savedMs === undefined ? overdue : { ...overdue, savedMs }];
  });
}

export function volumeCoverage(
  volumes: readonly PersistentVolume[],
): Pick<BackupStatus, 'volumesWithoutBackup' | 'damagedVolumes' | 'failedVolumes'> {
  const claimOf = ({ spec }: PersistentVolume) => `${spec?.claimRef?.namespace}/${spec?.claimRef?.name}`;
  const bound = volumes.filter((volume) => volume.status?.phase === 'Bound' && !isSnapshot(volume));

  const withoutBackup = bound.filter((volume) => !wantsBackup(volume) || backedUpMs(volume) === undefined);
  const damagedVolumes = bound.flatMap((volume) => {
    const backups = damagedBackupsOf(volume);
    return backups ? [{ claim: claimOf(volume), backups }] : [];
  });
  const failedVolumes = bound.flatMap((volume) => {
    const message = backupErrorOf(volume);
    return message === undefined ? [] : [{ claim: claimOf(volume), message }];
  });
  return {
    volumesWithoutBackup: withoutBackup.map(claimOf).sort(),
    damagedVolumes,
    ...(failedVolumes.length > 0 && { failedVolumes }),
  };
}

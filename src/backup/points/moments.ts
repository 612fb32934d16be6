/** Chooses the volume backups of a recovery point, so that the volumes of a pod are from one moment. Pure. */
import { basename } from 'node:path';
import { type Dated, inOrder } from '../order.ts';
import { dateOf } from '../timed-name.ts';
import type { ListedVolumeBackup } from '../volumes/catalog.ts';
import { claimKey, groupsOf, historyOf, type PointFault, type PointVolume } from './point.ts';

export const momentOf = (manifest: string): number => Date.parse(dateOf(basename(manifest)));

/**
 * Gives each group its last common moment until `untilMs`, or else its first one. A backup that a volume already names counts
 * even if it is not listed: an older one must not hide its loss.
 */
export function assignBackups(
  volumes: readonly PointVolume[],
  listed: readonly (ListedVolumeBackup & Dated)[],
  untilMs = Number.POSITIVE_INFINITY,
): PointVolume[] {
  const byClaim = Map.groupBy(listed, claimKey);
  return groupsOf(volumes).flatMap((group) => {
    const members = group.map((volume) => ({ volume, paths: pathsByMoment(volume, byClaim.get(claimKey(volume)) ?? []) }));
    const named = group.flatMap(({ backup }) => (backup ? { savedAt: dateOf(basename(backup)) } : []));
    const ofGroup = group.flatMap((volume) => historyOf(volume, byClaim.get(claimKey(volume)) ?? []));
    const order = inOrder<Dated>([...ofGroup, ...named]).map(({ savedAt }) => Date.parse(savedAt));
    // The clock of the volumes' node may be ahead.
    const limitMs = Math.max(untilMs, ...named.map(({ savedAt }) => Date.parse(savedAt)));
    const choose = (moments: number[]) =>
      order.findLast((ms) => moments.includes(ms) && ms <= limitMs) ?? order.find((ms) => moments.includes(ms));

    // A single requested backup of an excluded volume must not hold the others back.
    const hasScheduled = group.some(({ excluded }) => !excluded);
    const deciding = members.filter(({ volume, paths }) => paths.size > 0 && !(hasScheduled && volume.excluded));
    const common = choose([...(deciding[0]?.paths.keys() ?? [])].filter((ms) => deciding.every(({ paths }) => paths.has(ms))));

    return members.map((member) => {
      const moment = common ?? (deciding.includes(member) ? choose([...member.paths.keys()]) : undefined);
      return { ...member.volume, backup: moment === undefined ? undefined : member.paths.get(moment) };
    });
  });
}

function pathsByMoment(volume: PointVolume, listed: readonly ListedVolumeBackup[]): Map<number, string> {
  const paths = [...(volume.backup ? [volume.backup] : []), ...historyOf(volume, listed).map(({ path }) => path)];
  return new Map(paths.map((path) => [momentOf(path), path]));
}

/** What a group lacks, even if all its files are intact. */
export function groupFaults(group: readonly PointVolume[]): PointFault[] {
  const moments = new Set(group.flatMap(({ backup }) => (backup ? momentOf(backup) : [])));
  return group.flatMap((volume): PointFault[] => {
    const about = { part: 'volume', claim: claimKey(volume) } as const;
    if (!volume.backup) return volume.excluded ? [] : [{ reason: 'NoBackup', ...about }];
    return moments.size > 1 ? [{ reason: 'MixedMoments', ...about, file: volume.backup }] : [];
  });
}

/**
 * The backups of one volume that a lost record may have named. The last one before the state may have been unfinished, and the
 * next one may have finished while the state was uploaded. `history` is sorted.
 */
export function backupsAround(history: readonly ListedVolumeBackup[], savedAt: string): ListedVolumeBackup[] {
  const next = history.findLastIndex((backup) => backup.savedAt <= savedAt) + 1;
  return history.slice(Math.max(0, next - 2), next + 1);
}

/** Finds the backups of a volume that have its cluster's ID, but that the cluster has not made. */
import { findHold, type Hold } from '../../backup/hold.ts';
import { inOrder } from '../../backup/order.ts';
import type { BackupTarget, PruneGuard } from '../../backup/target.ts';
import { listSeries, type OrderedVolumeBackup, type SeriesName, skimSeries } from '../../backup/volumes/catalog.ts';
import { IndexCache } from '../../backup/volumes/index-cache.ts';
import type { BackupMemory } from '../../machinery/volumes/backups.ts';

/** Names have whole seconds. */
const lastDateOf = ({ savedAt }: BackupMemory) => savedAt?.replace(/\.\d+Z$/, 'Z');

/** Of those that are newer than the last one that the PV remembers, only the interrupted attempts are its own. Pure. */
export function foreignBackups(backups: readonly OrderedVolumeBackup[], clusterId: string, memory: BackupMemory): string[] {
  const lastAt = lastDateOf(memory);
  const ordered = inOrder<Partial<OrderedVolumeBackup> & { savedAt: string }>(
    lastAt ? [...backups, { savedAt: lastAt }] : backups,
  );
  const newer = ordered.slice(ordered.findLastIndex(({ savedAt }) => savedAt === lastAt) + 1);

  return newer.flatMap(({ path, about, attempt, follows }) => {
    // A restored cluster has another ID, and a volume from the trash another UID. Both continue the series.
    if (!path || about?.clusterId !== clusterId || about.volumeUid !== memory.volumeUid) return [];
    // Release 1.1 records no attempt.
    const isOwn = attempt ? attempt === memory.attempt : follows === undefined || follows === memory.savedAt;
    return isOwn ? [] : path;
  });
}

/** `memory` must not come from a cache: a stale one makes the cluster's own backups foreign. */
export async function volumeHold(
  target: BackupTarget,
  guard: PruneGuard,
  { series, memory }: { series: SeriesName; memory: BackupMemory },
  nowMs: number,
): Promise<Hold | undefined> {
  const cache = new IndexCache(target);
  let { backups } = await skimSeries(target, series, cache);
  // Only their manifests say who has made the newer ones.
  if (backups.at(-1)?.savedAt !== lastDateOf(memory)) backups = await listSeries(target, series, cache);
  const foreign = foreignBackups(backups, guard.clusterId, memory);
  return findHold(target, guard, { all: backups.map(({ path }) => path), foreign, earlier: memory.hold }, nowMs);
}

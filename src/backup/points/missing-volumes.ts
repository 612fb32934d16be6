/** Finds the volume backups that have vanished, whether or not a point names them. Most are made between two points. */
import { basename, dirname } from 'node:path';
import { forEachConcurrently } from '../../lib/async/promises.ts';
import { type BackupTarget, claimsAtOnce } from '../target.ts';
import { sizesIn } from '../volumes/audit.ts';
import type { ListedVolumeBackup } from '../volumes/catalog.ts';
import { volumeBackupsInOrder } from '../volumes/catalog.ts';
import { IndexCache } from '../volumes/index-cache.ts';
import { blobDirOf, firstReadable } from '../volumes/manifest.ts';
import { markerPath } from '../volumes/markers.ts';
import { deletionMarker } from './deletions.ts';
import { momentOf } from './moments.ts';

/**
 * The paths of the missing manifests. The latest backup of a series names the earlier ones, and only the cluster knows the latest
 * itself. Read `remembered`, those latest manifests, before `listed`.
 */
export async function missingVolumeBackups(
  target: BackupTarget,
  listed: readonly ListedVolumeBackup[],
  remembered: readonly string[],
  cache = new IndexCache(target),
): Promise<string[]> {
  const bySeries = Map.groupBy(listed, ({ path }) => blobDirOf(path));
  const candidates = remembered.filter(
    (last) => !bySeries.get(blobDirOf(last))?.some(({ path }) => momentOf(path) >= momentOf(last)),
  );

  const present = new Set(listed.map(({ path }) => path));
  await forEachConcurrently(bySeries, claimsAtOnce, async ([dir, backups]) => {
    const latest = (await volumeBackupsInOrder(target, backups, cache)).slice(-1);
    const { retained = [] } = (await firstReadable(target, latest, cache)) ?? {};
    const absent = retained.filter((name) => !present.has(`${dirname(dir)}/${name}`));
    if (absent.length === 0) return;

    const files = await sizesIn(target, dir);
    const unexplained = absent.filter((name) => !files.has(basename(markerPath(dir, name, 'pruned'))));
    candidates.push(...unexplained.map((name) => `${dirname(dir)}/${name}`));
  });

  const missing: string[] = [];
  for (const [dir, paths] of Map.groupBy(candidates, (path) => dirname(path))) {
    const files = await sizesIn(target, dir);
    missing.push(...paths.filter((path) => !files.has(deletionMarker(basename(path)))));
  }
  return missing.sort();
}

/** The volume backups that recovery points need. A point protects them for as long as its state or its record exists. */
import { backupOf } from '../state-names.ts';
import type { BackupTarget } from '../target.ts';
import type { OrderedVolumeBackup } from '../volumes/catalog.ts';
import { blobDirOf } from '../volumes/manifest.ts';
import { Contents } from './contents.ts';
import { backupsAround } from './moments.ts';
import { claimKey, groupsOf, mayBeOf } from './point.ts';
import { pointNames, readRecords } from './record-file.ts';

/** The paths of one volume's backups that must stay, also of missing ones. `listed` has its backups, by date. */
export async function protectedBackups(target: BackupTarget, listed: readonly OrderedVolumeBackup[]): Promise<Set<string>> {
  const claims = new Set(listed.map(claimKey));
  const contents = new Contents(target);

  const needed = new Set<string | undefined>();
  for (const { name, point } of await readRecords(target, await pointNames(target))) {
    const { savedAt, id: cluster } = backupOf(name)!;
    if (!point) {
      for (const backup of backupsAround(listed, savedAt)) if (mayBeOf(cluster, backup)) needed.add(backup.path);
      continue;
    }

    for (const group of groupsOf(point.volumes)) {
      if (!group.some((volume) => claims.has(claimKey(volume)))) continue;
      for (const { backup } of await contents.completed(group, savedAt)) needed.add(backup);
    }
  }
  const dirs = new Set(listed.map(({ path }) => blobDirOf(path)));
  return new Set([...needed].filter((path) => path !== undefined).filter((path) => dirs.has(blobDirOf(path))));
}

/**
 * The one order of backups, for restores, `latest`, recovery points and pruning. Never compare names or dates to find the newer one.
 *
 * A name has the date of its writer's clock, which may be wrong. So each backup names those that were there before it, but have
 * later dates (`supersedes`). The order is by date, except that those come first. It needs no clock. Dates remain for display, for
 * `--at`, and to tell that two backups are of one moment.
 */
import { dirname } from 'node:path';
import { forEachConcurrently } from '../lib/async/promises.ts';
import { ignoring } from '../lib/errors.ts';
import { readRecord } from './points/record-file.ts';
import { backupOf } from './state-names.ts';
import type { BackupTarget } from './target.ts';
import { readTimedName } from './timed-name.ts';
import type { ListedVolumeBackup } from './volumes/catalog.ts';
import { ignoreDamage, type Manifest, readManifest } from './volumes/manifest.ts';

export interface Dated {
  savedAt: string;
  /** File names. Unknown for a backup whose manifest or record is unreadable. */
  supersedes?: readonly string[];
}

/** Oldest first. Pure. The backups are of one cluster's state, of one PVC, or of the volumes of one pod. */
export function inOrder<T extends Dated>(backups: readonly T[]): T[] {
  const dateOf = (name: string) => readTimedName(name, name.split('.')[1] ?? '')?.savedAt;
  const superseded = new Map(backups.map((backup) => [backup, new Set(backup.supersedes?.map(dateOf))]));

  const ordered: T[] = [];
  for (const backup of backups.toSorted((a, b) => Date.parse(a.savedAt) - Date.parse(b.savedAt))) {
    const successor = ordered.find((other) => superseded.get(other)!.has(backup.savedAt));
    // Backups of one moment stay together.
    const position = successor ? ordered.findIndex(({ savedAt }) => savedAt === successor.savedAt) : ordered.length;
    ordered.splice(position, 0, backup);
  }
  return ordered;
}

export type OrderedVolumeBackup = ListedVolumeBackup & Partial<Pick<Manifest, 'supersedes' | 'about'>>;

/** Reads the manifests, and sorts the backups of each PVC name, oldest first. To compare a pod's volumes, pass them to `inOrder`. */
export async function volumeBackupsInOrder(
  target: BackupTarget,
  listed: readonly ListedVolumeBackup[],
): Promise<OrderedVolumeBackup[]> {
  const backups: OrderedVolumeBackup[] = listed.map((backup) => ({ ...backup }));
  await forEachConcurrently(backups, 8, async (backup) => {
    const manifest = await readManifest(target, backup.path).catch(ignoring('NewerFormat')).catch(ignoreDamage);
    if (manifest?.format === 2) Object.assign(backup, { supersedes: manifest.supersedes, about: manifest.about });
  });
  return [...Map.groupBy(backups, ({ path }) => dirname(path)).values()].flatMap(inOrder);
}

/** Reads the records, and sorts the names of one cluster's states, oldest first. */
export async function statesInOrder(target: BackupTarget, names: readonly string[]): Promise<string[]> {
  const states: (Dated & { name: string })[] = [];
  for (const name of names) states.push({ name, ...backupOf(name)!, supersedes: (await readRecord(target, name))?.supersedes });
  return inOrder(states).map(({ name }) => name);
}

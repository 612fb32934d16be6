/**
 * The one order of backups, for restores, `latest`, recovery points and pruning. Never compare names or dates to find the newer one.
 *
 * A name has the date of its writer's clock, which may be wrong. So each backup names those that were there before it, but have
 * later dates (`supersedes`). The order is by date, except that those come first. It needs no clock. Dates remain for display, for
 * `--at`, and to tell that two backups are of one moment. Pure: `volumeBackupsInOrder` and `statesInOrder` read what it needs.
 */
import { dateOf } from './timed-name.ts';

export interface Dated {
  savedAt: string;
  /** File names. Unknown for a backup whose manifest or record is unreadable. */
  supersedes?: readonly string[];
}

/** Oldest first. The backups are of one cluster's state, of one PVC, or of the volumes of one pod. */
export function inOrder<T extends Dated>(backups: readonly T[]): T[] {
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

/** Applies retention to a series in which manifests may be missing. Backups are given by their names. Pure. */
import { inOrder } from '../order.ts';
import { expiredBackups, type Retention } from '../retention.ts';
import { dateOf } from '../timed-name.ts';

/** The backups that say what they supersede. */
type Known = readonly { name: string; supersedes?: readonly string[] }[];

function datedInOrder(names: readonly string[], known: Known) {
  const supersedes = new Map(known.map((backup) => [backup.name, backup.supersedes]));
  return inOrder([...new Set(names)].map((name) => ({ name, savedAt: dateOf(name), supersedes: supersedes.get(name) })));
}

/** Oldest first. */
export function retainedNames(names: readonly string[], known: Known, retention: Retention): string[] {
  const backups = datedInOrder(names, known);
  const expired = new Set(expiredBackups(backups, retention));
  return backups.filter((backup) => !expired.has(backup)).map(({ name }) => name);
}

/**
 * The listed backups before and after each missing one. A backup reuses only the packs of the one before it, so these two have
 * all that the missing one shares with others.
 */
export function neighborsOfMissing(listed: readonly string[], expected: readonly string[], known: Known): string[] {
  const all = datedInOrder([...listed, ...expected], known).map(({ name }) => name);
  const isListed = (name: string) => listed.includes(name);
  return all
    .flatMap((name, index) => (isListed(name) ? [] : [all.slice(0, index).findLast(isListed), all.slice(index).find(isListed)]))
    .filter((name) => name !== undefined);
}

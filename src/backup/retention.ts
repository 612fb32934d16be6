/** Chooses the backups to delete. Pure. */

/** A backup stays if any rule keeps it. */
export interface Retention extends CalendarRetention {
  /** The latest backups. */
  keep: number;
}

/** The last backup of this many days that have one, in UTC. Likewise for weeks, which start on Monday, and months. */
export interface CalendarRetention {
  keepDaily?: number;
  keepWeekly?: number;
  keepMonthly?: number;
}

export function keepsFewer(next: Retention, previous: Retention): boolean {
  return (['keep', 'keepDaily', 'keepWeekly', 'keepMonthly'] as const).some((rule) => (next[rule] ?? 0) < (previous[rule] ?? 0));
}

const dayOf = (savedAt: string): number => Math.floor(Date.parse(savedAt) / 86_400_000);
/** Day 0 was a Thursday. */
const weekOf = (savedAt: string): number => Math.floor((dayOf(savedAt) + 3) / 7);
const monthOf = (savedAt: string): string => savedAt.slice(0, 7);

/**
 * `backups` are those of one writer, oldest first as order.ts sorts them. The last one always stays. The rules skip `extra` ones, so
 * that these displace no other.
 */
export function expiredBackups<T extends { savedAt: string; extra?: boolean }>(backups: readonly T[], retention: Retention): T[] {
  const regular = backups.filter(({ extra }) => !extra);
  const { keep, keepDaily = 0, keepWeekly = 0, keepMonthly = 0 } = retention;
  const lastOfEach = (periodOf: (savedAt: string) => number | string, count: number): T[] => {
    const byPeriod = new Map(regular.map((backup) => [periodOf(backup.savedAt), backup]));
    return [...byPeriod.values()].reverse().slice(0, count);
  };

  const kept = new Set([
    backups.at(-1),
    ...regular.slice(-Math.max(1, keep)),
    ...lastOfEach(dayOf, keepDaily),
    ...lastOfEach(weekOf, keepWeekly),
    ...lastOfEach(monthOf, keepMonthly),
  ]);
  return backups.filter((backup) => !kept.has(backup));
}

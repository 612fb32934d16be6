/** Backup names, which sort by time and identify their writer. Pure. */
const pattern = /^(\d{4}-\d\d-\d\d)T(\d\d)(\d\d)(\d\d)Z-([0-9a-f]{8})\.([a-z]+)$/;

/** `id`: eight hexadecimal digits. */
export function timedName(ms: number, id: string, kind: string): string {
  return `${new Date(ms).toISOString().slice(0, 19).replaceAll(':', '')}Z-${id}.${kind}`;
}

/** Undefined for files that are not backups of this kind. */
export function readTimedName(name: string, kind: string): { savedAt: string; id: string } | undefined {
  const [, day, hours, minutes, seconds, id, found] = pattern.exec(name) ?? [];
  return id === undefined || found !== kind ? undefined : { savedAt: `${day}T${hours}:${minutes}:${seconds}Z`, id };
}

/**
 * One writer's backups beyond its latest `keep`; never the last one. A backup dated after `nowMs` means that a clock is or was
 * wrong, and then the names do not show which is newer. So `keep` backups stay on each side of now.
 */
export function backupsToPrune(names: readonly string[], id: string, kind: string, keep: number, nowMs: number): string[] {
  const own = names.filter((name) => readTimedName(name, kind)?.id === id).sort();
  const now = timedName(nowMs, id, kind);
  const sides = [own.filter((name) => name <= now), own.filter((name) => name > now)];
  return sides.flatMap((side) => side.slice(0, -Math.max(1, keep)));
}

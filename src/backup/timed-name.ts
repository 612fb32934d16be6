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

/** Of any kind of backup; empty for other files. */
export const dateOf = (name: string): string => readTimedName(name, name.split('.')[1] ?? '')?.savedAt ?? '';

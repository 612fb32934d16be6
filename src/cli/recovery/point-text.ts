/** The output for recovery points. Pure. */
import { type Dated, inOrder } from '../../backup/order.ts';
import { type CheckedPoint, isComplete, isLoss, lackingClaims } from '../../backup/points/point.ts';
import { recordPath } from '../../backup/points/record-file.ts';
import { faultText } from '../../backup/points/text.ts';
import { backupOf } from '../../backup/state-names.ts';
import type { Stored } from '../../backup/target.ts';
import { readableBytes } from '../../machinery/values/words.ts';
import { lacksFix, lacksText } from '../../machinery/volumes/backup-report.ts';
import { textTable } from '../terminal/output.ts';

/** A file that was named by hand has neither a time nor a cluster. */
export type ListedBackup = Stored & (ReturnType<typeof shownPoint> | { savedAt: string | null; cluster: string | null });

const keyCharsShown = 12;

export const shownPoint = (point: CheckedPoint) => ({
  ...point,
  complete: isComplete(point),
  lacks: lackingClaims(point),
});

export function listedBackups(stored: readonly Stored[], points: readonly CheckedPoint[]): ListedBackup[] {
  const byName = new Map<string, ListedBackup>();
  for (const file of stored) {
    const { savedAt = null, id = null } = backupOf(file.name) ?? {};
    byName.set(file.name, { ...file, savedAt, cluster: id });
  }
  for (const point of points) byName.set(point.name, { ...shownPoint(point), bytes: byName.get(point.name)?.bytes ?? 0 });
  const byDate = [...byName.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  const isDated = (backup: ListedBackup): backup is ListedBackup & Dated => backup.savedAt !== null;
  return [...inOrder(byDate.filter(isDated)), ...byDate.filter((backup) => !isDated(backup))];
}

export function pointTable(backups: readonly ListedBackup[]): string {
  const rows = backups.map((backup) => [
    ...[backup.name, backup.savedAt ?? '-', readableBytes(backup.bytes), backup.cluster ?? '-'],
    ...('complete' in backup ? contentCells(backup) : ['-', '-', '-', '-', '-']),
  ]);
  return textTable([['NAME', 'SAVED', 'SIZE', 'CLUSTER', 'VOLUMES', 'EXCLUDED', 'IMAGES', 'KEYS', 'STATUS'], ...rows]);
}

function contentCells(point: CheckedPoint): string[] {
  const { volumes, images, imagesExcluded, keys, rebuilt } = point;
  const leftOut = volumes.filter(({ excluded, backup }) => excluded && !backup).length;
  return [
    String(volumes.length - leftOut),
    rebuilt ? '-' : String(leftOut - lackingClaims(point).length),
    imagesExcluded ? 'excluded' : String(images.filter((path) => path.endsWith('.image')).length),
    keys.map((key) => key.slice(0, keyCharsShown)).join() || 'none',
    statusOf(point),
  ];
}

function statusOf(point: CheckedPoint): string {
  const [first, ...others] = point.faults;
  if (!first) return partialText(point) ?? (point.rebuilt ? 'REBUILT: may lack PVCs' : 'complete');
  return `INCOMPLETE: ${faultText(first)}${others.length > 0 ? `, and ${others.length} more` : ''}`;
}

function partialText(point: CheckedPoint): string | undefined {
  const claims = lackingClaims(point);
  return claims.length > 0 ? `PARTIAL: ${lacksText(claims)}` : undefined;
}

/** Names each fault once, however many points have it. */
export function verifiedLines(points: readonly CheckedPoint[]): string[] {
  const incomplete = points.filter(({ faults }) => faults.length > 0);
  const faults = incomplete.flatMap((point) => point.faults);
  const losses = faults.filter(isLoss);
  const rebuilt = points.filter((point) => point.rebuilt).length;
  const unverified = new Set(points.flatMap((point) => point.unverified ?? [])).size;

  const lines = [
    `recovery points: ${points.filter(isComplete).length} of ${points.length} are complete`,
    ...incomplete.map(({ name }) => `  INCOMPLETE: ${name}`),
    ...new Set(faults.map((fault) => `  ${faultText(fault)}`)),
  ];
  const partial = points.slice(-1).flatMap((latest) => partialText(latest) ?? []);
  for (const text of partial) lines.push(`  the latest is ${text}; ${lacksFix}`);
  if (rebuilt > 0) lines.push(`  points without a record: ${rebuilt}; they were rebuilt from the backups that remain`);
  if (unverified > 0)
    lines.push(`  files without a checksum: ${unverified}; encrypted ones are checked only with --recovery-key`);
  if (losses.some(({ part, reason }) => part === 'image' && reason === 'Damaged'))
    lines.push('  delete the damaged image files, so that the nodes upload them again');
  for (const { name, rebuilt, faults } of incomplete) {
    if (!rebuilt && faults.some(({ part, reason }) => part === 'state' && reason === 'Missing'))
      lines.push(`  if you have deleted ${name}, also delete ${recordPath(name)}`);
  }
  if (losses.length > 0) lines.push('  check the backup target, then make a new point: kontiki backup create --volumes');
  return lines;
}

/** The output for scheduled backups. Pure. */

import { holdText, isKeyMissing, stateFailures } from '../../cluster/backup/cli.ts';
import { lacksFix, lacksText } from '../../machinery/volumes/backup-report.ts';
import { finishRestoreFix } from '../../machinery/volumes/restoring.ts';
import type { BackupStatus, OverdueVolume } from '../../rpc/messages/backup.ts';

const volumesShown = 10;
const timeOf = (ms: number) => `${new Date(ms).toISOString().slice(0, 16).replace('T', ' ')} UTC`;

export function backupLines(status: BackupStatus, isRestorePending = false): string[] {
  if (status.isPaused && isRestorePending) return [`backups: PAUSED since the restore; ${finishRestoreFix}`];
  if (status.isPaused) return ['backups: PAUSED since the restore; if this cluster replaces the original: kontiki backup resume'];
  return [...stateLines(status), ...holdLines(status), ...volumeLines(status.overdueVolumes ?? []), ...coverageLines(status)];
}

function holdLines({ holds = [], clocksDiffer }: BackupStatus): string[] {
  const lines = holds.map(holdText).flatMap(({ cause, fix }) => [`  NOT PRUNED: ${cause}`, `    ${fix}`]);
  return clocksDiffer ? [...lines, "  NOT PRUNED: the nodes' clocks differ; see kontiki alert list"] : lines;
}

function coverageLines({ volumesWithoutBackup = [], damagedVolumes = [], failedVolumes = [] }: BackupStatus): string[] {
  const named = (claims: readonly string[]) =>
    claims.slice(0, volumesShown).join(', ') + (claims.length > volumesShown ? ` and ${claims.length - volumesShown} more` : '');

  const lines: string[] = [];
  if (volumesWithoutBackup.length > 0)
    lines.push(
      `PVCs without a scheduled backup: ${named(volumesWithoutBackup)}; backup.allVolumes covers local and replicated ones`,
    );
  if (damagedVolumes.length > 0)
    lines.push(`DAMAGED volume backups: ${named(damagedVolumes.map(({ claim }) => claim))}; run kontiki backup verify`);
  if (failedVolumes[0])
    lines.push(`FAILED volume backups: ${named(failedVolumes.map(({ claim }) => claim))}; ${failedVolumes[0].message}`);
  return lines;
}

function volumeLines(overdue: readonly OverdueVolume[]): string[] {
  const lines = overdue.slice(0, volumesShown).map(({ claim, nodeName, savedMs, isUnconfigured }) => {
    const why = isUnconfigured ? '; backup.to is not set' : '';
    return `  ${claim} on ${nodeName}: ${savedMs === undefined ? 'never backed up' : `last backup ${timeOf(savedMs)}`}${why}`;
  });
  if (overdue.length > volumesShown) lines.push(`  … and ${overdue.length - volumesShown} more`);
  return overdue.length === 0 ? [] : [`backups of ${overdue.length} volumes: OVERDUE; kubectl describe pvc shows why`, ...lines];
}

function stateLines({ makers, last, key, nextMs, isOverdue }: BackupStatus): string[] {
  const latest = last ? `last backup ${timeOf(last.savedMs)} by ${last.nodeName} to ${last.to}` : 'no backup yet';
  if (nextMs === undefined) {
    const none = 'backups: not scheduled; to schedule them, set backup.to: kontiki setup backups TARGET';
    return [last ? `${none} (${latest})` : none];
  }
  const problems = stateFailures({ makers, last }).map(({ nodeName, message }) => `  FAILED on ${nodeName}: ${message}`);
  const next = isOverdue ? `OVERDUE since ${timeOf(nextMs)}` : `next due ${timeOf(nextMs)}`;
  const open = isKeyMissing({ makers, key }) ? ['  NOT ENCRYPTED: to encrypt them, run kontiki backup key create'] : [];
  const images = makers.flatMap(({ nodeName, imageProblem }) =>
    imageProblem ? `  imported images of ${nodeName} are not backed up: ${imageProblem}` : [],
  );
  const lacks = last?.points?.lacks;
  const partial = lacks ? [`  PARTIAL: it ${lacksText(lacks)}; ${lacksFix}`] : [];
  return [`backups: ${next}; ${latest}`, ...partial, ...open, ...problems, ...images];
}

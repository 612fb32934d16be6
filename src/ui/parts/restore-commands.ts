/** The commands that restore backups, for a POSIX shell. Pure. */
import { commandLine } from '../../lib/text/command-line.ts';
import type { ReportedPoint } from '../../machinery/volumes/backup-report.ts';

const nameLengthMax = 253;
const suffix = '-restored';

/** The name selects the state, and `--at` the volume backups. */
export function pointRestoreCommand(to: string, point: Pick<ReportedPoint, 'name' | 'savedAt' | 'isEncrypted'>): string {
  const file = `${to.replace(/\/+$/, '')}/${point.name}`;
  return commandOf(['backup', 'restore', file, '--full', '--at', point.savedAt], point.isEncrypted);
}

/** Into a new PVC, so that it overwrites nothing. */
export function volumeRestoreCommand(
  { namespace, claim, backup }: Omit<ReportedPoint['volumes'][number], 'savedAt'>,
  isEncrypted: boolean,
): string {
  const copy = claim.slice(0, nameLengthMax - suffix.length).replace(/\.$/, '') + suffix;
  return commandOf(['volume', 'backup', 'restore', copy, backup, '--of', claim, '-n', namespace], isEncrypted);
}

function commandOf(words: readonly string[], isEncrypted: boolean): string {
  return commandLine('kontiki', ...words, ...(isEncrypted ? ['--recovery-key', 'recovery.key'] : []));
}

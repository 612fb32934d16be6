/** `kontiki backup list`: the recovery points in a target. */
import { listPoints } from '../../backup/points/catalog.ts';
import { checkPoints } from '../../backup/points/check.ts';
import { pointNames } from '../../backup/points/record-file.ts';
import type { BackupTarget, Stored } from '../../backup/target.ts';
import { loadConfig } from '../../config/linux/load.ts';
import { errorMessage } from '../../lib/errors.ts';
import { print, say, wantsJson } from '../terminal/output.ts';
import { withProgress } from '../terminal/progress.ts';
import { stderr, stdout } from '../terminal/streams.ts';
import { type ListedBackup, listedBackups, pointTable } from './point-text.ts';
import { backupsAt } from './snapshot-source.ts';

export async function listRecoveryPoints(
  named: string | undefined,
  options: { config?: string; output?: string },
): Promise<void> {
  const isJson = wantsJson(options);
  const { to, target, stored } = await backupsAt(named, loadConfig(options.config));
  // An account may be allowed to list the backups, but not to read them.
  const listed = await withProgress(`checking ${to}`, checkedBackups(target, stored)).catch((error: unknown) => {
    say(`WARNING: cannot check whether the backups are complete: ${errorMessage(error)}`, stderr);
    return listedBackups(stored, []);
  });

  if (isJson) return print(listed);
  if (listed.length === 0) return say(`no backups in ${to}`);
  stdout.write(pointTable(listed));
}

async function checkedBackups(target: BackupTarget, stored: readonly Stored[]): Promise<ListedBackup[]> {
  const checked = await checkPoints(target, await listPoints(target), { depth: 'sizes' });
  const remaining = await pointNames(target);
  const pruned = checked.map(({ name }) => name).filter((name) => !remaining.includes(name));
  return listedBackups(stored, checked).filter(({ name }) => !pruned.includes(name));
}

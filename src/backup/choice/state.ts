/** Chooses the backup of the cluster state for a full restore. */
import { errorCode, errorMessage } from '../../lib/errors.ts';
import { backupOf } from '../state-names.ts';
import { diskErrors, TargetError } from '../target.ts';
import type { LeftOut } from './left-out.ts';

const damageCodes = ['Damaged', ...diskErrors, 'SnapshotDamaged', 'SnapshotTruncated', 'NotASnapshot'];
const missingCodes = ['NoSuchBackup', 'ENOENT'];

/**
 * The newest of one cluster's backups that `read` accepts. Only damage leads to an earlier one: after an outage or
 * with the wrong key, the user can still get the newest. `names` are in order, oldest first.
 */
export async function chooseState<T>(
  names: readonly string[],
  read: (name: string) => Promise<T>,
  atMs = Number.POSITIVE_INFINITY,
): Promise<{ content: T; leftOut: LeftOut[] }> {
  const states = names.map((name) => ({ name, savedAt: backupOf(name)!.savedAt }));
  const inTime = states.filter(({ savedAt }) => Date.parse(savedAt) <= atMs);
  const later = states.slice(-1).filter((state) => !inTime.includes(state));
  const leftOut = later.map(({ name, savedAt }): LeftOut => ({ path: name, savedAt, reason: 'Later', isIntended: true }));
  let firstError: unknown;

  for (const { name, savedAt } of inTime.toReversed()) {
    try {
      return { content: await read(name), leftOut };
    } catch (error) {
      const code = errorCode(error) ?? '';
      if (code === 'WrongKey' && inTime.length > 1)
        throw new TargetError(code, `${name}: ${errorMessage(error)}; to restore an earlier backup, add --at TIME`, {}, error);
      if (![...damageCodes, ...missingCodes].includes(code)) throw error;

      firstError ??= error;
      leftOut.push({ path: name, savedAt, reason: missingCodes.includes(code) ? 'Missing' : 'Damaged', isIntended: false });
    }
  }

  const fix = 'choose a later time, or pass a backup of the cluster that it has replaced (kontiki backup list)';
  throw firstError ?? new TargetError('NoSuchBackup', `the oldest backup of this cluster is from ${states[0]?.savedAt}: ${fix}`);
}

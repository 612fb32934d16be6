/** Finds the backups of the state that have this cluster's ID, but that it has not made. */
import { findHold, type Hold } from '../../backup/hold.ts';
import { pointNames, readRecord, statesInOrder } from '../../backup/points/record-file.ts';
import { isOfCluster } from '../../backup/state-names.ts';
import type { BackupTarget, PruneGuard } from '../../backup/target.ts';
import type { LastBackup } from '../../rpc/messages/backup.ts';

export interface StateMemory {
  last?: Pick<LastBackup, 'name' | 'sha256'>;
  /** The known points that are dated after `last`. */
  later: string[];
  hold?: Hold;
}

/** `isRecorded` is false while the record of `last` has yet to replace one of the same second. */
export function stateMemory(last: Pick<LastBackup, 'name' | 'sha256' | 'points'> | undefined, isRecorded = true): StateMemory {
  if (!last) return { later: [] };
  const { name, sha256, points } = last;
  const later = points?.kept.filter((other) => other > name) ?? [];
  return { last: { name, sha256: isRecorded ? sha256 : undefined }, later, hold: points?.hold };
}

/** A state gets its record only after its cluster has noted it as the last one. So a killed backup leaves no unknown record. */
export async function stateHold(
  target: BackupTarget,
  guard: PruneGuard,
  { last, later, hold }: StateMemory,
  nowMs: number,
): Promise<Hold | undefined> {
  const stored = (await pointNames(target)).filter(isOfCluster(guard.clusterId));
  const ordered = await statesInOrder(target, [...new Set([...stored, ...(last ? [last.name] : [])])]);

  const foreign: string[] = [];
  for (const name of ordered.slice(last ? ordered.indexOf(last.name) : 0)) {
    const sha256 = (await readRecord(target, name))?.state?.sha256;
    // A copy has the same schedule, so it can write the same name.
    const isOwn = name === last?.name ? sha256 === (last.sha256 ?? sha256) : later.includes(name);
    if (sha256 && !isOwn) foreign.push(name);
  }
  return findHold(target, guard, { all: [], foreign, earlier: hold }, nowMs);
}

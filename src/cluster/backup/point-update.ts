/** What follows each attempt to back up the state: records its point, and compares the target with the cluster's memory. */
import type { Hold } from '../../backup/hold.ts';
import { maintainPoints } from '../../backup/points/maintain.ts';
import { lackingClaims } from '../../backup/points/point.ts';
import { type PointDescription, recordPoint } from '../../backup/points/record.ts';
import type { ReadProgress } from '../../backup/points/replacement.ts';
import { faultText } from '../../backup/points/text.ts';
import { repositoryIds } from '../../backup/repository.ts';
import type { Retention } from '../../backup/retention.ts';
import type { BackupTarget } from '../../backup/target.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { BackupInventory, LastBackup, PointStatus } from '../../rpc/messages/backup.ts';

export interface PointUpdate {
  /** Missing if the attempt has failed. */
  added?: Omit<PointDescription, 'volumes' | 'nodes' | 'images'>;
  /** Missing if it could not be read. The point then gets no record. */
  inventory?: BackupInventory;
  last?: Partial<Pick<LastBackup, 'name' | 'regularMs' | 'repositoryId' | 'points'>>;
  progress?: ReadProgress;
  /** If unset, image archives are not verified. */
  verification?: { everyMs: number; nowMs: number };
}

export interface UpdatedPoints {
  /** Missing if this is not the repository of the last backup. */
  status?: PointStatus;
  problem?: string;
  /** Set if pruning needs another round. */
  progress?: ReadProgress;
}

export async function updatePoints(
  target: BackupTarget,
  update: PointUpdate & { clusterId: string; retention: Retention },
  { hold, clocksDiffer }: { hold?: Hold; clocksDiffer?: true } = {},
): Promise<UpdatedPoints> {
  const { clusterId, retention, added, inventory, last, progress: earlier } = update;
  const ids = await repositoryIds(target);
  const isHere = (memory?: { repositoryId?: string }) => ids.includes(memory?.repositoryId ?? '');

  const remembered = isHere(last) ? last?.points : undefined;
  let lacks = remembered?.lacks ?? [];

  const record = async (): Promise<string | undefined> => {
    if (!added || !inventory) return undefined;
    // Users may delete what they have backed up by hand.
    const volumes = inventory.volumes.map(({ lastBackup, ...volume }) =>
      isHere(lastBackup) && !volume.excluded ? { ...volume, backup: lastBackup?.path } : volume,
    );
    const isShared = hold?.reason === 'Foreign';
    return recordPoint(target, { ...added, isShared, volumes, nodes: inventory.nodes, images: inventory.images }).then(
      (point) => {
        lacks = lackingClaims(point);
        return undefined;
      },
      (error: unknown) => `failed to record the recovery point: ${errorMessage(error)}`,
    );
  };
  let unrecorded = await record();

  // A point of which nothing is left is reported until the next successful backup.
  // An interrupted run may have pruned the extra point that a newer one replaces.
  const isExpected = (name: string) => name !== remembered?.extra || name === last?.name;
  const expected = remembered && [...remembered.kept.filter(isExpected), ...(added ? [] : remembered.damaged)];
  const verification = update.verification && { ...update.verification, earlier: remembered?.archives, rechecks: !!added };
  const options = { clusterId, retention, expected, damaged: inventory?.damaged, progress: earlier, verification };
  const { kept, losses, unremoved, unlocked, progress, archives } = await maintainPoints(target, {
    ...options,
    isHeld: !!hold || clocksDiffer,
  });
  // A full target may have space now.
  if (unrecorded) unrecorded = await record();

  const extra = last?.regularMs === undefined ? undefined : last.name;
  const status = {
    kept,
    extra,
    ...(lacks.length > 0 && { lacks }),
    damaged: losses.map(({ point }) => point),
    loss: losses[0] && faultText(losses[0]),
    unlocked,
    hold,
    archives,
  };
  const problem = unrecorded ?? (unremoved && `failed to delete old backups: ${unremoved}`);
  return { status: added || isHere(last) ? status : undefined, problem, progress };
}

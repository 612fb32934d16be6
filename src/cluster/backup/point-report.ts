/** Lists and checks the recovery points in a target, for the dashboard. It only reads. */
import { basename } from 'node:path';
import { listPoints } from '../../backup/points/catalog.ts';
import { checkPoints } from '../../backup/points/check.ts';
import { type CheckedPoint, claimKey, isLacking, lackingClaims } from '../../backup/points/point.ts';
import { pointNames } from '../../backup/points/record-file.ts';
import { faultText } from '../../backup/points/text.ts';
import { repositoryIds } from '../../backup/repository.ts';
import type { BackupTarget } from '../../backup/target.ts';
import { dateOf } from '../../backup/timed-name.ts';
import { NodeError } from '../../lib/node-error.ts';
import type { ReportedPoint, ReportedPoints } from '../../machinery/volumes/backup-report.ts';
import type { LastBackup } from '../../rpc/messages/backup.ts';

/** What the cluster knows of the target. */
export interface PointQuery {
  last?: Pick<LastBackup, 'nodeName' | 'repositoryId' | 'points'>;
  /** The paths of the manifests in whose data a verification has found damage. */
  damaged: string[];
}

/** Older points are left out, so that the report fits into the output of a backup process. */
const bytesMax = 768 * 1024;

export async function reportPoints(
  target: BackupTarget,
  to: string,
  { last, damaged: manifests }: PointQuery,
): Promise<ReportedPoints> {
  // An unmounted directory must not look like a target without backups.
  if (last?.repositoryId && !(await repositoryIds(target)).includes(last.repositoryId)) {
    const fix = `check that it is mounted, or run kontiki backup list on ${last.nodeName}`;
    throw new NodeError('BackupFailed', `${to} lacks the repository of the last backup on this node: ${fix}`);
  }

  const damaged = [...manifests, ...(last?.points?.archives?.damaged ?? [])];
  const checked = await checkPoints(target, await listPoints(target), { depth: 'sizes', damaged });
  // A point that was pruned during the check is not damaged.
  const remaining = new Set(await pointNames(target));
  const points = checked.filter(({ name }) => remaining.has(name)).reverse();

  let bytes = 0;
  const items = points.map(reported).filter((point) => {
    bytes += JSON.stringify(point).length;
    return bytes <= bytesMax;
  });
  return { to, items, more: points.length - items.length };
}

function reported(point: CheckedPoint): ReportedPoint {
  const { name, savedAt, cluster, keys, rebuilt = false, faults, volumes } = point;
  const unusable = new Set(faults.flatMap(({ reason, claim }) => (reason === 'MixedMoments' ? [] : claim)));

  return {
    name,
    savedAt,
    cluster,
    isEncrypted: keys.length > 0,
    isRebuilt: rebuilt,
    faults: faults.map(faultText),
    lacks: lackingClaims(point),
    excluded: volumes.filter((volume) => volume.excluded && !volume.backup && !isLacking(volume)).map(claimKey),
    volumes: volumes.flatMap(({ namespace, claim, backup }) =>
      backup && !unusable.has(claimKey({ namespace, claim }))
        ? { namespace, claim, backup: basename(backup), savedAt: dateOf(basename(backup)) }
        : [],
    ),
  };
}

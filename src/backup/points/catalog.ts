/** Lists the recovery points in a target. Those without a usable record are rebuilt from the backups, without a key. */
import { inOrder } from '../order.ts';
import { backupOf, isOfCluster } from '../state-names.ts';
import type { BackupTarget } from '../target.ts';
import { listVolumeBackups, type OrderedVolumeBackup, volumeBackupsInOrder } from '../volumes/catalog.ts';
import { Contents } from './contents.ts';
import { assignBackups } from './moments.ts';
import { claimKey, groupsOf, mayBeOf, type PointVolume, type RecoveryPoint } from './point.ts';
import { pointNames, readRecords } from './record-file.ts';

export interface PointSelection {
  /** A cluster ID, or its start as in a name. */
  cluster?: string;
  /** The points that the cluster remembers. They are listed even if nothing is left of them. */
  expected?: readonly string[];
}

/** Oldest first. */
export async function listPoints(
  target: BackupTarget,
  { cluster, expected = [] }: PointSelection = {},
): Promise<RecoveryPoint[]> {
  const names = [...new Set([...(await pointNames(target)), ...expected])].filter(cluster ? isOfCluster(cluster) : backupOf);
  const contents = new Contents(target);

  const points: RecoveryPoint[] = [];
  let listed: OrderedVolumeBackup[] | undefined;
  for (const { name, point: recorded } of await readRecords(target, names.sort())) {
    if (recorded) {
      points.push(await completed(contents, await withLaterImages(contents, recorded)));
    } else {
      listed ??= await volumeBackupsInOrder(target, await listVolumeBackups(target));
      points.push(await rebuilt(contents, name, listed));
    }
  }
  return inOrder(points);
}

/** A node's next index can have the images that were not yet backed up when the point was recorded. Its damage is a loss. */
async function withLaterImages(contents: Contents, point: RecoveryPoint): Promise<RecoveryPoint> {
  const { cluster, savedAt, images: recorded, unsavedImages: needed } = point;
  if (!needed) return point;

  const { paths, keys, unsaved } = await contents.images(cluster, savedAt, {
    nodes: needed.map(({ node }) => node),
    needed,
    recorded,
  });
  return { ...point, images: [...new Set([...recorded, ...paths])], keys: [...point.keys, ...keys], unsavedImages: unsaved };
}

async function completed(contents: Contents, point: RecoveryPoint): Promise<RecoveryPoint> {
  const volumes: PointVolume[] = [];
  for (const group of groupsOf(point.volumes)) volumes.push(...(await contents.completed(group, point.savedAt)));

  const recorded = new Set(point.volumes);
  const added = volumes.filter((volume) => !recorded.has(volume));
  return { ...point, volumes, keys: await contents.keysOf(added, point.keys) };
}

/** Only the state knows which PVCs existed. So this has every PVC that the cluster had backed up by then. */
async function rebuilt(contents: Contents, name: string, listed: readonly OrderedVolumeBackup[]): Promise<RecoveryPoint> {
  const { savedAt, id: cluster } = backupOf(name)!;
  const earlier = listed.filter((backup) => backup.savedAt <= savedAt);
  const lastOfEachSeries = new Map(earlier.map((backup) => [`${claimKey(backup)}/${backup.series}`, backup]));

  const byClaim = new Map<string, PointVolume>();
  for (const backup of inOrder([...lastOfEachSeries.values()])) {
    const { namespace, claim, series, about } = backup;
    if (!mayBeOf(cluster, backup)) continue;
    const claims = about?.groupClaims?.split(',') ?? [claim];
    const group = `${namespace}/${claims.sort()}`;
    byClaim.set(claimKey(backup), { namespace, claim, series: [[series]], group });
    // The first backup after a pod's PVCs have changed may have failed between their manifests.
    for (const other of claims.flatMap((each) => byClaim.get(claimKey({ namespace, claim: each })) ?? [])) other.group = group;
  }

  const volumes = assignBackups([...byClaim.values()], listed, Date.parse(savedAt));
  const images = await contents.images(cluster, savedAt);
  const keys = await contents.keysOf(volumes, [...images.keys, ...(await contents.keysOfFile(name))]);
  return { name, savedAt, cluster, volumes, images: images.paths, keys, rebuilt: true };
}

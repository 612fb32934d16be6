/** Records the recovery point of a new backup of the state. */
import { isDeepStrictEqual } from 'node:util';
import { imageDirOf } from '../image-archive.ts';
import { imageChecksums } from '../image-checksums.ts';
import type { Measure } from '../read-back.ts';
import { backupOf, isOfCluster } from '../state-names.ts';
import type { BackupTarget } from '../target.ts';
import { volumeBackupsInOrder } from '../volumes/catalog.ts';
import { Contents } from './contents.ts';
import { assignBackups } from './moments.ts';
import type { NodeImage, PointVolume, RecoveryPoint } from './point.ts';
import { pointNames, writeRecord } from './record-file.ts';

export interface PointDescription {
  name: string;
  state: Measure;
  /** The key for which the state is encrypted. */
  recipient?: string;
  /** `backup` is the last one that the cluster remembers. */
  volumes: readonly PointVolume[];
  nodes?: readonly string[];
  /** As the nodes have reported them. */
  images?: readonly NodeImage[];
  imagesExcluded?: boolean;
  /** Another cluster writes under the same ID. */
  isShared?: boolean;
  isExtra?: boolean;
}

/** After this many, the record may name a backup that is being pruned. Its check then shows that. */
const writesMax = 4;

export async function recordPoint(target: BackupTarget, description: PointDescription): Promise<RecoveryPoint> {
  const { name, state, recipient, nodes, imagesExcluded } = description;
  const { savedAt, id: cluster } = backupOf(name)!;
  const contents = new Contents(target);
  const selection = imagesExcluded ? { nodes: [] } : { nodes, needed: description.images, isNew: true };
  const images = await contents.images(cluster, savedAt, selection);
  const checksums = await imageChecksums(target, imageDirOf(cluster));
  const copies = images.paths.flatMap(
    (archive) => checksums.get(archive)?.map(({ bytes, sha256 }) => ({ archive, bytes, sha256 })) ?? [],
  );

  const later = (await pointNames(target)).filter(isOfCluster(cluster)).filter((other) => other > name);

  const supported = description.volumes.filter(({ excluded }) => excluded !== 'Unsupported');
  const currentVolumes = async () => {
    // Newer backups may be foreign, and nothing is being pruned.
    const usable = description.isShared ? supported.filter(({ backup }) => !backup) : supported;
    const listed = await new Contents(target).backupsOf(usable);
    return assignBackups(description.volumes, await volumeBackupsInOrder(target, listed, contents.cache));
  };

  // A node adds a backup, then reads the records, then prunes. So either it sees this record, or the next listing shows its backup.
  let volumes = await currentVolumes();
  for (let writes = 1; ; writes++) {
    const keys = await contents.keysOf(volumes, recipient ? [recipient, ...images.keys] : images.keys);
    const point: RecoveryPoint = { name, savedAt, cluster, state, volumes, images: images.paths, keys };
    if (later.length > 0) point.supersedes = later;
    if (copies.length > 0) point.imageChecksums = copies;
    if (imagesExcluded) point.imagesExcluded = true;
    if (description.isExtra) point.extra = true;
    if (images.unsaved.length > 0) point.unsavedImages = images.unsaved;
    await writeRecord(target, point);

    volumes = await currentVolumes();
    if (writes === writesMax || isDeepStrictEqual(volumes, point.volumes)) return point;
  }
}

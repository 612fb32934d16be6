/** A copy of a cluster adds to the same series of backups. Only the volume knows its own last one. */
import type { BackupTarget } from '../../backup/target.ts';
import { type ListedVolumeBackup, volumeBackupsInOrder } from '../../backup/volumes/catalog.ts';
import type { NodeConfig } from '../../config/config.ts';
import { pathsOf } from '../../config/paths.ts';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import { backupMemoryOf } from '../../machinery/volumes/backups.ts';
import { callDaemon } from '../client/control-client.ts';
import { refuseShared } from '../recovery/snapshot-source.ts';
import { CliError } from '../terminal/errors.ts';

const listing = 'kontiki volume backup list';

/** Undefined on a host without a daemon that knows it. */
export async function runningClusterId({ dataDir }: NodeConfig): Promise<string | undefined> {
  const answer = await callDaemon(pathsOf(dataDir).controlSocket, 'GET /backup-settings').catch(() => undefined);
  return answer?.settings?.clusterId;
}

/** CliError 'AmbiguousBackup' if a copy may have made `latest`. */
export async function refuseForeign(
  target: BackupTarget,
  latest: ListedVolumeBackup,
  volume: PersistentVolume | undefined,
  clusterId: string | undefined,
): Promise<void> {
  const { attempt, about } = (await volumeBackupsInOrder(target, [latest]))[0]!;
  const memory = volume && backupMemoryOf(volume);
  // Names have whole seconds.
  if (!about?.clusterId || memory?.savedAt?.replace(/\.\d+Z$/, 'Z') === latest.savedAt) return;

  // No node may have noticed it yet.
  const isOfVolume = about.clusterId === clusterId && about.volumeUid === memory?.volumeUid;
  if (isOfVolume && attempt && attempt !== memory?.attempt)
    throw new CliError('AmbiguousBackup', `a copy of this cluster has made ${latest.name}: pass a name from ${listing}`);
  await refuseShared(target, about.clusterId, listing);
}

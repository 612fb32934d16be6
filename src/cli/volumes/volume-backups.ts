/** Lists and reads the volume backups in a backup target. */

import { existsSync } from 'node:fs';
import { Readable } from 'node:stream';
import type { Secrets } from '../../backup/encryption.ts';
import type { BackupTarget } from '../../backup/targets/index.ts';
import { readTimedName } from '../../backup/timed-name.ts';
import { type ClaimName, type ListedVolumeBackup, listVolumeBackups } from '../../backup/volumes/catalog.ts';
import { encodeExtents } from '../../backup/volumes/extent-stream.ts';
import { manifestKind, type SavedClaim } from '../../backup/volumes/manifest.ts';
import type { ReadRange } from '../../backup/volumes/random-access.ts';
import { openVolumeBackup } from '../../backup/volumes/restore.ts';
import type { NodeConfig } from '../../config/config.ts';
import { pathsOf } from '../../config/paths.ts';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import { backupWanted } from '../../machinery/volumes/backups.ts';
import { callDaemon } from '../client/control-client.ts';
import { openBackupTarget } from '../recovery/snapshot-source.ts';
import { commandFailed } from '../terminal/errors.ts';
import { backupsOfVolume, latestOfCluster } from './backup-choice.ts';
import { volumeFile } from './volume-file.ts';
import { imageOf, largeTemporaryDir } from './volume-image.ts';
import { refuseForeign, runningClusterId } from './volume-latest.ts';

export interface VolumeBackup {
  /** NAMESPACE/CLAIM. */
  claim: string;
  savedAt: string;
  name: string;
}

export async function volumeBackups(config: NodeConfig): Promise<VolumeBackup[]> {
  const { target } = await openBackupTarget(undefined, config);
  const backups = await listVolumeBackups(target);
  return backups.map(({ namespace, claim, savedAt, name }) => ({ claim: `${namespace}/${claim}`, savedAt, name }));
}

export interface VolumeContent {
  name: string;
  bytes: number;
  isRaw: boolean;
  /** The PVC that was backed up. Files do not record it. */
  claim?: SavedClaim & { name: string };
  /** The content as a compressed image. */
  content: () => Readable;
  /** The content as an extent stream, which is faster. */
  extents?: () => Readable;
  /** Random access, which files lack. */
  reader?: () => Promise<ReadRange>;
}

/** The backed-up PVC. */
export interface BackedUpClaim extends ClaimName {
  /** Its current volume, if it exists. */
  volume?: PersistentVolume;
  /** `latest` may not be the backup of another volume that had the PVC's name. */
  isExact?: boolean;
}

/** Resolves a file, or a backup in the target by `latest`, by name, or by name prefixed with its directory or bucket. */
export async function volumeContent(
  named: string,
  isRaw: boolean,
  of: BackedUpClaim,
  config: NodeConfig,
  secrets: Secrets,
): Promise<VolumeContent> {
  const base = named.slice(named.lastIndexOf('/') + 1);
  const isPath = named.includes('/') || existsSync(named);
  const isScheduled = readTimedName(base, manifestKind) !== undefined || (named === 'latest' && !isPath);
  if (!isScheduled) return { ...(await volumeFile(named, isRaw, secrets)), name: named, isRaw };
  if (isPath) {
    const { to, target } = await openBackupTarget(named.slice(0, -base.length) || '.', config);
    return { ...(await backupContent(target, base, secrets)), name: `${to}/${base}` };
  }

  const { to, target } = await openBackupTarget(undefined, config);
  const known = await listVolumeBackups(target, of);
  const found = named === 'latest' ? await latest(target, known, of, config) : known.find(({ name }) => name === named);
  if (!found) {
    const fix = 'see kontiki volume backup list; select the backed-up PVC with --of';
    throw commandFailed(`${to} has no such backup of PVC ${of.claim} in namespace ${of.namespace}: ${fix}`);
  }
  if (named === 'latest') await refuseForeign(target, found, of.volume, await runningClusterId(config));
  return { ...(await backupContent(target, found.path, secrets)), name: `${to}/${found.path}` };
}

async function latest(target: BackupTarget, known: ListedVolumeBackup[], of: BackedUpClaim, config: NodeConfig) {
  const own = of.volume ? await backupsOfVolume(target, of.volume) : [];
  if (own.length > 0 || known.length === 0) return own.at(-1);

  const fix = 'instead of latest, pass a name from kontiki volume backup list';
  if (of.isExact) throw commandFailed(`the backups of PVC ${of.claim} are those of another volume with that name: ${fix}`);
  const found = await latestOfCluster(target, known, () => ownClusterId(config));
  if (!found) throw commandFailed(`the backups of PVC ${of.claim} may be those of several clusters: ${fix}`);
  return found;
}

/** Undefined on a host without a daemon that knows it. The user then has to choose. */
async function ownClusterId({ dataDir }: NodeConfig): Promise<string | undefined> {
  const answer = await callDaemon(pathsOf(dataDir).controlSocket, 'GET /backup-settings').catch(() => undefined);
  return answer?.settings?.clusterId;
}

export async function backupContent(target: BackupTarget, path: string, secrets: Secrets): Promise<VolumeContent> {
  const backup = await openVolumeBackup(target, path, secrets);
  // Earlier releases recorded no metadata, and backed up only PVCs with this annotation.
  const { bytes, about, claim = { annotations: { [backupWanted]: 'true' } } } = backup;
  const stream = () => encodeExtents(backup.extents(), bytes);
  return {
    name: path,
    bytes,
    isRaw: about.volumeMode === 'Block',
    claim: { ...claim, name: about.claim },
    content: () => imageOf(stream(), largeTemporaryDir()),
    extents: () => Readable.from(stream(), { objectMode: false }),
    reader: backup.reader,
  };
}

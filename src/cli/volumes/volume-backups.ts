/** Lists and reads the volume backups in a backup target. */

import { existsSync } from 'node:fs';
import { Readable } from 'node:stream';
import type { Secrets } from '../../backup/encryption.ts';
import { claimKey } from '../../backup/points/point.ts';
import type { BackupTarget } from '../../backup/targets/index.ts';
import { readTimedName } from '../../backup/timed-name.ts';
import { listVolumeBackups, volumeBackupsInOrder } from '../../backup/volumes/catalog.ts';
import { encodeExtents } from '../../backup/volumes/extent-stream.ts';
import { manifestKind, type SavedClaim } from '../../backup/volumes/manifest.ts';
import type { ReadRange } from '../../backup/volumes/random-access.ts';
import { openVolumeBackup } from '../../backup/volumes/restore.ts';
import type { NodeConfig } from '../../config/config.ts';
import { backupWanted } from '../../machinery/volumes/backups.ts';
import { openBackupTarget } from '../recovery/snapshot-source.ts';
import { commandFailed } from '../terminal/errors.ts';
import { print, say, textTable } from '../terminal/output.ts';
import { stderr, stdout } from '../terminal/streams.ts';
import { type BackedUpClaim, latestBackup, volumesText } from './backup-choice.ts';
import { volumeFile } from './volume-file.ts';
import { imageOf, largeTemporaryDir } from './volume-image.ts';
import { refuseForeign, runningClusterId } from './volume-latest.ts';

/** `kontiki volume backup list`. */
export async function listBackups(config: NodeConfig, isJson: boolean): Promise<void> {
  const { target } = await openBackupTarget(undefined, config);
  const backups = await volumeBackupsInOrder(target, await listVolumeBackups(target));
  const rows = backups.map((backup) => ({
    claim: claimKey(backup),
    savedAt: backup.savedAt,
    name: backup.name,
    volume: backup.series,
  }));
  if (isJson) return print(rows);

  stdout.write(textTable([['PVC', 'SAVED', 'NAME', 'VOLUME'], ...rows.map(Object.values)]));
  for (const [claim, own] of Map.groupBy(backups, claimKey)) {
    if (own.some(({ series }) => series !== own[0]!.series))
      say(`\nPVC ${claim} has had several volumes:\n${await volumesText(target, own)}`, stderr);
  }
}

export interface VolumeContent {
  name: string;
  /** In the backup target. Unset for a file. */
  path?: string;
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
  const found =
    named === 'latest'
      ? await latestBackup(target, of)
      : (await listVolumeBackups(target, of)).find(({ name }) => name === named);
  if (!found) {
    const fix = 'see kontiki volume backup list; select the backed-up PVC with --of';
    throw commandFailed(`${to} has no such backup of PVC ${of.claim} in namespace ${of.namespace}: ${fix}`);
  }
  if (named === 'latest') await refuseForeign(target, found, of.volume, await runningClusterId(config));
  return { ...(await backupContent(target, found.path, secrets)), name: `${to}/${found.path}` };
}

export async function backupContent(target: BackupTarget, path: string, secrets: Secrets): Promise<VolumeContent> {
  const backup = await openVolumeBackup(target, path, secrets);
  // Earlier releases recorded no metadata, and backed up only PVCs with this annotation.
  const { bytes, about, claim = { annotations: { [backupWanted]: 'true' } } } = backup;
  const stream = () => encodeExtents(backup.extents(), bytes);
  return {
    name: path,
    path,
    bytes,
    isRaw: about.volumeMode === 'Block',
    claim: { ...claim, name: about.claim },
    content: () => imageOf(stream(), largeTemporaryDir()),
    extents: () => Readable.from(stream(), { objectMode: false }),
    reader: backup.reader,
  };
}

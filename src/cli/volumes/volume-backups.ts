/** Lists and reads the volume backups in a backup target. */

import { existsSync } from 'node:fs';
import { sep } from 'node:path';
import type { Secrets } from '../../backup/encryption.ts';
import { claimKey } from '../../backup/points/point.ts';
import type { BackupTarget } from '../../backup/targets/index.ts';
import { readTimedName } from '../../backup/timed-name.ts';
import {
  type ClaimName,
  type ListedVolumeBackup,
  listVolumeBackups,
  type OrderedVolumeBackup,
  volumeBackupsInOrder,
} from '../../backup/volumes/catalog.ts';
import { ignoreDamage, manifestKind } from '../../backup/volumes/manifest.ts';
import { dataBytesOf } from '../../backup/volumes/restore.ts';
import { loadConfig } from '../../config/linux/load.ts';
import { ignoring } from '../../lib/errors.ts';
import { readableBytes } from '../../machinery/values/words.ts';
import { type BackedUpClaim, latestBackup, SeveralVolumes } from '../../restore-engine/volume/backup-choice.ts';
import { backupContent, type VolumeContent } from '../../restore-engine/volume/content.ts';
import { refuseForeign } from '../../restore-engine/volume/foreign-backups.ts';
import type { AccessOptions } from '../client/api-access.ts';
import { type OpenedTarget, openBackupTarget } from '../recovery/snapshot-source.ts';
import { knowsTarget } from '../recovery/target-relay.ts';
import { commandFailed, usageError } from '../terminal/errors.ts';
import { print, say, textTable, wantsJson } from '../terminal/output.ts';
import { stderr, stdout } from '../terminal/streams.ts';
import type { VolumeOptions } from './volume-access.ts';
import { volumeFile } from './volume-file.ts';

/** Further namespaces with such a backup are not named. */
const choicesMax = 5;

/** `kontiki volume backup list`. */
export async function listBackups(options: VolumeOptions): Promise<void> {
  const isJson = wantsJson(options);
  const { target } = await openBackupTarget(undefined, loadConfig(options.config), options);
  const listed = (await listVolumeBackups(target)).filter(({ namespace }) => namespace === (options.namespace ?? namespace));
  const backups = await volumeBackupsInOrder(target, listed);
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

/** Resolves a file, or a backup in the target by `latest`, by name, or by name prefixed with its directory or bucket. */
export async function volumeContent(
  named: string,
  isRaw: boolean,
  claim: BackedUpClaim,
  options: AccessOptions,
  secrets: Secrets,
): Promise<VolumeContent> {
  const base = named.slice(Math.max(named.lastIndexOf('/'), named.lastIndexOf(sep)) + 1);
  const isPath = base !== named || existsSync(named);
  const isScheduled = readTimedName(base, manifestKind) !== undefined || (named === 'latest' && !isPath);
  if (!isScheduled && !isPath)
    throw usageError(`no such file or backup: ${named}; pass a file, latest, or a NAME from kontiki volume backup list`);
  if (!isScheduled) return { ...(await volumeFile(named, isRaw, secrets)), name: named, isRaw };

  const config = loadConfig(options.config);
  if (isPath) {
    const { to, target } = await openBackupTarget(named.slice(0, -base.length) || '.', config);
    return { ...(await backupContent(target, base, secrets)), name: `${to}/${base}` };
  }

  // A host that knows a target may restore from it into the cluster of any kubeconfig.
  const opened = await openBackupTarget(undefined, config, knowsTarget(config) ? undefined : options);
  const { to, target } = opened;
  const found =
    named === 'latest'
      ? await explainedLatest(opened, claim)
      : (await listVolumeBackups(target, claim)).find(({ name }) => name === named);
  if (!found) {
    const fix = whereElse(await listVolumeBackups(target), named, claim);
    throw commandFailed(`${to} has no such backup of PVC ${claim.claim} in namespace ${claim.namespace}: ${fix}`);
  }
  return { ...(await backupContent(target, found.path, secrets)), name: `${to}/${found.path}` };
}

/** The options that select the backup that was probably meant. Pure. */
function whereElse(all: readonly ListedVolumeBackup[], named: string, of: ClaimName): string {
  const meant = all.filter(({ name, claim }) => (named === 'latest' ? claim === of.claim : name === named));
  const choices = new Set(meant.map(({ namespace, claim }) => `-n ${namespace}${claim === of.claim ? '' : ` --of ${claim}`}`));
  if (choices.size === 0) return 'see kontiki volume backup list; select the backed-up PVC with -n and --of';
  return `there is one with ${[...choices].slice(0, choicesMax).join(', or with ')}`;
}

async function explainedLatest(opened: OpenedTarget, claim: BackedUpClaim) {
  const { target } = opened;
  const clusterId = await opened.clusterId();
  try {
    const latest = await latestBackup(target, claim, clusterId);
    if (latest) await refuseForeign(target, latest, claim.volume, clusterId);
    return latest;
  } catch (error) {
    if (!(error instanceof SeveralVolumes)) throw error;
    throw commandFailed(`${error.message}\n${await volumesText(target, error.backups)}`, error);
  }
}

/** A table of the volumes that have had one PVC name. The size of its data tells an empty replacement from the original. */
async function volumesText(target: BackupTarget, backups: readonly OrderedVolumeBackup[]): Promise<string> {
  const rows = [['VOLUME', 'BACKUPS', 'FIRST', 'LATEST', 'DATA', 'CLUSTER']];
  for (const [series, own] of Map.groupBy(backups, (backup) => backup.series)) {
    const { name, path, about } = own.at(-1)!;
    const bytes = await dataBytesOf(target, path).catch(ignoring('NewerFormat')).catch(ignoreDamage);
    const data = bytes === undefined ? 'unreadable' : readableBytes(bytes);
    rows.push([series, String(own.length), own[0]!.savedAt, name, data, about?.clusterId ?? '-']);
  }
  return textTable(rows).trimEnd();
}

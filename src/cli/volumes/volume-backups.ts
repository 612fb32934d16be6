/** Lists and reads scheduled volume backups. */

import { existsSync } from 'node:fs';
import { pipeline, Readable } from 'node:stream';
import { constants, createZstdCompress } from 'node:zlib';
import { archiveKind, openedList, readArchive, readBlockList } from '../../backup/block-archive.ts';
import type { Secrets } from '../../backup/encryption.ts';
import type { BackupTarget } from '../../backup/targets/index.ts';
import { readTimedName } from '../../backup/timed-name.ts';
import type { NodeConfig } from '../../config/config.ts';
import { backupsDir, claimDir } from '../../machinery/volumes/backups.ts';
import { openBackupTarget } from '../recovery/snapshot-source.ts';
import { commandFailed } from '../terminal/errors.ts';
import { volumeFile } from './volume-file.ts';

export interface VolumeBackup {
  /** NAMESPACE/CLAIM. */
  claim: string;
  savedAt: string;
  name: string;
}

export async function volumeBackups(config: NodeConfig): Promise<VolumeBackup[]> {
  const { target } = await openBackupTarget(undefined, config);
  const found: VolumeBackup[] = [];
  for (const namespace of await target.dirs(backupsDir)) {
    for (const claim of await target.dirs(`${backupsDir}/${namespace}`))
      found.push(...(await backupsOf(target, namespace, claim)));
  }
  return found;
}

/** Oldest first. */
async function backupsOf(target: BackupTarget, namespace: string, claim: string): Promise<VolumeBackup[]> {
  return (await target.list(claimDir(namespace, claim))).flatMap(({ name }) => {
    const known = readTimedName(name, archiveKind);
    return known ? [{ claim: `${namespace}/${claim}`, savedAt: known.savedAt, name }] : [];
  });
}

export interface VolumeContent {
  name: string;
  bytes: number;
  isRaw: boolean;
  /** The content as `kontiki volume backup` writes it. */
  content: () => Readable;
}

/**
 * Resolves a file, or a scheduled backup by `latest`, by name, or by name prefixed with its directory or bucket. `of` is the
 * backed-up PVC.
 */
export async function volumeContent(
  named: string,
  isRaw: boolean,
  of: { namespace: string; claim: string },
  config: NodeConfig,
  secrets: Secrets,
): Promise<VolumeContent> {
  const base = named.slice(named.lastIndexOf('/') + 1);
  const isPath = named.includes('/') || existsSync(named);
  const isScheduled = readTimedName(base, archiveKind) !== undefined || (named === 'latest' && !isPath);
  if (!isScheduled) return { ...(await volumeFile(named, isRaw, secrets)), name: named, isRaw };
  if (isPath) {
    const { to, target } = await openBackupTarget(named.slice(0, -base.length) || '..', config);
    return archived(target, base, `${to}/${base}`, secrets);
  }
  const { to, target } = await openBackupTarget(undefined, config);
  const known = await backupsOf(target, of.namespace, of.claim);
  const found = named === 'latest' ? known.at(-1) : known.find(({ name }) => name === named);
  if (!found) {
    const fix = 'see kontiki volume backup list; select the backed-up PVC with --of';
    throw commandFailed(`${to} has no such backup of PVC ${of.claim} in namespace ${of.namespace}: ${fix}`);
  }
  const name = `${claimDir(of.namespace, of.claim)}/${found.name}`;
  return archived(target, name, `${to}/${name}`, secrets);
}

async function archived(target: BackupTarget, name: string, shown: string, secrets: Secrets): Promise<VolumeContent> {
  const list = await openedList(await readBlockList(target, name), secrets);
  const content = () => {
    const packed = createZstdCompress({ params: { [constants.ZSTD_c_checksumFlag]: 1, [constants.ZSTD_c_compressionLevel]: 1 } });
    // The reader of `packed` gets the error.
    return pipeline(Readable.from(readArchive(target, name, list, secrets)), packed, () => undefined);
  };
  return { name: shown, bytes: list.bytes, isRaw: list.about.volumeMode === 'Block', content };
}

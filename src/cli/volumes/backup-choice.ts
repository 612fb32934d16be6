/**
 * What `latest` means for a PVC. It refuses where a choice is needed: a PVC's name may have had several volumes, and a pod's
 * volumes belong to one moment. See docs/adr/0110-restore-choices.md.
 */
import { basename } from 'node:path';
import type { BackupTarget } from '../../backup/target.ts';
import {
  type ClaimName,
  listVolumeBackups,
  type OrderedVolumeBackup,
  volumeBackupsInOrder,
} from '../../backup/volumes/catalog.ts';
import { ignoreDamage } from '../../backup/volumes/manifest.ts';
import { dataBytesOf } from '../../backup/volumes/restore.ts';
import { ignoring } from '../../lib/errors.ts';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import { seriesHistoryOf } from '../../machinery/volumes/backup-series.ts';
import { awaitsBackup } from '../../machinery/volumes/local.ts';
import { restoredFrom } from '../../machinery/volumes/restoring.ts';
import { readableBytes } from '../images/image-text.ts';
import { commandFailed } from '../terminal/errors.ts';
import { textTable } from '../terminal/output.ts';

/** The backed-up PVC. */
export interface BackedUpClaim extends ClaimName {
  /** Its current volume, if it exists. */
  volume?: PersistentVolume;
  /** Only the backups of that volume count. */
  isExact?: boolean;
  /** Set if the backup is for a pod, which needs its volumes from one moment. */
  neighbors?: Neighbors;
}

/** The other PVCs of its namespace. */
export interface Neighbors {
  /** Those with scheduled backups that share a pod with it now. */
  ofPod: readonly string[];
  /** The volumes that have data, by PVC. Empty if the backup becomes a copy under another name. */
  filled: ReadonlyMap<string, PersistentVolume>;
}

const backupsOf = async (target: BackupTarget, name: ClaimName) =>
  volumeBackupsInOrder(target, await listVolumeBackups(target, name));

/** Undefined if the PVC's name has no backups. Throws CliError if the user must choose. */
export async function latestBackup(target: BackupTarget, of: BackedUpClaim): Promise<OrderedVolumeBackup | undefined> {
  const all = await backupsOf(target, of);
  if (all.length === 0) return undefined;

  const latest = latestOfOneVolume(all, of);
  if (!latest) {
    const problem = `PVC ${of.claim} has backups of another volume with that name`;
    throw commandFailed(`${problem}: instead of latest, pass a backup's name\n${await volumesText(target, all)}`);
  }

  const mismatch = of.neighbors && (await otherMoment(target, latest, of.neighbors));
  if (mismatch) {
    const fix = 'instead of latest, pass names from kontiki volume backup list; those of one moment begin with the same time';
    throw commandFailed(`the latest backup of PVC ${of.claim} is ${latest.name}, but ${mismatch}: ${fix}`);
  }
  return latest;
}

function latestOfOneVolume(all: readonly OrderedVolumeBackup[], { volume, isExact }: BackedUpClaim) {
  // Until its first backup after an import, a volume has those from before the import.
  const own = (volume ? seriesHistoryOf(volume) : []).map((ids) => all.filter(({ series }) => ids.includes(series)));
  const latest = own.find(({ length }) => length > 0)?.at(-1);
  if (isExact) return latest;
  if (!latest) return all.every(({ series }) => series === all[0]!.series) ? all.at(-1) : undefined;

  // The owner of a restored volume has already chosen it over the earlier ones.
  const isRestored = volume?.metadata.annotations?.[awaitsBackup] !== undefined;
  return isRestored || own.flat().length === all.length ? latest : undefined;
}

/** Names a PVC of the same pod whose data is, or would be, of another moment. */
async function otherMoment(target: BackupTarget, backup: OrderedVolumeBackup, neighbors: Neighbors): Promise<string | undefined> {
  const { namespace, savedAt, about } = backup;
  const partners = new Set([...(about?.groupClaims?.split(',') ?? []), ...neighbors.ofPod]);
  partners.delete(backup.claim);

  for (const claim of partners) {
    const partner = `PVC ${claim} of the same pod`;
    const all = await backupsOf(target, { namespace, claim });
    const same = all.find((each) => each.savedAt === savedAt);
    if (!same) return `${partner} has no backup of that moment`;

    const volume = neighbors.filled.get(claim);
    if (volume && basename(volume.metadata.annotations?.[restoredFrom] ?? '') !== same.name)
      return `${partner} has data of another moment`;
    if (!volume && all.findLast(({ series }) => series === same.series) !== same) return `${partner} has a later one`;
  }
  return undefined;
}

/** A table of the volumes that have had one PVC name. The size of its data tells an empty replacement from the original. */
export async function volumesText(target: BackupTarget, backups: readonly OrderedVolumeBackup[]): Promise<string> {
  const rows = [['VOLUME', 'BACKUPS', 'FIRST', 'LATEST', 'DATA', 'CLUSTER']];
  for (const [series, own] of Map.groupBy(backups, (backup) => backup.series)) {
    const { name, path, about } = own.at(-1)!;
    const bytes = await dataBytesOf(target, path).catch(ignoring('NewerFormat')).catch(ignoreDamage);
    const data = bytes === undefined ? 'unreadable' : readableBytes(bytes);
    rows.push([series, String(own.length), own[0]!.savedAt, name, data, about?.clusterId ?? '-']);
  }
  return textTable(rows).trimEnd();
}

/**
 * What `latest` means for a PVC. It refuses where a choice is needed: a PVC's name may have had several volumes, and a pod's
 * volumes belong to one moment. See docs/adr/0120-restored-pvcs.md.
 */

import { basename } from 'node:path';
import type { BackupTarget } from '../../backup/target.ts';
import { readTimedName } from '../../backup/timed-name.ts';
import {
  type ClaimName,
  listVolumeBackups,
  type OrderedVolumeBackup,
  volumeBackupsInOrder,
} from '../../backup/volumes/catalog.ts';
import { manifestKind } from '../../backup/volumes/manifest.ts';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import { persistentVolumeClaims, persistentVolumes } from '../../machinery/resources/resources.ts';
import { ifFound } from '../../machinery/values/status.ts';
import { seriesHistoryOf } from '../../machinery/volumes/backup-series.ts';
import { awaitsBackup } from '../../machinery/volumes/local.ts';
import { hasRestoredData, restoredFrom } from '../../machinery/volumes/restoring.ts';
import { failed, RestoreError, type Session } from '../session.ts';

/** The backed-up PVC. */
export interface BackedUpClaim extends ClaimName {
  /** Its current volume, if it exists. */
  volume?: PersistentVolume;
  /** Its last volume, if it was deleted and the history has that. */
  deletedVolume?: PersistentVolume;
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

/** The PVC's name has backups of several volumes, and the user must choose. */
export class SeveralVolumes extends RestoreError {
  readonly backups: readonly OrderedVolumeBackup[];

  constructor(claim: string, backups: readonly OrderedVolumeBackup[]) {
    super('CommandFailed', `PVC ${claim} has backups of another volume with that name: instead of latest, pass a backup's name`);
    this.backups = backups;
  }
}

export async function backedUpClaim(
  { client }: Pick<Session, 'client'>,
  namespace: string,
  claim: string,
): Promise<BackedUpClaim> {
  const name = (await ifFound(client.get(persistentVolumeClaims, claim, { namespace })))?.spec?.volumeName;
  return { namespace, claim, volume: name ? await ifFound(client.get(persistentVolumes, name)) : undefined };
}

export const seriesOfPath = (path: string): string | undefined => readTimedName(basename(path), manifestKind)?.id;

const backupsOf = async (target: BackupTarget, name: ClaimName) =>
  volumeBackupsInOrder(target, await listVolumeBackups(target, name));

/** Undefined if the PVC's name has no backups. Throws RestoreError if the user must choose. */
export async function latestBackup(
  target: BackupTarget,
  claim: BackedUpClaim,
  clusterId?: string,
): Promise<OrderedVolumeBackup | undefined> {
  const all = await backupsOf(target, claim);
  if (all.length === 0) return undefined;

  const latest = latestOfOneVolume(all, claim, clusterId);
  if (!latest) throw new SeveralVolumes(claim.claim, all);

  const mismatch = claim.neighbors && (await otherMoment(target, latest, claim.neighbors));
  if (mismatch) {
    const fix = 'instead of latest, pass names from kontiki volume backup list; those of one moment begin with the same time';
    throw failed(`the latest backup of PVC ${claim.claim} is ${latest.name}, but ${mismatch}: ${fix}`);
  }
  return latest;
}

function latestOfOneVolume(all: readonly OrderedVolumeBackup[], claim: BackedUpClaim, clusterId: string | undefined) {
  const volume = claim.volume ?? claim.deletedVolume;
  // Until its first backup after an import, a volume has those from before the import.
  const own = (volume ? seriesHistoryOf(volume) : []).map((ids) => all.filter(({ series }) => ids.includes(series)));
  const latest = own.find(({ length }) => length > 0)?.at(-1);
  if (claim.isExact) return latest;

  const newest = all.at(-1)!;
  if (all.every(({ series }) => series === newest.series)) return newest;

  // The owner of a restored volume has already chosen it over the earlier ones.
  if (volume && latest) {
    const isChosen = hasRestoredData(volume) || claim.volume?.metadata.annotations?.[awaitsBackup] !== undefined;
    return isChosen || own.flat().length === all.length ? latest : undefined;
  }

  // A restored volume without backups continues the one that it came from.
  const source = seriesOfPath(volume?.metadata.annotations?.[restoredFrom] ?? '');
  const isContinued = source === undefined ? succeedsAll(newest, all, clusterId) : source === newest.series;
  return isContinued ? newest : undefined;
}

/** Whether the backup's volume was restored after all others had ended. A drill in another cluster ends none of this one. */
function succeedsAll({ series, about }: OrderedVolumeBackup, all: readonly OrderedVolumeBackup[], clusterId: string | undefined) {
  const sinceItsFirst = all.slice(all.findIndex((backup) => backup.series === series));
  const isOfThisCluster = (origin: OrderedVolumeBackup['about']) => clusterId !== undefined && origin?.clusterId === clusterId;
  const isDrill = !isOfThisCluster(about) && all.some((backup) => isOfThisCluster(backup.about));
  return about?.isRestored === true && !isDrill && sinceItsFirst.every((backup) => backup.series === series);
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

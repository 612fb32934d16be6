/** Lists the volume backups in a target. */
import { forEachConcurrently, mapConcurrently } from '../../lib/async/promises.ts';
import { inOrder } from '../order.ts';
import { type BackupTarget, claimsAtOnce, readsAtOnce, type Stored } from '../target.ts';
import { readTimedName } from '../timed-name.ts';
import { listingDigest } from './blobs.ts';
import type { IndexCache } from './index-cache.ts';
import { firstReadable, type Manifest, manifestKind } from './manifest.ts';

const backupsDir = 'volumes';

export interface ClaimName {
  namespace: string;
  claim: string;
}

export interface SeriesName extends ClaimName {
  /** The ID to write with, then the one that releases before 1.0.0 gave this volume. */
  ids: readonly [string, ...string[]];
}

export interface ListedVolumeBackup extends ClaimName {
  /** Of its manifest, relative to the target. */
  path: string;
  name: string;
  savedAt: string;
  /** Identifies the volume: eight hexadecimal digits. Different volumes may have had the same PVC name. */
  series: string;
}

export type OrderedVolumeBackup = ListedVolumeBackup & Partial<Pick<Manifest, 'supersedes' | 'about' | 'attempt' | 'follows'>>;

export const claimDir = ({ namespace, claim }: ClaimName): string => `${backupsDir}/${namespace}/${claim}`;

/** The backups of one PVC name, or of all. Those of each name are sorted by date; order.ts says which is newer. */
export async function listVolumeBackups(target: BackupTarget, of?: ClaimName): Promise<ListedVolumeBackup[]> {
  if (of) return backupsAmong(of, await target.list(claimDir(of)));

  const claims = await mapConcurrently(await target.dirs(backupsDir), readsAtOnce, async (namespace) =>
    (await target.dirs(`${backupsDir}/${namespace}`)).map((claim) => ({ namespace, claim })),
  );
  return (await mapConcurrently(claims.flat(), claimsAtOnce, (claim) => listVolumeBackups(target, claim))).flat();
}

const isOfSeries = (name: SeriesName) => (backup: ListedVolumeBackup) => name.ids.includes(backup.series);

/** The backups of one volume, oldest first. */
export async function listSeries(target: BackupTarget, name: SeriesName, cache?: IndexCache): Promise<OrderedVolumeBackup[]> {
  const listed = (await listVolumeBackups(target, name)).filter(isOfSeries(name));
  return volumeBackupsInOrder(target, listed, cache);
}

/**
 * Like `listSeries`. But if the latest manifest has audited exactly the others, it reads none of them, and they lack what only their
 * manifests say. `auditedBlobs` is set in that case. `digest` is of all listed manifests.
 */
export async function skimSeries(target: BackupTarget, name: SeriesName, cache: IndexCache) {
  const files = await target.list(claimDir(name));
  const sizes = new Map(files.map((file) => [file.name, file.bytes]));
  const digestOf = (backups: ListedVolumeBackup[]) => listingDigest(backups.map((each) => [each.name, sizes.get(each.name)!]));
  const listed = backupsAmong(name, files).filter(isOfSeries(name));

  const { audited } = (await firstReadable(target, listed.slice(-1), cache)) ?? {};
  const earlier = listed.slice(0, -1);
  const isAudited = audited?.manifests === digestOf(earlier);
  const unread = isAudited ? earlier : [];
  const backups: OrderedVolumeBackup[] = [...unread, ...(await volumeBackupsInOrder(target, listed.slice(unread.length), cache))];
  return { backups, digest: digestOf(listed), auditedBlobs: isAudited ? audited.blobs : undefined };
}

/** Reads the manifests, and sorts the backups of each PVC name, oldest first. To compare a pod's volumes, pass them to `inOrder`. */
export async function volumeBackupsInOrder(target: BackupTarget, listed: readonly ListedVolumeBackup[], cache?: IndexCache) {
  const backups: OrderedVolumeBackup[] = listed.map((backup) => ({ ...backup }));
  const read = async (backup: OrderedVolumeBackup) => {
    const { supersedes, about, attempt, follows } = (await firstReadable(target, [backup], cache)) ?? {};
    Object.assign(backup, { supersedes, about, attempt, follows });
  };
  const byClaim = [...Map.groupBy(backups, claimDir).values()];
  await forEachConcurrently(byClaim, claimsAtOnce, (ofClaim) => forEachConcurrently(ofClaim, readsAtOnce, read));
  return byClaim.flatMap(inOrder);
}

function backupsAmong({ namespace, claim }: ClaimName, files: readonly Stored[]): ListedVolumeBackup[] {
  const dir = claimDir({ namespace, claim });
  return files.flatMap(({ name }) => {
    const known = readTimedName(name, manifestKind);
    return known ? [{ namespace, claim, path: `${dir}/${name}`, name, savedAt: known.savedAt, series: known.id }] : [];
  });
}

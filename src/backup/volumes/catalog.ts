/** Lists the volume backups in a target. */
import { forEachConcurrently, mapConcurrently } from '../../lib/async/promises.ts';
import { inOrder } from '../order.ts';
import { type BackupTarget, readsAtOnce } from '../target.ts';
import { readTimedName } from '../timed-name.ts';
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
  if (of) return backupsOf(target, of);

  const claims = await mapConcurrently(await target.dirs(backupsDir), readsAtOnce, async (namespace) =>
    (await target.dirs(`${backupsDir}/${namespace}`)).map((claim) => ({ namespace, claim })),
  );
  return (await mapConcurrently(claims.flat(), readsAtOnce, (claim) => backupsOf(target, claim))).flat();
}

/** The backups of one volume, oldest first. */
export async function listSeries(target: BackupTarget, name: SeriesName, cache?: IndexCache): Promise<OrderedVolumeBackup[]> {
  const listed = (await backupsOf(target, name)).filter(({ series }) => name.ids.includes(series));
  return volumeBackupsInOrder(target, listed, cache);
}

/** Reads the manifests, and sorts the backups of each PVC name, oldest first. To compare a pod's volumes, pass them to `inOrder`. */
export async function volumeBackupsInOrder(target: BackupTarget, listed: readonly ListedVolumeBackup[], cache?: IndexCache) {
  const backups: OrderedVolumeBackup[] = listed.map((backup) => ({ ...backup }));
  await forEachConcurrently(backups, readsAtOnce, async (backup) => {
    const { supersedes, about, attempt, follows } = (await firstReadable(target, [backup], cache)) ?? {};
    Object.assign(backup, { supersedes, about, attempt, follows });
  });
  return [...Map.groupBy(backups, claimDir).values()].flatMap(inOrder);
}

async function backupsOf(target: BackupTarget, { namespace, claim }: ClaimName): Promise<ListedVolumeBackup[]> {
  const dir = claimDir({ namespace, claim });
  return (await target.list(dir)).flatMap(({ name }) => {
    const known = readTimedName(name, manifestKind);
    return known ? [{ namespace, claim, path: `${dir}/${name}`, name, savedAt: known.savedAt, series: known.id }] : [];
  });
}

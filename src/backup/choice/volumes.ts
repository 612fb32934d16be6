/**
 * Chooses the backup from which each volume is restored. moments.ts has the rules, and assumes that a backup is usable until it is
 * inspected. So this inspects the chosen ones, and chooses again until all have passed. It needs no record of a recovery point,
 * and never writes.
 */
import { Semaphore } from '../../lib/async/semaphore.ts';
import { errorCode, ignoring } from '../../lib/errors.ts';
import type { Secrets } from '../encryption.ts';
import { claimKey, type PointVolume } from '../points/point.ts';
import { type BackupTarget, diskErrors } from '../target.ts';
import { Audit } from '../volumes/audit.ts';
import { type ListedVolumeBackup, listVolumeBackups, volumeBackupsInOrder } from '../volumes/catalog.ts';
import { readManifest } from '../volumes/manifest.ts';
import { decryptManifest } from '../volumes/restore.ts';
import type { LeftOut, Unusable } from './left-out.ts';
import { type ChoiceRules, chooseMoments, type Inspection, rankedBackups, type VolumeChoice } from './moments.ts';

export interface ChoiceOptions extends ChoiceRules {
  secrets: Secrets;
  /** Checks data files by their size, without reading them. */
  isQuick?: boolean;
  /** Two clusters have written under this ID, so only the backups that the volumes name are usable. */
  isShared?: boolean;
}

const volumesAtOnce = 4;

/** Every chosen backup was checked. The result is in the order of `volumes`. */
export async function chooseVolumeBackups(
  target: BackupTarget,
  volumes: readonly PointVolume[],
  options: ChoiceOptions,
): Promise<VolumeChoice[]> {
  const claims = new Set(volumes.map(claimKey));
  const ofClaims = (await listVolumeBackups(target)).filter((backup) => claims.has(claimKey(backup)));
  const listed = rankedBackups(await volumeBackupsInOrder(target, ofClaims));

  const inspections = new Map<string, Inspection>();
  const mayBeForeign = options.isShared ? listed.filter(({ path }) => !volumes.some(({ backup }) => backup === path)) : [];
  for (const { path } of mayBeForeign) inspections.set(path, { savedWith: [], unusable: { reason: 'MayBeForeign' } });

  // One for each volume, whose backups share most files.
  const audits = volumes.map(() => new Audit(target, { reads: () => !options.isQuick, secrets: options.secrets }));
  const slots = new Semaphore(volumesAtOnce);
  const ended = new AbortController();

  async function inspectChosen({ backup }: VolumeChoice, index: number): Promise<void> {
    if (!backup || inspections.has(backup.path)) return;
    inspections.set(backup.path, await slots.run(ended.signal, () => inspect(target, backup, audits[index]!, options.secrets)));
  }

  try {
    for (;;) {
      const choices = chooseMoments(volumes, listed, inspections, options);
      if (choices.every(({ backup }) => !backup || inspections.has(backup.path))) return choices;
      await Promise.all(choices.map(inspectChosen));
    }
  } finally {
    ended.abort();
  }
}

async function inspect(target: BackupTarget, backup: ListedVolumeBackup, audit: Audit, secrets: Secrets): Promise<Inspection> {
  const { path, namespace } = backup;
  try {
    const { about } = await decryptManifest(await readManifest(target, path), secrets);
    const savedWith = about.groupClaims?.split(',').map((claim) => claimKey({ namespace, claim })) ?? [];
    if (await audit.check(path)) return { savedWith };
    return { savedWith, unusable: { reason: 'Damaged', file: audit.damagedFiles().at(-1) } };
  } catch (error) {
    return { savedWith: [], unusable: asUnusable(error) };
  }
}

/** For `catch`. An outage of the target is thrown again: it is no reason to restore older data. */
export function asUnusable(error: unknown): Unusable {
  const code = errorCode(error);
  if (code === 'WrongKey' || code === 'NewerFormat') return { reason: code };
  if (code === 'Damaged' || code === 'NoSuchBackup' || diskErrors.includes(code ?? '')) return { reason: 'Damaged' };
  throw error;
}

export interface SavedState {
  clusterId: string;
  savedMs: number;
  volumes: readonly PointVolume[];
  volumeUids: readonly string[];
}

/** The newest backup of each volume that was created, replaced or imported after the state was saved. */
export async function backupsOutsideState(
  target: BackupTarget,
  state: SavedState,
  atMs = Number.POSITIVE_INFINITY,
): Promise<LeftOut[]> {
  const known = new Set(state.volumes.flatMap(({ series }) => series.flat()));
  // The time in a backup's name is rounded down to seconds.
  const newer = (await listVolumeBackups(target)).filter(
    ({ series, savedAt }) => !known.has(series) && Date.parse(savedAt) + 1_000 > state.savedMs,
  );

  const leftOut: LeftOut[] = [];
  for (const backups of Map.groupBy(await volumeBackupsInOrder(target, newer), ({ series }) => series).values()) {
    const lastInTime = backups.findLast(({ savedAt }) => Date.parse(savedAt) <= atMs);
    const backup = lastInTime ?? backups.at(-1)!;
    const { path, savedAt } = backup;

    // A backup of unknown origin may be this cluster's.
    const manifest = await readManifest(target, path).catch(ignoring('Damaged', 'NewerFormat', 'NoSuchBackup', ...diskErrors));
    const { clusterId = state.clusterId, volumeUid = '' } = manifest?.about ?? {};
    const isOurs = clusterId === state.clusterId || state.volumeUids.includes(volumeUid);
    if (!isOurs) continue;

    // The user has requested a time before its first backup, so leaving that volume out is no loss.
    const isIntended = !lastInTime;
    leftOut.push({ claim: claimKey(backup), path, savedAt, reason: isIntended ? 'Later' : 'NotInState', isIntended });
  }
  return leftOut;
}

/** What backups do at their place. */
import { systemClock } from '../../lib/clock.ts';
import { begun, isEncrypted } from '../../lib/places/encryption.ts';
import { type BackupPlace, openPlace, type PlaceSettings } from '../../lib/places/index.ts';
import { demandDecision } from '../../lib/places/new-bucket.ts';
import { sameBytes } from '../../lib/places/same-bytes.ts';
import { isOfCluster, oldBackups } from './names.ts';
import { verifySnapshot } from './recovery/backup.ts';

export interface BackupTask {
  place: PlaceSettings;
  clusterId: string;
  /** Save the content under this name. Left out: remove all but the latest `keep`. */
  name?: string;
  keep: number;
  /** Nobody has said yet whether backups are encrypted. */
  isUndecided?: true;
}

export async function runTask(
  { place: settings, clusterId, name, keep, isUndecided }: BackupTask,
  content: AsyncIterable<Uint8Array>,
) {
  const place = await openPlace(settings, systemClock);
  if (name === undefined) return removeOld(place, clusterId, keep);
  // Without a decision there is no key, so the content is not encrypted.
  if (isUndecided) await demandDecision(settings, place);
  return saveBackup(place, name, content);
}

export interface SavedBackup {
  bytes: number;
  encrypted: boolean;
}

/** Checks what is stored: its content, or, where only the owner can read that, that no byte has changed. */
export async function saveBackup(place: BackupPlace, name: string, content: AsyncIterable<Uint8Array>): Promise<SavedBackup> {
  await place.checkWritable();
  const { head, whole } = await begun(content);
  const encrypted = isEncrypted(head);
  const { passed, check } = encrypted ? sameBytes(whole) : { passed: whole, check: verifySnapshot };
  const { bytes } = await place.write(name, passed, check);
  return { bytes, encrypted };
}

/** Never removes the latest one, nor what no backup of this cluster has made. */
export async function removeOld(place: BackupPlace, clusterId: string, keep: number): Promise<{ removed: string[] }> {
  await place.tidy('', isOfCluster(clusterId));
  const names = (await place.list('')).map(({ name }) => name);
  const removed = oldBackups(names, clusterId, keep, systemClock.wallMs());
  for (const name of removed) await place.remove(name);
  return { removed };
}

/** What backups do at their place. */

import { begun, isEncrypted } from '../../../backup/encryption.ts';
import { requireEncryptionChoice } from '../../../backup/encryption-choice.ts';
import { sameBytes } from '../../../backup/read-back.ts';
import { type BackupTarget, openTarget, type TargetSettings } from '../../../backup/targets/index.ts';
import { systemClock } from '../../../lib/clock.ts';
import { isOfCluster, oldBackups } from '../names.ts';
import { verifySnapshot } from '../recovery/linux/snapshot-files.ts';

export interface BackupTask {
  place: TargetSettings;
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
  const place = await openTarget(settings, systemClock);
  if (name === undefined) return removeOld(place, clusterId, keep);
  // Without a decision there is no key, so the content is not encrypted.
  if (isUndecided) await requireEncryptionChoice(settings, place);
  return saveBackup(place, name, content);
}

export interface SavedBackup {
  bytes: number;
  encrypted: boolean;
}

/** Checks what is stored: its content, or, where only the owner can read that, that no byte has changed. */
export async function saveBackup(place: BackupTarget, name: string, content: AsyncIterable<Uint8Array>): Promise<SavedBackup> {
  await place.checkWritable();
  const { head, whole } = await begun(content);
  const encrypted = isEncrypted(head);
  const { passed, check } = encrypted ? sameBytes(whole) : { passed: whole, check: verifySnapshot };
  const { bytes } = await place.write(name, passed, check);
  return { bytes, encrypted };
}

/** Never removes the latest one, nor what no backup of this cluster has made. */
export async function removeOld(place: BackupTarget, clusterId: string, keep: number): Promise<{ removed: string[] }> {
  await place.tidy('', isOfCluster(clusterId));
  const names = (await place.list('')).map(({ name }) => name);
  const removed = oldBackups(names, clusterId, keep, systemClock.wallMs());
  for (const name of removed) await place.remove(name);
  return { removed };
}

/** Buckets are where others can look in, so a new one gets only encrypted backups, unless somebody has decided otherwise. */
import { type BackupTarget, isBucket, TargetError, type TargetSettings } from './target.ts';

/**
 * Must be called before a backup that is not encrypted, while nobody has decided whether it should be. Throws TargetError 'Undecided' for a bucket
 * without backups. One that has some goes on as it began.
 */
export async function requireEncryptionChoice({ to }: TargetSettings, place: BackupTarget): Promise<void> {
  if (!isBucket(to)) return;
  const [files, folders] = await Promise.all([place.list(''), place.folders('')]);
  if (files.length + folders.length > 0) return;
  throw new TargetError(
    'Undecided',
    `${to} has no backups yet, and others may be able to read it. Run kontiki backup key create to encrypt backups, ` +
      'or kontiki backup key off to store them unencrypted',
  );
}

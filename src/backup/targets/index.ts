import { randomUUID } from 'node:crypto';
import { readFile, realpath } from 'node:fs/promises';
import { errorCode, errorMessage, ignoring } from '../../lib/errors.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { requireEncryptionChoice } from '../encryption-choice.ts';
import { claimRepository, expectsRepository, locationOf, repositoryId } from '../repository.ts';
import { type BackupTarget, isBucket, type RepositoryUse, TargetError, type TargetSettings } from '../target.ts';
import { DirectoryTarget, mountPointOf } from './directory.ts';
import { missingMount } from './fstab.ts';
import { S3Target } from './s3.ts';
import { type OnRetry, S3Client } from './s3-client.ts';
import { readCredentials } from './s3-credentials.ts';
import { WatchedTarget } from './watched.ts';

export {
  type BackupSettings,
  type BackupTarget,
  isBucket,
  type S3Settings,
  type Stored,
  TargetError,
  type TargetSettings,
} from '../target.ts';

export async function openTarget({ to, onRootDisk, s3 }: TargetSettings, clock: Clock, onRetry?: OnRetry): Promise<BackupTarget> {
  if (!isBucket(to)) return new WatchedTarget(new DirectoryTarget({ dir: to, onRootDisk }), to, clock);
  // Servers distinguish `a//b` from `a/b`, which is never intended.
  const [bucket, ...path] = to.slice('s3://'.length).split('/').filter(Boolean);
  if (!bucket) throw new TargetError('NoPlace', `${to} has no bucket name: use s3://BUCKET/PREFIX`);
  const client = new S3Client({ bucket, settings: s3, credentials: await readCredentials(s3), clock, onRetry });
  return new S3Target({ client, prefix: path.map((part) => `${part}/`).join('') });
}

/** Opens a target for writing. `isUndecided`: the operator has not yet chosen whether backups are encrypted. */
export async function openRepository(
  { place, isUndecided, onRetry }: { place: TargetSettings; isUndecided?: boolean; onRetry?: OnRetry },
  clock: Clock,
  fstabFile = '/etc/fstab',
): Promise<{ target: BackupTarget; repository: RepositoryUse }> {
  const { to, known = [] } = place;
  const target = await openTarget(place, clock, onRetry);
  await target.checkWritable().catch((error: unknown) => {
    const hasVanished = known.some(({ isOwn }) => isOwn) && ['NoPlace', 'OnRootDisk'].includes(errorCode(error) ?? '');
    throw hasVanished ? new TargetError('NoRepository', errorMessage(error), {}, error) : error;
  });
  if (isUndecided) await requireEncryptionChoice(place, target);

  const mountPoint = isBucket(to) ? undefined : await mountPointOf(to);
  if (mountPoint !== undefined && !(await repositoryId(target))) await requireMounted(to, mountPoint, fstabFile);
  const isExpected = expectsRepository(known, mountPoint);
  const id = await claimRepository(target, { to, isExpected, newId: randomUUID() });
  if (target instanceof WatchedTarget) target.pin(id);
  return { target, repository: { location: locationOf(place), id, mountPoint } };
}

/** A bare mount point must not become a repository: it would take the backups whenever the disk is not mounted. */
async function requireMounted(to: string, mountPoint: string, fstabFile: string): Promise<void> {
  const fstab = await readFile(fstabFile, 'utf8').catch(ignoring('ENOENT', 'EACCES'));
  const missing = missingMount(fstab ?? '', await realpath(to), mountPoint);
  if (missing === undefined) return;
  const fix = 'mount it; to use the directory as it is: kontiki backup init';
  throw new TargetError('NoPlace', `${missing} is in ${fstabFile}, but is not mounted: ${fix}`);
}

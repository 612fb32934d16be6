import type { Clock } from '../clock.ts';
import { FolderPlace } from './folder-place.ts';
import { type BackupPlace, isBucket, PlaceError, type PlaceSettings } from './place.ts';
import { S3Client } from './s3-client.ts';
import { readCredentials } from './s3-credentials.ts';
import { S3Place } from './s3-place.ts';

export {
  type BackupPlace,
  type BackupSettings,
  isBucket,
  PlaceError,
  type PlaceSettings,
  type S3Settings,
  type Stored,
} from './place.ts';

export async function openPlace({ to, onRootDisk, s3 }: PlaceSettings, clock: Clock): Promise<BackupPlace> {
  if (!isBucket(to)) return new FolderPlace({ folder: to, onRootDisk });
  // Servers tell `a//b` from `a/b`; nobody means to.
  const [bucket, ...path] = to.slice('s3://'.length).split('/').filter(Boolean);
  if (!bucket) throw new PlaceError('NoPlace', `${to} has no bucket name: use s3://BUCKET/PREFIX`);
  const client = new S3Client({ bucket, settings: s3, credentials: await readCredentials(s3), clock });
  return new S3Place({ client, prefix: path.map((part) => `${part}/`).join('') });
}

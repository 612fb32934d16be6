/** Extends S3 object locks. A bucket's default retention counts from an object's upload, but later backups reuse the object. */
import { forEachConcurrently } from '../../lib/async/promises.ts';
import { errorMessage, ignoring } from '../../lib/errors.ts';
import { TargetError } from '../target.ts';
import { ignoreRefusal, type S3Client, xmlHeaders } from './s3-client.ts';
import { textsOf } from './s3-xml.ts';

interface Lock {
  mode: string;
  untilMs: number;
}

const requestsAtOnce = 8;
/** Locks are rounded up to it, so that an object's lock is written at most once a day. */
const dayMs = 86_400_000;

export async function extendLocks(client: S3Client, keys: readonly string[], likeKey: string): Promise<void> {
  const wanted = await lockOf(client, likeKey);
  if (!wanted) return requireVisibleLocks(client, likeKey);

  const extendOne = async (key: string) => {
    try {
      // Verification reports a missing object.
      await extend(client, key, wanted).catch(ignoring('NoSuchBackup'));
    } catch (error) {
      const fix = error instanceof TargetError && error.fields.status === 403 ? '; the account needs s3:PutObjectRetention' : '';
      throw new TargetError('Server', `failed to extend an object lock: ${errorMessage(error)}${fix}`, {}, error);
    }
  };
  await forEachConcurrently(keys.toReversed(), requestsAtOnce, extendOne, 'stop-worker');
}

/** A hidden lock looks like none. Only the bucket's configuration tells them apart, if the account may read it. */
async function requireVisibleLocks(client: S3Client, key: string): Promise<void> {
  const configuration = await client.text({ method: 'GET', key: '', query: { 'object-lock': '' } }).catch(ignoreRefusal);
  if (textsOf(configuration ?? '', 'DefaultRetention').length === 0) return;

  await client.text({ method: 'GET', key, query: { retention: '' } }).catch((error: unknown) => {
    // An object from before the bucket's rule has no lock.
    if (!(error instanceof TargetError && error.fields.status === 403)) return ignoreRefusal(error);
    throw new TargetError(
      'Credentials',
      `cannot read the object lock of ${key}: the account needs s3:GetObjectRetention`,
      {},
      error,
    );
  });
}

async function extend(client: S3Client, key: string, wanted: Lock): Promise<void> {
  const current = await lockOf(client, key);
  if (current && current.untilMs >= wanted.untilMs) return;

  // Servers refuse to change the mode of a lock.
  const { mode } = current ?? wanted;
  const until = new Date(Math.ceil(wanted.untilMs / dayMs) * dayMs).toISOString();
  const fields = `<Mode>${mode}</Mode><RetainUntilDate>${until}</RetainUntilDate>`;
  const body = Buffer.from(`<Retention xmlns="http://s3.amazonaws.com/doc/2006-03-01/">${fields}</Retention>`);
  await client.text({ method: 'PUT', key, query: { retention: '' }, headers: xmlHeaders, body });
}

/** Servers show a lock only to accounts with s3:GetObjectRetention. */
async function lockOf(client: S3Client, key: string): Promise<Lock | undefined> {
  const { headers } = (await client.send({ method: 'HEAD', key })).resume();
  const mode = headers['x-amz-object-lock-mode'];
  const untilMs = Date.parse(String(headers['x-amz-object-lock-retain-until-date']));
  return mode && untilMs ? { mode: String(mode), untilMs } : undefined;
}

/** Turns an S3 server's refusal, or a proxy's, into an error that names cause and fix. Pure. */
import type { IncomingHttpHeaders } from 'node:http';
import { ownProperty } from '../../lib/collections/own-property.ts';
import { TargetError } from '../target.ts';
import { textsOf } from './s3-xml.ts';

export interface Refusal {
  status: number;
  headers: IncomingHttpHeaders;
  body: string;
}

export interface RefusalContext {
  origin: string;
  bucket: string;
  method: string;
  /** '': the bucket. */
  key: string;
  region: string;
  hasEndpoint: boolean;
  /** The server has accepted other requests with the same keys. */
  wasAccepted: boolean;
}

/** 520 to 524 are Cloudflare's, for a server behind it that does not respond. */
const transientStatuses = [408, 429, 500, 502, 503, 504, 520, 521, 522, 523, 524];
/** The responses for an object that is corrupt on the server's disk. The second is MinIO's. Throttling is `SlowDown`. */
const unreadableCodes = ['InternalError', 'SlowDownRead'];
/** Of MinIO and Ceph. Others respond with 507. */
const quotaCodes = ['XMinioAdminBucketQuotaExceeded', 'QuotaExceeded'];
/** MinIO reports a disk that fills during the upload as an internal error. B2 and Garage report a quota as `AccessDenied`. */
const fullMessage = /no space left on device|storage cap exceeded|quota is reached/i;
const regionCodes = ['AuthorizationHeaderMalformed', 'PermanentRedirect', 'InvalidRegion', 'InvalidRegionName'];

export const endpointFix = "check that the endpoint is the S3 API's, without the bucket's name, and that a proxy forwards to it";

const fixes: Record<string, string> = {
  AccessDenied: "check the account's permissions on the bucket",
  IncompleteBody: 'check the free space of the S3 server',
  RequestTimeTooSkewed: 'check the clock of this node',
};

/** Takes only the server's code and message: the rest of the response may echo the signed request. */
export function refusalError(refusal: Refusal, context: RefusalContext): TargetError {
  const { status, body } = refusal;
  const { origin, bucket, method, key } = context;
  const [[code = ''], [message = '']] = [textsOf(body, 'Code'), textsOf(body, 'Message')];
  if (code === 'NoSuchBucket') return new TargetError('NoPlace', `${origin} has no bucket ${bucket}`);
  if (code === 'NoSuchKey' && key !== '') return missingObject(bucket, key);

  // The servers' message for a wrong signature always blames the key.
  const reason = code === 'SignatureDoesNotMatch' ? [code] : [code, message];
  const details = [`${origin} responded${key && ` to ${method} ${key}`} with ${status}`, ...reason].filter(Boolean).join(': ');
  if (status === 507 || quotaCodes.includes(code) || fullMessage.test(message))
    return new TargetError('Full', `${details}; free some space, or keep fewer backups`);

  const fields = {
    status,
    s3Code: code,
    // A server may fail after it has sent status 200.
    isTransient: transientStatuses.includes(status) || ['RequestTimeout', 'InternalError', 'SlowDown'].includes(code),
    isUnreadable: unreadableCodes.includes(code),
  };
  const isProxyAlone = code === '' && (status === 502 || status === 504);
  const transientFix = isProxyAlone ? 'check that the proxy reaches the S3 server' : undefined;
  const fix = fields.isTransient ? transientFix : fixOf(code, message, refusal, context);
  // Callers expect this of an account that may only add files.
  const isAppendOnly = method === 'DELETE' && code === 'AccessDenied';
  const kind = status === 501 ? 'Unsupported' : isAppendOnly ? 'Credentials' : 'Server';
  return new TargetError(kind, fix ? `${details}; ${fix}` : details, fields);
}

export const missingObject = (bucket: string, key: string) =>
  new TargetError('NoSuchBackup', `no such object in bucket ${bucket}: ${key}`);

function fixOf(code: string, message: string, { status, headers, body }: Refusal, context: RefusalContext): string | undefined {
  if (regionCodes.includes(code)) {
    const region = headers['x-amz-bucket-region'] ?? textsOf(body, 'Region')[0];
    const wanted = region && region !== context.region ? region : "the bucket's region";
    return `set backup.s3.region, --region or AWS_REGION to ${wanted}`;
  }
  // Go's and nginx's servers say so in plain text.
  if (status === 400 && /HTTP request.* to (an )?HTTPS/.test(body)) return 'begin the endpoint with https://';
  if (status === 413) return 'let the proxy in front of the S3 server accept requests of 16 MiB';
  if (status >= 300 && status < 400 && headers.location)
    return `it redirects to ${URL.parse(headers.location, context.origin)?.origin}: ${endpointFix}`;

  // Garage and B2 use `AccessDenied` for several causes.
  const denial = code === 'AccessDenied' ? message : '';
  if (code === 'SignatureDoesNotMatch' || /invalid signature/i.test(denial)) {
    const proxy = "a proxy changes the request's path or signed headers, such as Host";
    return context.wasAccepted
      ? `other requests were accepted, so probably ${proxy}`
      : `either the secret access key is wrong, or ${proxy}`;
  }
  if (code === 'InvalidAccessKeyId' || /no such key/i.test(denial)) {
    const elsewhere = 'for a bucket that is not at Amazon, set backup.s3.endpoint, --endpoint or AWS_ENDPOINT_URL';
    return context.hasEndpoint ? 'check the access key ID' : `check the access key ID; ${elsewhere}`;
  }
  if (/cap exceeded/i.test(denial)) return "raise the account's caps";

  // The response to HEAD has no body, and so no code.
  const isForeign = code === '' && context.method !== 'HEAD' && status < 500;
  return isForeign || code === 'NoSuchKey' ? endpointFix : ownProperty(fixes, code);
}

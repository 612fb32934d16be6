/**
 * An in-memory S3 server that rejects every request with a wrong signature. It computes signatures from the raw request,
 * following "Signature Calculations for the Authorization Header" in Amazon's documentation.
 */
import { createHash, createHmac } from 'node:crypto';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';

export const accessKey = { id: 'AKIDEXAMPLE', secret: 'a secret/with+signs' };

/** Differences between servers and accounts. */
export interface S3Quirks {
  /** Every upload needs a checksum, as in buckets with an object lock. */
  demandsChecksum?: true;
  /** All parts of an upload but the last have one size, and the last is not larger, as with Cloudflare's R2. */
  demandsEqualParts?: true;
  /** Listing unfinished uploads: the server ignores the query and lists objects, or the account is denied. */
  uploadList?: 'ignored' | 'denied';
  /** Lists include all keys with the prefix, however deep. */
  ignoresDelimiter?: true;
  /** The whole object is sent, whatever range was requested. */
  ignoresRange?: true;
  /** Lists come in pages of 1,000, as from Amazon. */
  hasLargePages?: true;
  /** Each request waits for this, as on a distant server. */
  delay?: () => Promise<unknown>;
}

export interface S3Server {
  url: string;
  manners: S3Quirks;
  /** The objects, by `BUCKET/KEY`. */
  objects: Map<string, Buffer>;
  /** Keys of unfinished uploads, by id. */
  uploads: Map<string, { key: string; parts: Map<number, Buffer> }>;
  /** Called before each request; returns true if it has responded. */
  disturb: (request: IncomingMessage, response: ServerResponse) => boolean;
  requests: string[];
  close(): Promise<void>;
}

/** Its only bucket is `backups`, also reachable as the host `backups.HOST`. Lists come in pages of three. */
export async function startS3Server(quirks: S3Quirks = {}): Promise<S3Server> {
  const server = createServer((request, response) => void respond(request, response));
  await new Promise<void>((listening) => server.listen(0, '127.0.0.1', listening));
  const s3: S3Server = {
    manners: quirks,
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    ...{ objects: new Map(), uploads: new Map(), requests: [], disturb: () => false },
    close: () =>
      new Promise((closed) => {
        server.close(() => closed());
        server.closeAllConnections();
      }),
  };

  async function respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    s3.requests.push(`${request.method} ${request.url}`);
    if (s3.manners.delay) await s3.manners.delay();
    if (s3.disturb(request, response)) return;
    const pieces: Buffer[] = [];
    for await (const piece of request as AsyncIterable<Buffer>) pieces.push(piece);
    const body = Buffer.concat(pieces);
    const refuse = (status: number, code: string) =>
      response.writeHead(status).end(`<Error><Code>${code}</Code><Message>It &amp; is ${code}</Message></Error>`);
    const why = whyRefused(request, body);
    if (why) return void refuse(403, why);
    const { pathname, searchParams } = new URL(request.url ?? '', s3.url);
    const inHost = /^backups\./.test(request.headers.host ?? '');
    const path = (inHost ? `/backups${pathname}` : pathname).split('/').slice(1).map(decodeURIComponent);
    const [bucket = '', ...rest] = path;
    if (bucket !== 'backups') return void refuse(404, 'NoSuchBucket');
    serve(request, response, { key: rest.join('/'), query: searchParams, body, refuse });
  }

  function serve(
    { method, headers }: IncomingMessage,
    response: ServerResponse,
    request: { key: string; query: URLSearchParams; body: Buffer; refuse: (status: number, code: string) => void },
  ): void {
    const { key, query, body, refuse } = request;
    const name = `backups/${key}`;
    const id = query.get('uploadId') ?? '';
    const { manners } = s3;
    if (method === 'PUT') {
      const sum = headers['content-md5'];
      if (sum !== undefined && sum !== createHash('md5').update(body).digest('base64')) return void refuse(400, 'BadDigest');
      if (sum === undefined && manners.demandsChecksum) return void refuse(400, 'InvalidRequest');
    }
    if (method === 'GET' && key === '') {
      if (query.has('uploads') && manners.uploadList === 'denied') return void refuse(403, 'AccessDenied');
      const asksUploads = query.has('uploads') && manners.uploadList !== 'ignored';
      return void response.end(asksUploads ? uploadList() : objectList(query));
    }
    if (method === 'POST' && query.has('uploads')) {
      const uploadId = `upload-${s3.requests.length}`;
      s3.uploads.set(uploadId, { key, parts: new Map() });
      return void response.end(`<R><Key>${key}</Key><UploadId>${uploadId}</UploadId></R>`);
    }
    if (id !== '') {
      const upload = s3.uploads.get(id);
      if (!upload) return void refuse(404, 'NoSuchUpload');
      if (method === 'PUT') {
        upload.parts.set(Number(query.get('partNumber')), body);
        return void response.writeHead(200, { etag: etagOf(body) }).end();
      }
      if (method === 'GET') return void response.end(partList(upload.parts, Number(query.get('part-number-marker'))));
      s3.uploads.delete(id);
      if (method === 'DELETE') return void response.writeHead(204).end();
      const named = [...body.toString().matchAll(/<PartNumber>(\d+)<\/PartNumber><ETag>(.*?)<\/ETag>/g)];
      const parts = named.map(([, number, etag]) => {
        const part = upload.parts.get(Number(number));
        return part && etagOf(part) === etag ? part : undefined;
      });
      if (parts.includes(undefined)) return void refuse(400, 'InvalidPart');
      const [size = 0, ...others] = parts.map((part) => part?.length ?? 0);
      const areEqual = others.slice(0, -1).every((each) => each === size) && (others.at(-1) ?? 0) <= size;
      if (manners.demandsEqualParts && !areEqual) return void refuse(400, 'InvalidPart');
      s3.objects.set(name, Buffer.concat(parts as Buffer[]));
      return void response.end(`<R><Key>${key}</Key><ETag>x</ETag></R>`);
    }
    if (method === 'PUT') s3.objects.set(name, body);
    if (method === 'DELETE') s3.objects.delete(name);
    if (method === 'HEAD' && !s3.objects.has(name)) return void refuse(404, 'NoSuchKey');
    if (method !== 'GET') return void response.writeHead(method === 'DELETE' ? 204 : 200).end();
    const object = s3.objects.get(name);
    if (!object) return void refuse(404, 'NoSuchKey');
    if (headers['if-match'] && headers['if-match'] !== etagOf(object)) return void refuse(412, 'PreconditionFailed');
    const range = manners.ignoresRange ? undefined : headers.range;
    const from = Number(/^bytes=(\d+)-$/.exec(range ?? '')?.[1] ?? 0);
    const content = object.subarray(from);
    response.writeHead(range ? 206 : 200, { 'content-length': content.length, etag: etagOf(object) }).end(content);
  }

  function objectList(query: URLSearchParams): string {
    const [prefix, after] = [query.get('prefix') ?? '', query.get('continuation-token') ?? ''];
    const rest = (key: string) => key.slice(prefix.length);
    const start = `backups/${prefix}`;
    const all = [...s3.objects.keys()].filter((name) => name.startsWith(start)).map((name) => name.slice('backups/'.length));
    // Deeper keys are rolled up into their common prefix.
    const isDeep = (key: string) => !s3.manners.ignoresDelimiter && rest(key).includes('/');
    const keys = [...new Set(all.map((key) => (isDeep(key) ? `${prefix}${rest(key).split('/')[0]}/` : key)))]
      .sort()
      .filter((key) => key > after);
    const shown = s3.manners.hasLargePages ? keys.slice(0, 1_000) : keys.slice(0, 3);
    const rows = shown.map((key) => {
      const text = key.replaceAll('&', '&amp;');
      if (key.endsWith('/')) return `<CommonPrefixes><Prefix>${text}</Prefix></CommonPrefixes>`;
      return `<Contents><Key>${text}</Key><Size>${s3.objects.get(`backups/${key}`)?.length}</Size></Contents>`;
    });
    const next = keys.length > shown.length ? `<NextContinuationToken>${shown.at(-1)}</NextContinuationToken>` : '';
    return `<?xml version="1.0"?><ListBucketResult><Name>backups</Name><Prefix>${prefix}</Prefix>${rows.join('')}${next}</ListBucketResult>`;
  }

  const uploadList = () =>
    `<R>${[...s3.uploads].map(([id, { key }]) => `<Upload><Key>${key}</Key><UploadId>${id}</UploadId></Upload>`).join('')}</R>`;
  return s3;
}

function partList(parts: Map<number, Buffer>, after: number): string {
  const left = [...parts].filter(([number]) => number > after).sort(([a], [b]) => a - b);
  const rows = left
    .slice(0, 3)
    .map(
      ([number, part]) =>
        `<Part><PartNumber>${number}</PartNumber><ETag>${etagOf(part)}</ETag><Size>${part.length}</Size></Part>`,
    );
  return `<R>${rows.join('')}<IsTruncated>${left.length > 3}</IsTruncated><NextPartNumberMarker>${left[2]?.[0] ?? 0}</NextPartNumberMarker></R>`;
}

const etagOf = (content: Buffer) => `"${createHash('md5').update(content).digest('hex')}"`;
const sha256 = (content: Buffer | string) => createHash('sha256').update(content).digest('hex');

function whyRefused(request: IncomingMessage, body: Buffer): string | undefined {
  const { headers } = request;
  if (headers['x-amz-content-sha256'] !== sha256(body)) return 'XAmzContentSHA256Mismatch';
  if (!headers.authorization) return 'AccessDenied';
  if (!headers.authorization.includes(`Credential=${accessKey.id}/`)) return 'InvalidAccessKeyId';
  const expected = signatureOf({ method: request.method ?? '', url: request.url ?? '', headers }, accessKey.secret);
  return headers.authorization.endsWith(`Signature=${expected}`) ? undefined : 'SignatureDoesNotMatch';
}

/** The signature of a request as it came over the wire, for the headers and the scope that it names. */
export function signatureOf(
  { method, url, headers }: { method: string; url: string; headers: NodeJS.Dict<string | string[]> },
  secret: string,
): string {
  const [, scope = '', names = ''] =
    /Credential=[^/]+\/([^,]+), ?SignedHeaders=([^,]+),/.exec(String(headers.authorization)) ?? [];
  const [path = '', query = ''] = url.split('?');
  const sorted = query
    .split('&')
    .filter((part) => part !== '')
    .map((part) => (part.includes('=') ? part : `${part}=`))
    .sort();
  const canonical = [
    ...[method, path, sorted.join('&')],
    ...names.split(';').map((name) => `${name}:${String(headers[name]).trim()}`),
    ...['', names, String(headers['x-amz-content-sha256'])],
  ].join('\n');
  const text = ['AWS4-HMAC-SHA256', headers['x-amz-date'], scope, sha256(canonical)].join('\n');
  const key = scope
    .split('/')
    .reduce<Buffer | string>((last, part) => createHmac('sha256', last).update(part).digest(), `AWS4${secret}`);
  return createHmac('sha256', key).update(text).digest('hex');
}

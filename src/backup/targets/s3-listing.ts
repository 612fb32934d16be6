/** Lists a bucket page by page. Pruning and restores trust a listing, so one that is cut or loops is an error. */
import { type Stored, TargetError } from '../target.ts';
import type { S3Client } from './s3-client.ts';
import { recordsOf, textsOf } from './s3-xml.ts';

/** A page may be empty, as among many delete markers. A listing fails after this many in a row without a new entry. */
const idlePagesMax = 1_000;
/** A longer listing fails. A page has 1,000 entries on most servers. */
const pagesMax = 20_000;

type Query = Record<string, string>;

export interface Listing {
  files: Stored[];
  dirs: string[];
}

const broken = (why: string) =>
  new TargetError('Unsupported', `the S3 server's listing ${why}: the server, or a proxy in front of it, cannot page listings`);

/** `markers` has the element of a page for each parameter of the next request. The first one is required. */
async function* pages(get: (marker: Query) => Promise<string>, markers: Query): AsyncGenerator<string> {
  const seen = new Set<string>();
  for (let marker: Query = {}; ;) {
    const page = await get(marker);
    yield page;

    const isTruncated = textsOf(page, 'IsTruncated')[0]?.trim().toLowerCase();
    const values = Object.entries(markers).map(([name, element]) => [name, textsOf(page, element)[0] ?? ''] as const);
    const hasMarker = Boolean(values[0]?.[1]);
    if (isTruncated === 'false' || (isTruncated !== 'true' && !hasMarker)) return;
    if (!hasMarker) throw broken('is incomplete');
    if (seen.has(String(values))) throw broken('repeats a page');
    if (seen.size === pagesMax) throw broken('does not end');
    seen.add(String(values));
    marker = Object.fromEntries(values.filter(([, value]) => value !== ''));
  }
}

/** What is directly below `prefix`, which is '' or ends with `/`. Sorted by name. */
export async function listObjects(client: S3Client, prefix: string): Promise<Listing> {
  const sizes = new Map<string, number>();
  const prefixes = new Set<string>();
  const get = (marker: Query) => client.listing({ delimiter: '/', prefix, ...marker });
  let idlePages = 0;
  for await (const page of pages(get, { 'continuation-token': 'NextContinuationToken' })) {
    const known = sizes.size + prefixes.size;
    const objects = recordsOf(page, 'Contents');
    for (const { Key: key = '', Size: size } of objects) sizes.set(key, Number(size));
    for (const { Prefix: each = '' } of recordsOf(page, 'CommonPrefixes')) prefixes.add(each);

    if (sizes.size + prefixes.size > known) idlePages = 0;
    else if (objects.length > 0) throw broken('repeats a page');
    else if (++idlePages === idlePagesMax) throw broken('does not end');
  }

  const files: Stored[] = [];
  const dirs = new Set<string>();
  // Not every server honours prefix and delimiter.
  for (const key of [...sizes.keys(), ...prefixes].filter((each) => each.startsWith(prefix))) {
    const [name, ...deeper] = key.slice(prefix.length).split('/');
    if (!name) continue;
    const bytes = sizes.get(key);
    if (deeper.length > 0 || bytes === undefined) dirs.add(name);
    else files.push({ name, bytes });
  }
  return { files: files.sort((a, b) => (a.name < b.name ? -1 : 1)), dirs: [...dirs].sort() };
}

/** The unfinished multipart uploads. A server that does not support this request lists the objects instead, which yields none. */
export async function listUploads(client: S3Client, prefix: string): Promise<{ key: string; uploadId: string }[]> {
  const uploads = [];
  const get = (marker: Query) => client.text({ method: 'GET', key: '', query: { uploads: '', prefix, ...marker } });
  for await (const page of pages(get, { 'key-marker': 'NextKeyMarker', 'upload-id-marker': 'NextUploadIdMarker' })) {
    for (const { Key: key, UploadId: uploadId } of recordsOf(page, 'Upload'))
      if (uploadId && key?.startsWith(prefix)) uploads.push({ key, uploadId });
  }
  return uploads;
}

/** By part number. With server-side encryption an ETag is no checksum, so only the read-back verifies the content. */
export type StoredParts = Map<number, { bytes: number; etag: string }>;

export async function listParts(client: S3Client, key: string, uploadId: string): Promise<StoredParts> {
  const parts: StoredParts = new Map();
  const get = (marker: Query) => client.text({ method: 'GET', key, query: { uploadId, ...marker } });
  for await (const page of pages(get, { 'part-number-marker': 'NextPartNumberMarker' })) {
    for (const { PartNumber: number, Size: size, ETag: etag } of recordsOf(page, 'Part'))
      if (etag) parts.set(Number(number), { bytes: Number(size), etag });
  }
  return parts;
}

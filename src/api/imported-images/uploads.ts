/** The steps of an import: reserve space, receive the missing blobs in chunks, and commit the image. Each can be repeated. */
import { randomBytes } from 'node:crypto';
import { readWhole } from '../../lib/streams/read-all.ts';
import {
  type BlobDescriptor,
  type ImageVersion,
  imageQuotaAnnotation,
  type MissingBlob,
} from '../../machinery/pods/imported-images.ts';
import { isQuantity, quantityValue } from '../../machinery/values/quantity.ts';
import { badRequest, failure, notFound, serviceUnavailable } from '../../machinery/values/status.ts';
import { storedObject } from '../objects/lookups.ts';
import {
  blobsOf,
  type Catalog,
  findBlob,
  type PlatformImage,
  type StoredBlob,
  withBlobs,
  withoutBlobs,
  withVersion,
} from './catalog.ts';
import { readCatalog, updateCatalog } from './catalog-store.ts';
import type { NamespaceContext } from './context.ts';
import { digestOf, indexOf, platformName } from './documents.ts';
import { checked, parseBlobs, parseBuiltFor, parseCommit, parseImageConfig } from './inputs.ts';
import { describeVersions } from './listing.ts';
import { candidatesFor, holdersOf, type Inventories, wantedReplicas } from './placement.ts';

/** For a namespace without the annotation. An import beyond it is refused. */
const defaultQuotaBytes = 10 * 1024 ** 3;
/** Nodes refuse a larger one. */
const configBytesMax = 8 * 1024 * 1024;

const notUploaded = (digest: string) => failure(409, 'Conflict', `blob ${digest} has not been uploaded to this namespace`);

export async function beginImport(context: NamespaceContext, body: unknown): Promise<MissingBlob[]> {
  const { store, nodes, clock, namespace, signal } = context;
  const wanted = parseBlobs(body);
  const quotaBytes = quotaOf(context);
  const inventories = await nodes.inventories(readCatalog(store, namespace).blobs, signal);

  const catalog = await updateCatalog(context, (before) => {
    const nowMs = clock.wallMs();
    // A corrupt archive may have announced the wrong size.
    const sizes = new Map(wanted.map(({ digest, sizeBytes }) => [digest, sizeBytes]));
    const resized = before.blobs.filter(({ digest, sizeBytes }) => (sizes.get(digest) ?? sizeBytes) !== sizeBytes);
    const cleaned = withoutBlobs(before, resized, nowMs);

    const reserved = wanted.map((blob) => reservation(cleaned, blob, inventories, nowMs));
    const next = withBlobs(cleaned, reserved, quotaBytes);
    if (reserved.every(({ receivers }) => receivers.length > 0)) return next;
    throw serviceUnavailable('no node can store the image: each is not ready or is low on disk space');
  });

  return wanted.flatMap(({ digest }) => {
    const { id, receivers } = findBlob(catalog, digest)!;
    const lacking = receivers.map((node) => inventories.get(node)!).filter(({ complete }) => !complete.includes(id));
    if (lacking.length === 0) return [];
    return { digest, offsetBytes: Math.min(...lacking.map(({ partialBytes }) => partialBytes[id] ?? 0)) };
  });
}

function reservation(catalog: Catalog, wanted: BlobDescriptor, inventories: Inventories, nowMs: number): StoredBlob {
  const id = `${wanted.digest.slice('sha256:'.length)}-${randomBytes(8).toString('hex')}`;
  const blob = findBlob(catalog, wanted.digest) ?? { ...wanted, id };
  const receivers = [...holdersOf(blob.id, inventories), ...candidatesFor(blob, inventories)].slice(0, wantedReplicas);
  return { ...blob, receivers, reservedAtMs: nowMs };
}

function quotaOf({ store, namespace }: NamespaceContext): number {
  const object = storedObject(store, 'core/namespaces', namespace);
  if (!object) throw notFound({ group: '', resource: 'namespaces' }, namespace);
  if (object.metadata.deletionTimestamp) throw failure(403, 'Forbidden', `namespace ${namespace} is being deleted`);

  const quota = object.metadata.annotations?.[imageQuotaAnnotation];
  if (quota === undefined) return defaultQuotaBytes;
  if (isQuantity(quota)) return quantityValue(quota);
  throw badRequest(`the annotation ${imageQuotaAnnotation} of namespace ${namespace} must be a quantity, such as 20Gi`);
}

export async function receiveChunk(
  { store, nodes, namespace }: NamespaceContext,
  query: URLSearchParams,
  gzipped: Buffer,
): Promise<object> {
  const digest = checked('digest', query.get('digest'));
  const blob = findBlob(readCatalog(store, namespace), digest);
  if (!blob) throw failure(409, 'Conflict', `no import in this namespace has announced blob ${digest}`);

  await Promise.all(blob.receivers.map((node) => nodes.writeChunk(node, blob, Number(query.get('offset')), gzipped)));
  return {};
}

/**
 * A node reuses any layer that it has, whoever pulled it. So the layers come from the image's config, and each must have been
 * uploaded to this namespace: to know a digest is not enough.
 */
export async function commitImport(context: NamespaceContext, body: unknown): Promise<ImageVersion> {
  const { store, nodes, clock, namespace, signal } = context;
  const { repository, tag, configs } = parseCommit(body);
  const builtFor = parseBuiltFor(body);
  const before = readCatalog(store, namespace);
  const inventories = await nodes.inventories(before.blobs, signal);

  const images: PlatformImage[] = [];
  for (const digest of configs) images.push(await readImage(context, digest, (one) => uploaded(before, one, inventories)));
  if (new Set(images.map(platformName)).size < images.length) throw badRequest('two of the images have the same platform');

  const importedAtMs = clock.wallMs();
  const build = builtFor && { ...builtFor, atMs: importedAtMs };
  const version = { repository, digest: digestOf(indexOf(images)), tags: [tag], images, importedAtMs, build };
  const catalog = await updateCatalog(context, (current) => {
    // A blob may have been removed meanwhile.
    for (const { digest } of blobsOf(version)) uploaded(current, digest, inventories);
    return withVersion(current, version);
  });
  return describeVersions(store, namespace, { ...catalog, versions: catalog.versions.slice(-1) }, inventories)[0]!;
}

function uploaded(catalog: Catalog, digest: string, inventories: Inventories): StoredBlob {
  const blob = findBlob(catalog, digest);
  if (!blob || holdersOf(blob.id, inventories).length === 0) throw notUploaded(digest);
  return blob;
}

async function readImage(
  { nodes, signal }: NamespaceContext,
  configDigest: string,
  blobOf: (digest: string) => StoredBlob,
): Promise<PlatformImage> {
  const content = await nodes.read(blobOf(configDigest), signal);
  const text = String(await readWhole(content, configBytesMax, () => badRequest('the image config is too large')));
  if (digestOf(text) !== configDigest) throw badRequest('the image config does not match its digest, or is not UTF-8');

  const { platform, diffIds } = parseImageConfig(text);
  const described = (digest: string) => ({ digest, sizeBytes: blobOf(digest).sizeBytes });
  return { platform, config: described(configDigest), layers: diffIds.map(described) };
}

/** A namespace's imported images, and the changes to them. Pure. */

import { sizeText } from '../../lib/text/size-text.ts';
import { type BlobDescriptor, type BuiltFor, imageQuotaAnnotation } from '../../machinery/pods/imported-images.ts';
import { failure } from '../../machinery/values/status.ts';

export interface StoredBlob extends BlobDescriptor {
  id: string;
  /** The nodes to which its last upload went. */
  receivers: string[];
  reservedAtMs: number;
}

export interface PlatformImage {
  platform: { os: string; architecture: string; variant?: string };
  config: BlobDescriptor;
  layers: BlobDescriptor[];
}

export interface Version {
  repository: string;
  /** Of its index. */
  digest: string;
  tags: string[];
  images: PlatformImage[];
  importedAtMs: number;
  /** Set if only one project's `up` has imported it. Read it with `buildOf`. */
  build?: (BuiltFor & { atMs: number; isReleased?: boolean }) | undefined;
}

/** The images of a namespace that was deleted. Only its restore gets them, not another namespace of its name. */
export type FormerImages = Pick<Catalog, 'versions' | 'blobs'> & { namespaceUids: string[] };

export interface Catalog {
  /** The UIDs that the owner of `versions` has had; a restore gives it a new one. Unset until its first update records one. */
  namespaceUids?: string[] | undefined;
  former?: FormerImages[] | undefined;
  /** In the order of their last import. */
  versions: Version[];
  /** Includes those of unfinished imports. */
  blobs: StoredBlob[];
  /** Nodes delete only these blobs: one that is merely unknown may belong to a newer state than a restored one. */
  removed: { id: string; atMs: number }[];
  /** The pruned builds that nodes may still have in their image stores. */
  pruned?: { repository: string; digest: string; atMs: number }[] | undefined;
}

export const emptyCatalog: Catalog = { versions: [], blobs: [], removed: [] };

export const blobsOf = ({ images }: Version): BlobDescriptor[] => images.flatMap(({ config, layers }) => [config, ...layers]);

/** Releases before 1.1.0 kept the mark when a person imported the same image, and changed only the time. */
export const buildOf = ({ build, importedAtMs }: Version): Version['build'] => (build?.atMs === importedAtMs ? build : undefined);

export const totalBytes = (blobs: readonly BlobDescriptor[]): number => blobs.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);

export const findBlob = ({ blobs }: Catalog, digest: string): StoredBlob | undefined =>
  blobs.find((blob) => blob.digest === digest);

/** Each blob once. */
export function blobsUsedBy({ blobs }: Pick<Catalog, 'blobs'>, versions: readonly Version[]): StoredBlob[] {
  const used = new Set(versions.flatMap(blobsOf).map(({ digest }) => digest));
  return blobs.filter(({ digest }) => used.has(digest));
}

export function findVersion(
  { versions }: Pick<Catalog, 'versions'>,
  repository: string,
  tagOrDigest: string,
): Version | undefined {
  return versions.find((one) => one.repository === repository && (one.digest === tagOrDigest || one.tags.includes(tagOrDigest)));
}

/** Adds or replaces blobs. StatusError 403 if that takes the namespace beyond its quota. */
export function withBlobs(catalog: Catalog, reserved: readonly StoredBlob[], quotaBytes: number): Catalog {
  const ids = new Set(reserved.map(({ id }) => id));
  const blobs = [...catalog.blobs.filter(({ id }) => !ids.has(id)), ...reserved];

  const neededBytes = totalBytes(blobs);
  if (neededBytes > quotaBytes && neededBytes > totalBytes(catalog.blobs)) {
    const why = `the namespace's images would take ${sizeText(neededBytes, 'amount')}, but its quota is ${sizeText(quotaBytes, 'amount')}`;
    const fix = `run kontiki image prune, or ask an administrator to set the namespace's annotation ${imageQuotaAnnotation}`;
    throw failure(403, 'Forbidden', `${why}: ${fix}`);
  }
  return { ...catalog, blobs };
}

/** The versions that had its tags stay, for rollbacks. */
export function withVersion(catalog: Catalog, added: Version): Catalog {
  const known = findVersion(catalog, added.repository, added.digest);
  const untagged = (version: Version) => ({ ...version, tags: version.tags.filter((tag) => !added.tags.includes(tag)) });
  const others = catalog.versions
    .filter((version) => version !== known)
    .map((version) => (version.repository === added.repository ? untagged(version) : version));

  const tags = [...new Set([...(known?.tags ?? []), ...added.tags])];
  const isShared = known !== undefined && buildOf(known)?.project !== added.build?.project;
  return { ...catalog, versions: [...others, { ...known, ...added, tags, build: isShared ? undefined : added.build }] };
}

export function withoutTag(catalog: Catalog, version: Version, tag: string): Catalog {
  const untagged = { ...version, tags: version.tags.filter((other) => other !== tag) };
  return { ...catalog, versions: catalog.versions.map((other) => (other === version ? untagged : other)) };
}

export function withoutVersions(catalog: Catalog, unwanted: readonly Version[], nowMs: number): Catalog {
  const versions = catalog.versions.filter((version) => !unwanted.includes(version));
  return withoutBlobs({ ...catalog, versions }, blobsUsedBy(catalog, unwanted), nowMs);
}

/** Removes those of the candidates that no version uses. */
export function withoutBlobs(catalog: Catalog, candidates: readonly StoredBlob[], nowMs: number): Catalog {
  const ids = new Set(candidates.map(({ id }) => id));
  for (const { id } of blobsUsedBy(catalog, catalog.versions)) ids.delete(id);

  const removed = [...catalog.removed, ...[...ids].map((id) => ({ id, atMs: nowMs }))];
  return { ...catalog, blobs: catalog.blobs.filter(({ id }) => !ids.has(id)), removed };
}

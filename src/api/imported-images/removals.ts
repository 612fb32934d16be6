/** Removes imported images from a namespace's catalog. The leader then deletes their blobs. */

import { importedRepository } from '../../machinery/pods/imported-images.ts';
import { failure } from '../../machinery/values/status.ts';
import { supersededBuilds, withReleased } from './builds.ts';
import { type Catalog, findVersion, totalBytes, withoutBlobs, withoutTag, withoutVersions } from './catalog.ts';
import { updateCatalog } from './catalog-store.ts';
import type { NamespaceContext } from './context.ts';
import { allImagesOf, withoutFormer } from './former-images.ts';
import { parseBuildPruning } from './inputs.ts';
import { configurationOf, referenceOf, usersOf } from './listing.ts';

/** While a node is down, older ones are left to its image garbage collection. */
const prunedMax = 500;

interface Removal {
  untagged: string[];
  deleted: string[];
  freedBytes: number;
}

/** Removes a tag, and the version with its last tag or by its digest. */
export function removeImage(context: NamespaceContext, query: URLSearchParams): Promise<Removal> {
  const { store, clock, namespace } = context;
  const repository = query.get('repository') ?? '';
  const tagOrDigest = query.get('version') ?? '';
  const name = `${repository}${tagOrDigest.includes(':') ? '@' : ':'}${tagOrDigest}`;

  return removeWith(context, (catalog) => {
    const version = findVersion(catalog, repository, tagOrDigest);
    if (!version) throw failure(404, 'NotFound', `image ${name} not found in namespace ${namespace}`, { name });

    const users = usersOf(store, namespace, catalog).get(version);
    if (users && query.get('force') !== 'true')
      throw failure(
        409,
        'Conflict',
        `image ${name} is in use by ${users.slice(0, 5).join(', ')}: add --force to remove it anyway`,
      );

    if (tagOrDigest !== version.digest && version.tags.length > 1) return withoutTag(catalog, version, tagOrDigest);
    return withoutVersions(catalog, [version], clock.wallMs());
  });
}

/**
 * Removes unfinished imports and unused versions: those without a tag, or with `all` every one. That includes those of deleted
 * namespaces of this name, if the caller may remove images in all namespaces.
 */
export function pruneImages(context: NamespaceContext, query: URLSearchParams, isClusterWide: boolean): Promise<Removal> {
  const { store, clock, namespace } = context;
  const isAll = query.get('all') === 'true';
  return removeWith(context, (catalog) => {
    const users = usersOf(store, namespace, catalog);
    const versions = catalog.versions.filter((one) => users.has(one) || (one.tags.length > 0 && !isAll));
    const pruned = withoutBlobs({ ...catalog, versions }, catalog.blobs, clock.wallMs());
    return isAll && isClusterWide ? withoutFormer(pruned, clock.wallMs()) : pruned;
  });
}

/** Removes the superseded builds of a Compose project that no object names. */
export function pruneBuilds(context: NamespaceContext, body: unknown): Promise<Removal> {
  const { store, clock, namespace } = context;
  const { project, released } = parseBuildPruning(body);

  return removeWith(context, (before) => {
    const atMs = clock.wallMs();
    const catalog = withReleased(before, project, released);
    const superseded = supersededBuilds(catalog, project, atMs);
    if (superseded.length === 0) return catalog;

    const users = usersOf(store, namespace, catalog, configurationOf(store, namespace));
    const unused = superseded.filter((version) => !users.has(version));
    const pruned = [...(catalog.pruned ?? []), ...unused.map(({ repository, digest }) => ({ repository, digest, atMs }))];
    return { ...withoutVersions(catalog, unused, atMs), pruned: pruned.slice(-prunedMax) };
  });
}

async function removeWith(context: NamespaceContext, change: (catalog: Catalog) => Catalog): Promise<Removal> {
  const { namespace } = context;
  let previous!: Catalog;
  const next = await updateCatalog(context, (catalog) => {
    previous = catalog;
    return change(catalog);
  });

  // A caller who cannot remove former images sees no change in them, and so learns nothing of them.
  const hasPrunedFormer = previous.former !== next.former;
  const imagesIn = (catalog: Catalog) => {
    const all = hasPrunedFormer ? allImagesOf(catalog) : [catalog];
    return { versions: all.flatMap(({ versions }) => versions), blobs: all.flatMap(({ blobs }) => blobs) };
  };
  const [before, after] = [imagesIn(previous), imagesIn(next)];

  const untagged = before.versions.flatMap(({ repository, tags }) =>
    tags
      .filter((tag) => !findVersion(after, repository, tag))
      .map((tag) => `${importedRepository(namespace, repository)}:${tag}`),
  );
  const deleted = before.versions.filter(({ repository, digest }) => !findVersion(after, repository, digest));
  const freedBytes = totalBytes(before.blobs) - totalBytes(after.blobs);
  return { untagged, deleted: deleted.map((version) => referenceOf(namespace, version)), freedBytes };
}
